/**
 * KV.RangeStream behaves as in etcd 3.7: growing chunks at one revision, and the same order of validation.
 */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Cluster, connect, GrpcCode, startCluster } from 'kvorum';
import { nextChunkKeys } from '../../../src/host/api/range-stream.js';
import { EtcdErrorCode, etcdError } from '../../../src/wire/errors.js';
import { signingKeys } from '../../auth/signing-keys.js';
import { ask } from '../../support/calls.js';
import { startTestCluster } from '../../support/cluster.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { decodeMessage, encodeMessage, type Message } from '../../support/messages.js';

const PATH = '/etcdserverpb.KV/RangeStream';
const EVERYTHING = { key: Buffer.from('key/'), range_end: Buffer.from('key0') };

interface RangeResult {
  readonly chunks: readonly Message[];
  readonly status: number;
  readonly text: string;
}

async function rangeStream(client: GrpcClient, request: Message, metadata = {}): Promise<RangeResult> {
  const stream = client.stream(PATH, { metadata });
  stream.send(encodeMessage('RangeRequest', request));
  stream.halfClose();
  const chunks: Message[] = [];
  for await (const message of stream) {
    chunks.push(decodeMessage('RangeStreamResponse', message).range_response as Message);
  }
  const { grpcStatus, grpcMessage } = await stream.status;
  return { chunks, status: grpcStatus, text: grpcMessage };
}

function keysOf(chunk: Message): string[] {
  return (chunk.kvs as readonly Message[]).map(kv => String(kv.key));
}

function revisionOf(chunk: Message | undefined): unknown {
  return (chunk?.header as Message | undefined)?.revision;
}

/** Writes keys in a few transactions; returns them in order. */
async function fill(cluster: Cluster, count: number, value = 'v'): Promise<string[]> {
  const keys = Array.from({ length: count }, (_, at) => `key/${String(at).padStart(6, '0')}`);
  for (let at = 0; at < count; at += 100) {
    await cluster.client().txn({ success: keys.slice(at, at + 100).map(put => ({ put, value })) });
  }
  return keys;
}

test('RangeStream sends growing chunks, with the header and count in the last', async context => {
  await using cluster = await startCluster({ members: 1 });
  const client = await GrpcClient.connect(cluster.endpoints[0]!);
  context.after(() => client.close());
  const keys = await fill(cluster, 35);
  const { revision } = await cluster.client().getAll({ prefix: 'key/' });

  const { chunks, status } = await rangeStream(client, EVERYTHING);
  assert.equal(status, 0);
  assert.deepEqual(
    chunks.map(chunk => keysOf(chunk).length),
    [10, 20, 5],
  );
  assert.deepEqual(chunks.flatMap(keysOf), keys);
  const [first, , last] = chunks;
  assert.equal(first?.header, undefined);
  assert.deepEqual([first?.count, first?.more], [0n, false]);
  assert.equal(revisionOf(last), BigInt(revision));
  assert.deepEqual([last?.count, last?.more], [35n, false]);

  const ten = await rangeStream(client, { ...EVERYTHING, range_end: Buffer.from('key/000010') });
  assert.deepEqual([ten.chunks.length, ten.chunks[0]?.count], [1, 10n]);

  const limited = await rangeStream(client, { ...EVERYTHING, limit: 25n });
  assert.deepEqual(
    limited.chunks.map(chunk => [keysOf(chunk).length, chunk.more, chunk.count]),
    [
      [10, false, 0n],
      [15, true, 35n],
    ],
  );

  const counted = await rangeStream(client, { ...EVERYTHING, count_only: true });
  assert.deepEqual([counted.chunks.length, counted.chunks[0]?.count, keysOf(counted.chunks[0]!)], [1, 35n, []]);

  const none = await rangeStream(client, { key: Buffer.from('nothing') });
  assert.deepEqual([none.chunks.length, none.chunks[0]?.count], [1, 0n]);

  assert.deepEqual((await rangeStream(client, { ...EVERYTHING, limit: -1n })).chunks.map(keysOf), [keys]);
});

