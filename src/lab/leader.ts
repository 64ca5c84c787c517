/**
 * Waiting for a leader, so that no test has to ask again and again.
 */
import type { Cluster } from '../host/cluster/cluster.js';
import type { Supervised } from '../host/cluster/supervised.js';
import { sleep } from '../runtime/clock.js';
import { realClock } from '../runtime/real-clock.js';
import { Cell } from '../transport/control.js';
import { LinkFaults } from '../transport/faults.js';
import { LabError } from './error.js';
import type { Asked } from './queries.js';
import { leadingSeat, seatOf, seatsOf } from './state.js';

/** How often the cells are looked at. */
const lookMs = 5;
const waitMsDefault = 10_000;
const waitMsMax = 600_000;

export interface Leader {
  readonly leader: string;
  readonly term: number;
  readonly endpoint: string;
}

/**
 * Resolves when there is a leader as asked for, and all whom it can reach follow it: a member that learns of a new leader
 * refuses the reads it holds. Rejects with LabError when there is none in time.
 */
export async function nextLeader(
  cluster: Cluster,
  { after = 0, not, timeoutMs = waitMsDefault }: Asked<'leader'>,
  signal?: AbortSignal,
): Promise<Leader> {
  const untilMs = realClock.nowMs() + Math.min(timeoutMs, waitMsMax);
  const other = not === undefined ? undefined : seatOf(cluster, not);
  for (;;) {
    const leader = leadingSeat(cluster);
    const term = leader?.handle.cells.get(Cell.term) ?? 0;
    if (leader !== undefined && term > after && leader !== other && isFollowed(leader, seatsOf(cluster))) {
      return { leader: leader.name, term, endpoint: leader.endpoint };
    }
    if (realClock.nowMs() >= untilMs) {
      throw new LabError(
        504,
        'timeout',
        `no leader ${not === undefined ? `of a term after ${after}` : `but ${not}`} within ${timeoutMs} ms`,
      );
    }
    await sleep(realClock, lookMs, signal === undefined ? {} : { signal });
  }
}

function isFollowed({ handle: leader }: Supervised, seats: readonly Supervised[]): boolean {
  return leader.recipe.peers().every(({ position, toPeer }) => {
    const peer = seats.find(({ handle }) => handle.position === position);
    if (peer === undefined || !peer.running || peer.paused || new LinkFaults(toPeer).get().cut) return true;
    return peer.handle.cells.get(Cell.leaderPosition) === leader.position;
  });
}
