/** Writes the lab's two streams, /lab/events and /lab/trace, as server-sent events. */
import { once } from 'node:events';
import type { Writable } from 'node:stream';
import { realClock } from '../runtime/real-clock.js';
import { toLabError } from './error.js';
import { formatEvent } from './event-stream.js';
import type { Lab, RequestContext } from './lab.js';
import type { LabEventListener } from './responses.js';

/** Maximum size of the buffered events. Further events are dropped until a slow reader has caught up. */
const UNSENT_BYTES_MAX = 1_000_000;
/** An idle trace sends a comment this often. Many clients give up on a silent response; `fetch` does after 5 minutes. */
const HEARTBEAT_MS = 30_000;

/** Returns the destination of the events. It is called once the request has been accepted. */
type OpenOutput = () => Writable;

const STREAMS = { '/lab/events': serveEvents, '/lab/trace': serveTrace } as const;

export const isStream = (path: string): boolean => Object.hasOwn(STREAMS, path);

/** Serves the stream at `url` until the requester disconnects. Rejects with any error in the request. */
export function serveStream(lab: Lab, url: URL, requester: RequestContext, open: OpenOutput): Promise<void> {
  return STREAMS[url.pathname as keyof typeof STREAMS](lab, url.searchParams, requester, open);
}

async function serveEvents(
  lab: Lab,
  query: URLSearchParams,
  requester: RequestContext,
  open: OpenOutput,
): Promise<void> {
  const early: string[] = [];
  let output: Writable | undefined;
  let dropped = 0;
  const sendEvent: LabEventListener = (event, data) => {
    if (output === undefined) early.push(formatEvent(event, data));
    else if (dropped === 0 && output.writableLength < UNSENT_BYTES_MAX) output.write(formatEvent(event, data));
    else dropped += 1;
  };
  const stop = await lab.subscribe(sendEvent, query.get('changes'), requester);
  if (requester.signal.aborted) return stop();
  requester.signal.addEventListener('abort', stop);
  output = open().on('drain', () => {
    const count = dropped;
    if (count === 0) return;
    dropped = 0;
    sendEvent('dropped', { count });
    sendEvent('state', lab.state());
  });
  output.write(early.join(''));
}

async function serveTrace(
  lab: Lab,
  query: URLSearchParams,
  requester: RequestContext,
  open: OpenOutput,
): Promise<void> {
  const { signal } = requester;
  let output: Writable | undefined;
  const heartbeat = realClock.setInterval(() => output?.write(':\n\n'), HEARTBEAT_MS).unref();
  try {
    for await (const { dropped, records } of lab.trace(query, requester)) {
      const start = output === undefined ? formatEvent('started', {}) : '';
      const gap = dropped > 0 ? formatEvent('dropped', { count: dropped }) : '';
      const text = start + gap + records.map(record => formatEvent('request', record)).join('');
      output ??= open();
      if (text !== '' && !output.write(text)) await once(output, 'drain', { signal });
    }
  } catch (error) {
    if (output === undefined || signal.aborted) throw error;
    const { code, message } = toLabError(error);
    output.end(formatEvent('end', { code, message }));
  } finally {
    heartbeat.close();
  }
}
