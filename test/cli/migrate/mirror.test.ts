/** The mirror of `migrate --live`: the final comparison, stale lease lists, and the check of the target's origin. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { listLeases } from '../../../src/cli/migrate/live/lease-list.js';
import { MirroredLeases } from '../../../src/cli/migrate/live/leases.js';
import { type EtcdClient, EtcdError, GrpcCode } from '../../../src/client/client.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { assertSameContent, intercepted, mirrorOnce, startMirror, startSingle } from './mirror-support.js';

const FAILED = { code: 'KVORUM_COMMAND_FAILED' };

/** Starts a source, fills it, and starts a target from its snapshot. */
async function restoredPair(t: TestContext, fill: (source: EtcdClient) => Promise<unknown>) {
  const { client: source, endpoint } = await startSingle(t);
  await fill(source);
  const { client: target } = await startSingle(t, { token: 'target', from: endpoint });
  return { source, target, snapshotRevision: (await source.status()).revision };
}

async function emptyPair(t: TestContext, targetOptions = {}) {
  const [source, target] = await Promise.all([startSingle(t), startSingle(t, { token: 'target', ...targetOptions })]);
  return { source: source.client, target: target.client };
}

async function compact(client: EtcdClient): Promise<void> {
  await client.compact((await client.put('compacted', 'here')).revision);
}

test('the final comparison restores the keys and leases that the target has lost, and revokes ended leases', async t => {
  const { source, target } = await restoredPair(t, async client => {
    for (const id of [1n, 2n, 3n, 4n]) await client.leaseGrant({ id, ttlSeconds: 600 });
    await client.put('plain', 'x');
    for (const lease of [1n, 3n, 4n]) await client.put(`leased/${lease}`, 'x', { lease });
  });
  await source.leaseRevoke(3n);
  await source.leaseRevoke(4n);
  await source.leaseGrant({ id: 4n, ttlSeconds: 900 });
  await source.put('leased/4', 'x', { lease: 4n });
  const run = startMirror({ source, target });
  await run.logged(/^up to date/);
  await target.delete('plain');
  await target.leaseRevoke(1n);
  await target.leaseRevoke(2n);
  const { revision, sourceRevision } = await run.stop();
  await assertSameContent(source, target);
  assert.equal(revision, sourceRevision);
});

test('the mirror fails if the target keeps losing a key during the final comparison', async t => {
  const { source, target } = await emptyPair(t);
  await source.put('key', 'x');
  const deleting = intercepted(target, async (method, send) => {
    if (method === Method.LeaseLeases) await target.delete('key');
    return await send();
  });
  await assert.rejects(mirrorOnce({ source, target: deleting }), FAILED);
});

test('the result has a higher source revision if the source is written to during the final comparison', async t => {
  const { source, target } = await emptyPair(t);
  const writing = intercepted(target, async (method, send) => {
    if (method === Method.LeaseLeases) await source.put('late', 'x');
    return await send();
  });
  const { revision, sourceRevision } = await mirrorOnce({ source, target: writing });
  assert.ok(sourceRevision > revision);
});

test("a client's put at the target fails the mirror and the next run, and is not undone", async t => {
  const { source, target } = await emptyPair(t);
  const run = startMirror({ source, target });
  await run.logged(/^up to date/);
  await target.put('moved', 'x');
  await assert.rejects(run.stop(), FAILED);
  await assert.rejects(mirrorOnce({ source, target }), FAILED);
  assert.equal((await target.get('moved'))?.value, 'x');
});

test("a client's lease at the target fails the mirror, and is not revoked", async t => {
  const { source, target } = await emptyPair(t);
  const run = startMirror({ source, target });
  await run.logged(/^up to date/);
  const { id } = await target.leaseGrant({ ttlSeconds: 600 });
  await assert.rejects(run.stop(), FAILED);
  assert.deepEqual(await target.leases(), [id]);
});

