/**
 * Continuously kills or isolates one member of a running cluster at a time and then restores it. The leader is chosen
 * more often than the others.
 */

import type { Cluster, ClusterOptions } from 'kvorum';
import type { Prng } from '../../src/base/prng.js';
import { pause } from './load.js';

/** Small limits make rare paths common: a member that was down for a second catches up by snapshot. */
export const CLUSTER_OPTIONS: ClusterOptions = {
  members: 3,
  logLevel: 'warn',
  watchProgressNotifyIntervalMs: 500,
  snapshotCount: 200,
  snapshotCatchUpEntries: 20,
};

/** A short deadline, so that the load moves on from a member without a leader. */
export const CALL_DEADLINE_MS = 2_000;

const BETWEEN_MS = { min: 300, max: 2_500 } as const;
const DOWN_MS = { min: 50, max: 2_500 } as const;
/** After three election timeouts without a leader, streams that require one are closed. */
const ISOLATED_MS = { min: 200, max: 6_000 } as const;

interface FaultCounts {
  kills: number;
  isolations: number;
}

/**
 * Returns a function that kills, restarts and isolates members until `stop` is aborted. It leaves the cluster healthy.
 */
export function createFaultInjector(cluster: Cluster, counts: FaultCounts) {
  const { members } = cluster;
  return async (prng: Prng, stop: AbortSignal): Promise<void> => {
    const wait = ({ min, max }: { min: number; max: number }) => pause(min + prng.nextBelow(max - min), stop);
    for (;;) {
      await wait(BETWEEN_MS);
      if (stop.aborted) return;
      const randomMember = members[prng.nextBelow(members.length)]!;
      const member = prng.nextBelow(3) === 0 ? (cluster.leader() ?? randomMember) : randomMember;
      if (prng.nextBelow(2) === 0) {
        counts.isolations += 1;
        const isInboundOnly = prng.nextBelow(4) === 0;
        const others = members.filter(other => other !== member);
        if (isInboundOnly) for (const other of others) cluster.setLinkFaults(other, member, { cut: true });
        else cluster.partition([member]);
        await wait(ISOLATED_MS);
        cluster.heal();
      } else {
        counts.kills += 1;
        await member.kill();
        await wait(DOWN_MS);
        await member.start();
      }
    }
  };
}
