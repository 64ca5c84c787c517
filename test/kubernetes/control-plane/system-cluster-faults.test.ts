import assert from 'node:assert/strict';
import { test } from 'node:test';
import { adviseOnTimeout, watchMembers } from '../../../src/kubernetes/cluster-faults.js';
import { startTestCluster } from '../../support/cluster.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';

test('watchMembers names a paused and a partitioned member, but not a stopped one', async t => {
  const cluster = await startTestCluster(t, { members: 7, ...FAST_ELECTIONS });
  const messages = new Set<string>();
  const watch = watchMembers(cluster, ({ code, message }) => messages.add(`${code} ${message}`));
  t.after(() => watch.close());
  await Promise.all([cluster.member('m1').pause(), cluster.member('m2').kill()]);
  cluster.partition('m3');
  await eventually(() => messages.size >= 2);
  const [paused, partitioned, ...others] = [...messages].sort();
  assert.match(String(paused), /^KVORUM_MEMBER_UNRESPONSIVE .* m1, which is paused/);
  assert.match(String(partitioned), /^KVORUM_MEMBER_UNRESPONSIVE .* m3, which cannot reach the leader/);
  assert.deepEqual(others, []);
});

test('adviseOnTimeout mentions rules and the quorum only if they can be the cause', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  await cluster.waitForLeader();
  assert.doesNotMatch(adviseOnTimeout(cluster), /quorum|rules/);
  cluster.inject({ method: 'Watch', hold: true });
  assert.match(adviseOnTimeout(cluster), /rules/);
  await cluster.member('m1').kill();
  assert.match(adviseOnTimeout(cluster), /m1 down.*quorum/);
});