test('listLeases ignores the list of a member that has not served a linearizable read', async t => {
  const { client } = await startSingle(t);
  const { id } = await client.leaseGrant({ ttlSeconds: 600 });
  let lists = 0;
  const failingOver = intercepted(client, async (method, send) => {
    if (method !== Method.LeaseLeases || lists++ > 0) return await send();
    return encode('etcdserverpb.LeaseLeasesResponse', { header: { member_id: 1n }, leases: [] });
  });
  assert.deepEqual([...(await listLeases(failingOver))], [id]);
});

test('a lease is not revoked at the target if the source omits it from the list, nor while it has keys', async t => {
  const { source, target } = await restoredPair(t, async client => {
    for (const id of [1n, 2n]) await client.leaseGrant({ id, ttlSeconds: 600 });
    await client.put('leased', 'x', { lease: 1n });
  });
  let deniesLeases = false;
  const stale = intercepted(source, async (method, send) => {
    const response = await send();
    if (method === Method.LeaseLeases) {
      const { header } = decode('etcdserverpb.LeaseLeasesResponse', response);
      return encode('etcdserverpb.LeaseLeasesResponse', { header, leases: [] });
    }
    const isDenied = method === Method.LeaseTimeToLive && deniesLeases;
    return isDenied ? encode('etcdserverpb.LeaseTimeToLiveResponse', { TTL: -1n }) : response;
  });
  const leases = new MirroredLeases(stale, target);
  t.after(() => leases.close());
  await leases.sync(await leases.readSource());
  await leases.follow();
  await assertSameContent(source, target);
  deniesLeases = true;
  await leases.follow();
  assert.equal((await target.get('leased'))?.lease, 1n);
});

test('a restored target is accepted after the source has changed its newest keys and compacted', async t => {
  const { source, target } = await restoredPair(t, async client => {
    for (const key of ['unchanged', 'updated', 'recreated', 'deleted']) await client.put(key, 'old');
  });
  await source.delete('deleted');
  await source.delete('recreated');
  for (const key of ['updated', 'recreated']) await source.put(key, 'new');
  await compact(source);
  await mirrorOnce({ source, target });
  await assertSameContent(source, target);
});

test('after a compaction, a target without a common key is accepted only with the revision of the snapshot', async t => {
  const { source, target, snapshotRevision } = await restoredPair(t, client => client.put('deleted', 'x'));
  await source.delete('deleted');
  await compact(source);
  await assert.rejects(mirrorOnce({ source, target }), FAILED);
  await mirrorOnce({ source, target, snapshotRevision });
  await assertSameContent(source, target);
});

test('after a compaction, a restored target that a client has written to is rejected', async t => {
  const { source, target, snapshotRevision } = await restoredPair(t, async client => {
    for (const key of ['busy', 'unchanged']) await client.put(key, 'old');
  });
  for (const value of ['1', '2', '3']) await source.put('busy', value);
  await compact(source);
  await target.put('moved', 'x');
  await assert.rejects(mirrorOnce({ source, target, snapshotRevision }), FAILED);
  await target.put('unchanged', 'x');
  await assert.rejects(mirrorOnce({ source, target }), FAILED);
  assert.equal((await target.get('moved'))?.value, 'x');
});

test('a plain put whose response was lost is not mistaken for the write of a client', async t => {
  const { source, target } = await emptyPair(t, { maxTxnOps: 1 });
  for (const key of ['a', 'b']) await source.put(key, 'x');
  const failures = [new EtcdError(GrpcCode.Unavailable, 'lost'), new Error('killed')];
  const failing = intercepted(target, async (method, send) => {
    const response = await send();
    const failure = method === Method.KvPut ? failures.shift() : undefined;
    if (failure !== undefined) throw failure;
    return response;
  });
  await assert.rejects(mirrorOnce({ source, target: failing }), /killed/);
  failures.push(new EtcdError(GrpcCode.Unavailable, 'lost'));
  await mirrorOnce({ source, target: failing });
  await assertSameContent(source, target);
});
