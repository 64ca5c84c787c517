/** The random faults of the members and their links. */
import type { Prng } from '../base/prng.js';
import type { SimulatedCluster } from './cluster.js';
import type { FaultLog } from './fault-log.js';
import type { FaultSource } from './fault-schedule.js';

const GAP_MS_MAX = 6_000;
const LOSSY = { dropRate: 0.05, minDelayMs: 0, maxDelayMs: 30, duplicateRate: 0.05, reorderRate: 0.1 };

/** Returns a source of power cuts, pauses, partitions and lossy links. */
export function createMemberFaults(cluster: SimulatedCluster, log: FaultLog, prng: Prng): FaultSource {
  const heal = (): void => {
    log.record('the network healed');
    cluster.setLinkFaults(() => ({}));
  };
  const begin: FaultSource['begin'] = (durationMs, responder) => {
    const { members, leader } = cluster;
    const anyMember = members[prng.nextBelow(members.length)]!;
    // Faults of the member that a client is waiting for, and of the leader, find more bugs.
    const member = responder ?? (leader !== undefined && prng.nextBelow(2) === 0 ? leader : anyMember);
    const { name } = member.identity;
    const subject = member === leader ? `${name} (the leader)` : name;
    // A single member has no links.
    switch (prng.nextBelow(members.length === 1 ? 2 : 4)) {
      case 0:
        log.record(`${subject} lost power`);
        // Otherwise a write that this member has applied could not fail.
        cluster.dropResponses(member);
        cluster.cutPower(member);
        return () => {
          log.record(`${name} started`);
          cluster.start(member);
        };
      case 1:
        log.record(`${subject} was paused`);
        cluster.pause(member, durationMs);
        return () => {
          log.record(`${name} resumed`);
          if (member.paused) cluster.resume(member);
        };
      case 2:
        log.record(`${subject} was partitioned from the others`);
        cluster.log(`${name} is partitioned from the others`);
        cluster.setLinkFaults((from, to) => ({ cut: from === member.position || to === member.position }));
        return heal;
      default:
        log.record('all links became lossy');
        cluster.setLinkFaults(() => LOSSY);
        return heal;
    }
  };
  return { gapMsMax: GAP_MS_MAX, begin };
}
