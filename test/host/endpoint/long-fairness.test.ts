/** A client that requests many large values, or does not read its events, does not make other clients wait. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterMember, startCluster } from 'kvorum';
import { startTestCluster } from '../../support/cluster.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { measureLiveMemory } from '../../support/live-memory.js';
import { encodeMessage } from '../../support/messages.js';
import { clientFor } from '../maintenance/calls.js';
import { nextEvents, PREFIX, watch } from './watch-streams.js';

const MIB = 1024 * 1024;
const READ_COUNT = 200;

for (const serializable of [false, true]) {
  test(`a small ${serializable ? 'serializable' : 'linearizable'} read and a put overtake queued large reads`, async () => {
    const cluster = await startCluster({ members: 1, logLevel: 'silent' });
    const endpoint = cluster.endpoints[0] as string;
    const [greedy, polite] = [await GrpcClient.connect(endpoint), await GrpcClient.connect(endpoint)];
    const call = (client: GrpcClient, method: 'Put' | 'Range', message: Uint8Array) =>
      client.unary(`/etcdserverpb.KV/${method}`, message);
    const range = (key: string) => encodeMessage('RangeRequest', { key: Buffer.from(key), serializable });
    const put = (key: string, value: Uint8Array) => encodeMessage('PutRequest', { key: Buffer.from(key), value });
    try {
      await call(greedy, 'Put', put('large', Buffer.alloc(MIB)));
      await call(polite, 'Put', put('small', Buffer.from('v')));
      let completed = 0;
      const large = Array.from({ length: READ_COUNT }, async () => {
        const { messages } = await call(greedy, 'Range', range('large'));
        assert.ok((messages[0]?.length ?? 0) > MIB);
        completed += 1;
      });
      await Promise.race(large);
      const results = [
        await call(polite, 'Range', range('small')),
        await call(polite, 'Put', put('other', Buffer.of())),
      ];
      assert.deepEqual(
        results.map(({ grpcStatus }) => grpcStatus),
        [0, 0],
      );
      assert.ok(completed < READ_COUNT / 2, `${completed} of ${READ_COUNT} large ones came first`);
      await Promise.all(large);
    } finally {
      greedy.close();
      polite.close();
      await cluster.close();
    }
  });
}

test('a stalled watcher uses little memory, delays no other client and misses no events', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const member = cluster.members[0] as ClusterMember;
  const slow = await watch(await clientFor(t, member), PREFIX);
  const quick = await watch(await clientFor(t, member), PREFIX);
  slow.pause();
  const client = cluster.client();
  const value = 'x'.repeat(64 * 1024);
  const beforeBytes = (await measureLiveMemory()).arrayBuffers;
  const wanted: string[] = [];
  for (let at = 0; at < 400; at += 1) {
    await client.put(`k${at}`, value);
    wanted.push(`k${at}=xxxxxxxx@${at + 2}`);
    assert.deepEqual(await nextEvents(quick, 1), wanted.slice(-1));
  }
  // The test's own end of the connection may hold its flow-control window, 16 MiB.
  const heldBytes = (await measureLiveMemory()).arrayBuffers - beforeBytes;
  assert.ok(heldBytes < 20 * 2 ** 20, `25 MB of events are not kept for the slow reader: ${heldBytes} bytes`);
  slow.resume();
  assert.deepEqual(await nextEvents(slow, 400), wanted);
});
