/**
 * Opens watchers across streams, connections and endpoints, and verifies their responses.
 *
 * Watcher w is on stream w / watchers-per-stream and watches key w mod keys, so with many keys the watchers of one key
 * are on different streams. Streams are assigned to connections round-robin, and connections to endpoints. A watcher
 * must see increasing revisions. A canceled watcher fails the run.
 */
import { encode } from '../wire/schema.js';
import { keyOf } from './request-templates.js';
import { StreamConnection } from './stream-connection.js';
import { createDeferred, openAll } from './waiting.js';
import { WatchResponseReader } from './watch-response.js';

export interface WatchShape {
  readonly keys: number;
  readonly watchers: number;
  readonly streams: number;
  readonly connections: number;
}

/** Opens every stream and watcher and resolves when the servers have confirmed all of them. */
export async function openWatchers(
  endpoints: readonly string[],
  shape: WatchShape,
  onEvent: (number: number, nowMs: number) => void,
  failed: (error: Error) => void,
): Promise<StreamConnection[]> {
  const { keys, watchers, streams, connections } = shape;
  const perStream = watchers / streams;
  const lastRevision = new Float64Array(watchers).fill(-1);
  const response = new WatchResponseReader();
  const created = createDeferred();
  let confirmed = 0;
  const onMessage = (stream: number, bytes: Buffer, start: number, end: number, nowMs: number) => {
    response.read(bytes, start, end);
    const { watchId, events, revisions, numbers } = response;
    const watcher = stream * perStream + watchId;
    if (response.canceled || watchId >= perStream)
      throw new Error(`watcher ${watchId} of stream ${stream} was canceled`);
    if (response.created && ++confirmed === watchers) created.resolve();
    for (let i = 0; i < events; i++) {
      if (revisions[i]! <= lastRevision[watcher]!)
        throw new Error(`revision ${revisions[i]} is out of order or duplicated`);
      lastRevision[watcher] = revisions[i]!;
      onEvent(numbers[i]!, nowMs);
    }
  };
  const open = await openAll(
    Array.from({ length: connections }, (_, position) =>
      StreamConnection.open({
        endpoint: endpoints[position % endpoints.length]!,
        path: '/etcdserverpb.Watch/Watch',
        onMessage: (stream, ...message) => onMessage(stream * connections + position, ...message),
        failed: error => {
          failed(error);
          created.reject(error);
        },
      }),
    ),
  );
  for (let stream = 0; stream < streams; stream++) open[stream % connections]!.openStream();
  for (let watcher = 0; watcher < watchers; watcher++) {
    const stream = Math.floor(watcher / perStream);
    open[stream % connections]!.send(Math.floor(stream / connections), createRequest(keyOf(watcher % keys)));
  }
  for (const connection of open) connection.flush();
  try {
    await created.promise;
  } catch (error) {
    for (const connection of open) connection.close();
    throw error;
  }
  return open;
}

function createRequest(key: string): Uint8Array {
  return encode('etcdserverpb.WatchRequest', { create_request: { key: Buffer.from(key) } });
}
