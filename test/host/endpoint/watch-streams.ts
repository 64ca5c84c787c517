/** Raw watch streams. */
import assert from 'node:assert/strict';
import type { GrpcClient, GrpcStream } from '../../support/grpc-client.js';
import { decodeMessage, encodeMessage, type Message } from '../../support/messages.js';

export const WATCH_PATH = '/etcdserverpb.Watch/Watch';

export const PREFIX = { key: Buffer.from('k'), range_end: Buffer.from('l') };

export async function watch(
  client: GrpcClient,
  request: Message,
  metadata: Record<string, string> = {},
): Promise<GrpcStream> {
  const stream = client.stream(WATCH_PATH, { metadata });
  stream.send(encodeMessage('WatchRequest', { create_request: request }));
  assert.equal((await nextResponse(stream)).created, true);
  return stream;
}

export async function nextResponse(stream: GrpcStream): Promise<Message> {
  const { value, done } = await stream.next();
  if (done === true) assert.fail(`the stream ended: ${JSON.stringify(await stream.status)}`);
  return decodeMessage('WatchResponse', value);
}

/** `count` events as `key=value@revision`. */
export async function nextEvents(stream: GrpcStream, count: number): Promise<string[]> {
  const events: string[] = [];
  while (events.length < count) {
    for (const event of (await nextResponse(stream)).events as Message[]) {
      const kv = event.kv as Message;
      events.push(
        `${kv.key}=${Buffer.from(kv.value as Uint8Array)
          .toString()
          .slice(0, 8)}@${kv.mod_revision}`,
      );
    }
  }
  return events;
}
