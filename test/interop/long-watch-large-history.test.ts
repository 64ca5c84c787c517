/** A watch that catches up on large values receives the same responses from a real etcd and from kvorum. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { connect } from '../../src/client/connect.js';
import { frameMessage } from '../../src/client/grpc/framing.js';
import type { Family } from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { GrpcClient } from '../support/grpc-client.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { startSubject } from '../support/subject.js';
import { withDeadline } from '../support/wait.js';

const VALUE_COUNT = 10;
const VALUE_BYTES = 1024 * 1024;

/** Returns the number of events in each watch response, and marks the fragments that are not the last. */
async function responses(t: TestContext, family: Family): Promise<string[][]> {
  const subject = await startSubject(family, { members: 1 });
  t.after(() => subject.stop());
  const client = await GrpcClient.connect(subject.endpoints[0] as string);
  t.after(() => client.close());
  const value = Buffer.alloc(VALUE_BYTES, 'v');
  for (let at = 0; at < VALUE_COUNT; at += 1) {
    const put = encodeMessage('PutRequest', { key: Buffer.from(`k${at % 3}`), value });
    assert.equal((await client.unary('/etcdserverpb.KV/Put', put)).grpcStatus, 0);
  }
  const watched: string[][] = [];
  for (const fragment of [false, true]) {
    const stream = client.stream('/etcdserverpb.Watch/Watch');
    const range = { key: Buffer.from('k'), range_end: Buffer.from('l') };
    stream.send(encodeMessage('WatchRequest', { create_request: { ...range, start_revision: 1n, fragment } }));
    const counts: string[] = [];
    for (let seen = 0; seen < VALUE_COUNT; ) {
      const { value: bytes } = await withDeadline(stream.next(), `event ${seen + 1} from ${family}`);
      const response = decodeMessage('WatchResponse', bytes as Uint8Array);
      const { length } = response.events as Message[];
      if (length > 0) counts.push(`${length}${response.fragment === true ? ' and more' : ''}`);
      seen += length;
    }
    watched.push(counts);
  }
  return watched;
}

test('a watch on a history of large values is split into the same responses as in etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const [theirs, ours] = [await responses(t, 'etcd'), await responses(t, 'kvorum')];
  assert.deepEqual(ours, theirs);
  assert.deepEqual(ours[0], [`${VALUE_COUNT}`], 'without fragment, all events are in one response');
});

const LAGGING_VALUE_COUNT = 3_000;
const DEFAULT_MESSAGE_BYTES_MAX = 4 * 1024 * 1024;

for (const family of ['etcd', 'kvorum'] as const) {
  test(`a watcher of ${family} that has fallen behind gets a response above gRPC's default limit`, async t => {
    if ((await requireEtcd(t)) === undefined) return;
    const subject = await startSubject(family, { members: 1, flags: ['--unsafe-no-fsync'] });
    t.after(() => subject.stop());
    const endpoint = subject.endpoints[0] as string;
    const session = connectHttp2(`http://${endpoint}`).on('error', () => undefined);
    t.after(() => session.destroy());
    const headers = { ':method': 'POST', ':path': '/etcdserverpb.Watch/Watch', 'content-type': 'application/grpc' };
    const watch = session.request(headers).on('error', () => undefined);
    watch.write(frameMessage(encodeMessage('WatchRequest', { create_request: { key: Buffer.from('k') } })));
    await withDeadline(once(watch, 'readable'), 'the creation of the watch');
    using client = connect({ endpoints: endpoint });
    for (let written = 0; written < LAGGING_VALUE_COUNT; written += 50) {
      await Promise.all(Array.from({ length: 50 }, () => client.put('k', 'v'.repeat(6_000))));
    }
    const read = async (length: number): Promise<Buffer> => {
      const parts: Buffer[] = [];
      for (let left = length; left > 0; ) {
        const part: Buffer | null = watch.read(Math.min(left, watch.readableLength || 1));
        if (part === null) await withDeadline(once(watch, 'readable'), 'a watch response');
        else left -= parts[parts.push(part) - 1]!.length;
      }
      return Buffer.concat(parts);
    };
    let largest = 0;
    for (let seen = 0; seen < LAGGING_VALUE_COUNT; ) {
      const response = await read((await read(5)).readUInt32BE(1));
      seen += (decodeMessage('WatchResponse', response).events as Message[]).length;
      largest = Math.max(largest, response.length);
    }
    assert.ok(largest > DEFAULT_MESSAGE_BYTES_MAX, `the largest response has ${largest} bytes`);
  });
}
