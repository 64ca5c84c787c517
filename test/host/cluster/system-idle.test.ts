/** A cluster whose members have slowed down their ticks (src/member/server/ticker.ts). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { sharedClockMs } from '../../../src/transport/clock.js';
import { Scalar } from '../../../src/transport/metric-cells.js';
import { leaderOf, startTestCluster } from '../../support/cluster.js';
import { eventually, withDeadline } from '../../support/wait.js';

const TIMING = { heartbeatIntervalMs: 50, electionTimeoutMs: 300 };

/** A member that defers its next tick publishes a tick time that lies in the future. */
function isIdle(member: ClusterMember): boolean {
  return (member as MemberSupervisor).handle.metrics.get(Scalar.tickedMs) > sharedClockMs();
}

async function untilIdle(cluster: Cluster): Promise<void> {
  await eventually(
    () => cluster.members.map(isIdle),
    states => states.every(Boolean),
  );
}

test('an idle cluster elects a new leader after each kind of fault, and is idle again after the repair', async t => {
  const cluster = await startTestCluster(t, TIMING);
  const faults: [inject: (leader: ClusterMember) => unknown, repair: (leader: ClusterMember) => unknown][] = [
    [leader => leader.kill(), leader => leader.start()],
    [leader => leader.pause(), leader => leader.resume()],
    [leader => cluster.partition([leader]), () => cluster.heal()],
  ];
  await untilIdle(cluster);
  for (const [inject, repair] of faults) {
    const leader = await cluster.waitForLeader();
    await inject(leader);
    await cluster.waitForLeader({ not: leader });
    await repair(leader);
    await untilIdle(cluster);
  }
});

test('a member with a watch and a long lease becomes idle, and still expires leases and reports progress', async t => {
  const cluster = await startTestCluster(t, { ...TIMING, members: 1, watchProgressNotifyIntervalMs: 2_000 });
  const client = cluster.client();
  const watch = client.watch('key', { progressNotify: true });
  await watch.created;
  await client.leaseGrant({ ttlSeconds: 3_600 });
  await eventually(() => isIdle(leaderOf(cluster)));
  const seen: string[] = [];
  const lease = await client.leaseGrant({ ttlSeconds: 3 });
  await client.put('key', 'value', { lease: lease.id });
  const readUntilProgress = async () => {
    for await (const { events, isProgress } of watch.batches()) {
      seen.push(...events.map(({ type }) => type));
      if (isProgress && seen.length === 2) break;
    }
  };
  await withDeadline(readUntilProgress(), () => `progress after two events; seen: ${seen}`);
  assert.deepEqual(seen, ['put', 'delete']);
});
