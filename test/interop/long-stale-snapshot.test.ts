/** The revision of a real etcd's snapshot is read from its pages, because etcd sends no header with it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { GrpcCode } from 'kvorum';
import { connectTestClient } from '../client/servers.js';
import { take } from '../client/targets.js';
import { startBalancer } from '../support/balancer.js';
import { startTestCluster } from '../support/cluster.js';
import { ETCD_RELEASES, requireEtcd, startEtcd } from '../support/etcd.js';

for (const release of ETCD_RELEASES) {
  test(`a snapshot of etcd ${release} is accepted at the revision of the read, and rejected below it`, async t => {
    if ((await requireEtcd(t, release)) === undefined) return;
    const etcd = await startEtcd({ members: 1, version: release });
    t.after(etcd.stop);
    const url = `http://${etcd.endpoints[0]}`;
    const client = connectTestClient(t, url);
    // Another cluster stands for a member that is one write ahead.
    const ahead = await startTestCluster(t, { members: 1 });
    const balancer = await startBalancer(t, path => (path.endsWith('/Snapshot') ? url : ahead.endpoints[0]!));
    const balanced = connectTestClient(t, balancer);
    const check = async (state: string): Promise<void> => {
      const { revision } = await client.status();
      while ((await ahead.client().status()).revision <= revision) await ahead.client().put('k', 'v');
      assert.equal((await take(client.snapshot(), Number.POSITIVE_INFINITY)).at(-1)?.bytes.length, 32, state);
      await assert.rejects(take(balanced.snapshot(), Number.POSITIVE_INFINITY), { code: GrpcCode.Unavailable }, state);
    };
    await check('empty');
    await client.put('first', 'v');
    await check('an inline bucket');
    await Promise.all(Array.from({ length: 300 }, (_, at) => client.put(`k${at}`, 'v'.repeat((at * 997) % 20_000))));
    await check('branches and overflow pages');
    await client.compact((await client.delete('k7')).revision, { physical: true });
    await check('compacted at a deletion');
    await client.compact((await client.delete({ prefix: 'k' })).revision, { physical: true });
    await check('free pages');
    await client.defragment();
    await check('defragmented');
  });
}
