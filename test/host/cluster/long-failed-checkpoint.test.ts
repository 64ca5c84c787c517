import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { startTestCluster } from '../../support/cluster.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';

test('a checkpoint that is committed after its call has timed out does not hold back compactions', async t => {
  const cluster = await startTestCluster(t, { ...FAST_ELECTIONS, members: 2 });
  const leader = (await cluster.waitForLeader()) as MemberSupervisor;
  // The leader loses its quorum after the host has chosen it.
  const { port } = leader.handle;
  const open = t.mock.method(port, 'open', (...args: Parameters<typeof port.open>) => {
    open.mock.restore();
    cluster.partition(['m1'], ['m2']);
    return port.open(...args);
  });
  await assert.rejects(cluster.checkpoint(), { code: 'KVORUM_NO_LEADER' });
  await cluster.healAll();
  const client = cluster.client();
  await client.put('key', 'old');
  const { revision } = await client.put('key', 'new');
  await client.compact(revision);
  await eventually(async () => {
    const metrics = await (await fetch(`${cluster.endpoints[0]}/metrics`)).text();
    return /^etcd_debugging_mvcc_db_compaction_keys_total 1$/m.test(metrics);
  });
});