test('RangeStream reads all chunks at one revision despite concurrent writes', async context => {
  await using cluster = await startCluster({ members: 1 });
  const client = await GrpcClient.connect(cluster.endpoints[0]!);
  context.after(() => client.close());
  const keys = await fill(cluster, 3_000, 'x'.repeat(2_000));
  const { revision } = await cluster.client().getAll({ prefix: 'key/' }, { countOnly: true });

  const stream = client.stream(PATH);
  stream.send(encodeMessage('RangeRequest', EVERYTHING));
  stream.halfClose();
  const first = await stream.next();
  // The rest exceeds what the connection buffers, so most of it is read after these writes.
  stream.pause();
  await cluster.client().delete({ prefix: 'key/' });
  await cluster.client().put('key/later', 'new');
  stream.resume();
  const chunks = [decodeMessage('RangeStreamResponse', first.value as Buffer).range_response as Message];
  for await (const message of stream) {
    chunks.push(decodeMessage('RangeStreamResponse', message).range_response as Message);
  }
  assert.deepEqual(chunks.flatMap(keysOf), keys);
  assert.equal(revisionOf(chunks.at(-1)), BigInt(revision));
  assert.equal(chunks.at(-1)?.count, 3_000n);

  const old = await rangeStream(client, { ...EVERYTHING, revision: BigInt(revision), keys_only: true });
  assert.deepEqual(old.chunks.flatMap(keysOf), keys);
  assert.equal(revisionOf(old.chunks.at(-1)), BigInt(revision) + 2n);
});

test("RangeStream rejects invalid requests with etcd's errors, in etcd's order", async context => {
  await using cluster = await startCluster({ members: 1 });
  const client = await GrpcClient.connect(cluster.endpoints[0]!);
  context.after(() => client.close());
  await fill(cluster, 20);
  await cluster.client().put('last', 'one');
  await cluster.client().compact(2);

  const refused: readonly (readonly [Message, number, string])[] = [
    [{ sort_order: 2 }, 3, 'etcdserver: key is not provided'],
    [{ ...EVERYTHING, sort_order: 7, min_mod_revision: 1n }, 3, 'etcdserver: invalid sort option'],
    [{ ...EVERYTHING, sort_order: 2, min_mod_revision: 1n }, 12, 'RangeStream does not support custom sort orders'],
    [{ ...EVERYTHING, sort_order: 1, sort_target: 3 }, 12, 'RangeStream does not support custom sort orders'],
    [{ ...EVERYTHING, max_create_revision: 1n }, 12, 'RangeStream does not support revision filters'],
    [{ ...EVERYTHING, sort_target: 4 }, 12, etcdError(EtcdErrorCode.StreamSortTarget).message],
    [{ ...EVERYTHING, revision: 1n }, 11, 'etcdserver: mvcc: required revision has been compacted'],
    [{ ...EVERYTHING, revision: 99n }, 11, 'etcdserver: mvcc: required revision is a future revision'],
  ];
  for (const [request, status, text] of refused) {
    const result = await rangeStream(client, request);
    assert.deepEqual([result.chunks.length, result.status, result.text], [0, status, text]);
  }
  const sorted = await rangeStream(client, { ...EVERYTHING, sort_order: 1 });
  assert.equal(sorted.chunks.flatMap(keysOf).length, 20);

  await cluster.client().user.add('root', undefined);
  await cluster.client().user.grantRole('root', 'root');
  await cluster.client().auth.enable();
  const anonymous = await rangeStream(client, EVERYTHING);
  assert.deepEqual([anonymous.status, anonymous.text], [3, 'etcdserver: user name is empty']);
});

test('nextChunkKeys doubles chunks up to about half the maximum request size', () => {
  assert.equal(nextChunkKeys(10, 1_000, 1_572_864), 20);
  assert.equal(nextChunkKeys(10, 800_000, 1_572_864), 10);
  assert.equal(nextChunkKeys(10, 10_485_760, 1_572_864), 5);
  assert.equal(nextChunkKeys(1, 10_485_760, 1_572_864), 1);
});

test('RangeStream with a JWT outlasts a change of roles, unless its user loses the permission', async t => {
  const { authToken, remove } = await signingKeys();
  t.after(remove);
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4, authToken });
  const client = await GrpcClient.connect(cluster.endpoints[0]!);
  t.after(() => client.close());
  // More than the client's flow-control window, so that a paused stream cannot complete.
  await fill(cluster, 2_500, 'v'.repeat(10_000));
  using root = connect({ endpoints: cluster.endpoints, username: 'root', password: 'secret' });
  for (const name of ['root', 'ann']) {
    await root.user.add(name, 'secret');
    await root.user.grantRole(name, 'root');
  }
  await root.auth.enable();
  const streamDuring = async (change: () => Promise<unknown>): Promise<number> => {
    const { response } = await ask(client, 'Authenticate', { name: 'ann', password: 'secret' });
    const stream = client.stream(PATH, { metadata: { token: response?.token as string } });
    stream.send(encodeMessage('RangeRequest', EVERYTHING));
    stream.halfClose();
    await stream.next();
    stream.pause();
    await change();
    stream.resume();
    return (await stream.status).grpcStatus;
  };
  assert.equal(await streamDuring(() => root.role.add('other')), GrpcCode.Ok);
  assert.equal(await streamDuring(() => root.user.revokeRole('ann', 'root')), GrpcCode.PermissionDenied);
});
