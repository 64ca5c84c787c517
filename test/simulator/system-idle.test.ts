/** An idle cluster ticks rarely, and still replaces its leader in time. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { withVirtualGlobals } from './virtual-globals.js';

/** Two randomized election timeouts, which allows for one split vote. */
const FAILOVER_MS = 4_000;
/** A thread that hangs is found within two idle intervals. */
const DETECTION_MS = 2_000;

type LeaderFault = (cluster: SimulatedCluster, leader: SimulatedMember) => void;

const FAULTS: readonly [name: string, withinMs: number, inject: LeaderFault][] = [
  ['is killed', FAILOVER_MS, (cluster, leader) => cluster.kill(leader)],
  ['is paused', FAILOVER_MS, (cluster, leader) => cluster.pause(leader, 60_000)],
  ['is cut off', FAILOVER_MS, (cluster, leader) => cluster.setLinkFaults(from => ({ cut: from === leader.position }))],
  ['hangs', DETECTION_MS + FAILOVER_MS, (cluster, leader) => cluster.hang(leader, 60_000)],
];

for (const [name, withinMs, inject] of FAULTS) {
  test(`an idle cluster keeps its leader, and replaces it within ${withinMs} ms when it ${name}`, () => {
    for (let seed = 1; seed <= 5; seed += 1) {
      const cluster = new SimulatedCluster({ seed });
      const { time } = cluster;
      withVirtualGlobals(time, () => {
        cluster.bootstrap();
        cluster.run(time.nowMs + 10_000 + 200 * seed, () => false);
        const { leader, idleTicks } = cluster;
        assert.equal(
          cluster.run(time.nowMs + 10_000, () => cluster.leader !== leader),
          false,
        );
        assert.ok(cluster.idleTicks - idleTicks >= 9 * cluster.members.length, `seed ${seed} is not idle`);
        inject(cluster, leader!);
        const isReplaced = (): boolean => (cluster.leader ?? leader) !== leader;
        assert.ok(cluster.run(time.nowMs + withinMs, isReplaced), `seed ${seed}`);
      });
    }
  });
}
