/** `client.stream` with an in-process client, a remote client, and an etcd that has no RangeStream RPC. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type EtcdClient, type Range, type RangeStreamOptions, startCluster } from 'kvorum';
import { EtcdError } from '../../src/client/channel.js';
import { createClient } from '../../src/client/client.js';
import { GrpcCode } from '../../src/wire/errors.js';
import { decode, encode } from '../../src/wire/schema.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';

const keys = Array.from({ length: 45 }, (_, at) => `users/${String(at).padStart(3, '0')}`);

async function streamKeys(client: EtcdClient, range: Range, options?: RangeStreamOptions): Promise<string[]> {
  const found: string[] = [];
  for await (const kv of client.stream(range, options)) found.push(kv.key);
  return found;
}

/** Runs the assertions that must hold for every server. */
async function checkStreaming(client: EtcdClient): Promise<void> {
  await client.txn({ success: keys.map(put => ({ put, value: `of ${put}` })) });
  const { revision } = await client.put('other', 'key');
  assert.deepEqual(await streamKeys(client, { prefix: 'users/' }), keys);
  assert.deepEqual(await streamKeys(client, { prefix: 'users/' }, { limit: 33 }), keys.slice(0, 33));
  assert.deepEqual(await streamKeys(client, { from: 'users/040' }), keys.slice(40));
  assert.deepEqual(await streamKeys(client, 'other'), ['other']);
  assert.deepEqual(await streamKeys(client, 'none'), []);
  for await (const kv of client.stream({ prefix: 'users/' }, { keysOnly: true, limit: 1 })) assert.equal(kv.value, '');

  const seen: string[] = [];
  for await (const kv of client.stream({ prefix: 'users/' })) {
    if (seen.length === 0) await client.delete({ prefix: 'users/' });
    assert.equal(kv.value, `of ${kv.key}`);
    seen.push(kv.key);
  }
  assert.deepEqual(seen, keys, 'keys deleted during the stream are still returned');
  assert.deepEqual(await streamKeys(client, { prefix: 'users/' }, { revision }), keys);

  await assert.rejects(client.stream('a', { sortBy: 'key' } as RangeStreamOptions).next(), {
    code: 'KVORUM_INVALID_OPTION',
  });
  const aborted = AbortSignal.abort(new Error('enough'));
  await assert.rejects(client.stream('other', { signal: aborted }).next(), /enough/);
  await assert.rejects(client.stream('other', { revision: revision + 99 }).next(), /future revision/);
}

test('stream reads a range at one revision, in process and over the network', async () => {
  await using cluster = await startCluster({ members: 1 });
  await checkStreaming(cluster.client());
  using client = connect({ endpoints: cluster.endpoints });
  await checkStreaming(client);
});

test('stream falls back to pagination on an etcd without RangeStream', async context => {
  const binaries = await requireEtcd(context, '3.4');
  if (binaries === undefined) return;
  const etcd = await startEtcd({ members: 1, version: '3.4' });
  context.after(() => etcd.stop());
  using client = connect({ endpoints: etcd.endpoints });
  await checkStreaming(client);
});

test('pages grow until they have 4 MiB or 10,000 keys', async () => {
  for (const [bytesPerKey, expected] of [
    [1, 10_000],
    [100_000, 80],
  ] as const) {
    const limits: number[] = [];
    const client = createClient({
      stream(_method, listener) {
        queueMicrotask(() => listener.end(new EtcdError(GrpcCode.Unimplemented, 'unknown method')));
        return { send() {}, halfClose() {}, cancel() {}, pause() {}, resume() {} };
      },
      async unary(_method, request) {
        const limit = Number(decode('etcdserverpb.RangeRequest', request).limit);
        // One pair has the size of the entire page.
        const kvs = [{ key: Uint8Array.of(1), value: new Uint8Array(limit * bytesPerKey) }];
        return encode('etcdserverpb.RangeResponse', { kvs, more: limits.push(limit) < 13 });
      },
    });
    for await (const _ of client.stream({ prefix: '' }));
    assert.deepEqual(limits.slice(-2), [expected, expected]);
  }
});
