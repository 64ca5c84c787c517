/** One revision whose events exceed the limit on the unsent bytes of a stream. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PacedCall, QUEUED_MESSAGES_MAX } from '../../../src/host/endpoint/paced-call.js';
import type { Call } from '../../../src/host/grpc/call.js';
import { startTestCluster } from '../../support/cluster.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { encodeMessage } from '../../support/messages.js';
import { withDeadline } from '../../support/wait.js';
import { key, lines } from '../gateway/requests.js';
import { nextEvents, nextResponse, PREFIX, watch } from './watch-streams.js';

const KEYS = 24;

test('a watch receives a revision of 24 MiB and continues', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  for (let at = 0; at < KEYS; at += 1) await client.put(`k${at}`, Buffer.alloc(1 << 20));
  const { revision } = await client.delete({ prefix: 'k' });
  await client.put('k', 'later');
  const endpoint = new URL(cluster.endpoints[0] as string).host;
  const grpc = await GrpcClient.connect(endpoint);
  t.after(() => grpc.close());
  const request = { ...PREFIX, start_revision: BigInt(revision), prev_kv: true };

  await t.test('in fragments', async () => {
    const events = await withDeadline(
      nextEvents(await watch(grpc, { ...request, fragment: true }), KEYS + 1),
      'events',
    );
    assert.equal(events.at(-1), `k=later@${revision + 1}`);
  });
  await t.test('in one response, behind which the response to a request waits', async () => {
    const stream = await watch(grpc, { ...request, filters: [0] });
    stream.pause();
    // The member responds in order, so a write shows that the earlier responses have reached the connection.
    const flush = () => grpc.unary('/etcdserverpb.KV/Put', encodeMessage('PutRequest', { key: Buffer.from('other') }));
    await flush();
    stream.send(encodeMessage('WatchRequest', { create_request: PREFIX }));
    await flush();
    stream.resume();
    const responses = [await nextResponse(stream), await nextResponse(stream)];
    assert.deepEqual(responses.map(({ events }) => (events as unknown[]).length).sort(), [0, KEYS]);
  });
  await t.test('in fragments through the JSON gateway', async () => {
    const create = { key: key('k'), range_end: key('l'), start_revision: revision, prev_kv: true, fragment: true };
    const body = JSON.stringify({ create_request: create });
    const responses = await withDeadline(lines({ endpoints: [endpoint] }, '/v3/watch', body, KEYS + 2), 'events');
    assert.ok(JSON.stringify(responses.at(-1)).includes(key('later')));
  });
  await t.test('in fragments in the process, while a trace inspects the events', async () => {
    using _trace = cluster.trace();
    let count = 0;
    const options = { startRevision: revision, previous: true, fragment: true };
    for await (const { type } of client.watch({ prefix: 'k' }, options)) {
      if (type === 'put') break;
      count += 1;
    }
    assert.equal(count, KEYS);
  });
});

test('PacedCall passes messages beyond its limit to the connection, in order', () => {
  const sent: number[] = [];
  const call = { unsentBytes: 2 ** 30, sendMessage: ([first]: Uint8Array) => sent.push(first as number) < 0 };
  const paced = new PacedCall(call as Call);
  for (let at = 0; at < QUEUED_MESSAGES_MAX + 2; at += 1) assert.equal(paced.sendMessage(Uint8Array.of(at)), false);
  assert.deepEqual(sent, [0, 1]);
});
