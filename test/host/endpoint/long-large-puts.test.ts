/**
 * Concurrent large puts on one connection wait for flow-control windows instead of being rejected.
 *
 * They go to a follower, whose forwarded proposals wait for space in the leader's ring.
 */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { startTestCluster } from '../../support/cluster.js';
import { frameMessage, GrpcClient } from '../../support/grpc-client.js';
import { encodeMessage } from '../../support/messages.js';

const MIB = 1024 * 1024;
const PUTS = 200;
/** Less than the total size of the puts. It includes the client's buffers, which are in this process too. */
const GROWN_BYTES_MAX = 150 * MIB;
const SAMPLE_MS = 10;

it('hundreds of 1 MB puts on one connection succeed with bounded memory', async t => {
  const cluster = await startTestCluster(t, {
    listenClientUrls: ['http://127.0.0.1:0', 'http://127.0.0.1:0', 'http://127.0.0.1:0'],
    ephemeral: true,
    logLevel: 'error',
  });
  const metrics = await Promise.all(cluster.endpoints.map(async url => (await fetch(`${url}/metrics`)).text()));
  const follower = cluster.endpoints[metrics.findIndex(text => text.includes('etcd_server_is_leader 0'))] as string;
  const client = await GrpcClient.connect(follower);
  t.after(() => client.close());
  const put = encodeMessage('PutRequest', { key: Buffer.from('large'), value: Buffer.alloc(1_000_000, 'x') });
  const body = frameMessage(put);
  const beforeBytes = heldBytes();
  let peakBytes = 0;
  const sampling = setInterval(() => {
    peakBytes = Math.max(peakBytes, heldBytes());
  }, SAMPLE_MS);
  const results = await Promise.all(Array.from({ length: PUTS }, () => client.raw('/etcdserverpb.KV/Put', body)));
  clearInterval(sampling);
  const refusals = results.filter(({ grpcStatus }) => grpcStatus !== 0).map(({ grpcMessage }) => grpcMessage);
  assert.deepEqual(refusals, []);
  const grown = Math.round((peakBytes - beforeBytes) / MIB);
  assert.ok(grown <= GROWN_BYTES_MAX / MIB, `it grew by ${grown} MiB`);
});

/** Heap and buffers of this thread. */
function heldBytes(): number {
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}
