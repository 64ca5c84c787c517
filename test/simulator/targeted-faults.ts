/** Targeted faults. Each one drives the cluster into a state that exposes a well-known class of Raft bugs. */
import type { Prng } from '../../src/base/prng.js';
import { Cell } from '../../src/transport/control.js';
import type { FaultContext } from './fault-context.js';

/**
 * Two members campaign in the same term, and the third loses power after voting for the first. It then receives the
 * second candidate's request before any message from the first, so it votes twice if the vote was not persisted.
 *
 * `members` are the two candidates and the voter. `restartVoter` replaces the power cut.
 */
export function raceCandidates(
  context: FaultContext,
  members = shuffled(context.cluster.present, context.prng),
  restartVoter?: () => void,
): void {
  const { cluster, prng } = context;
  const [first, second, voter, fourth] = members;
  if (first === undefined || second === undefined || voter === undefined || fourth !== undefined) return;
  for (const member of cluster.present) {
    cluster.kill(member);
    cluster.start(member);
  }
  const term = Math.max(...cluster.present.map(({ cells }) => cells.get(Cell.term)));
  /** Longer than a restart takes. */
  const slowMs = 70 + prng.nextBelow(50);
  let hasVoted = false;
  const applyFaults = (): void =>
    cluster.setLinkFaults((from, to) => {
      if (from === second.position && to === voter.position) return { minDelayMs: slowMs, maxDelayMs: slowMs };
      return { cut: from + to === first.position + second.position || (hasVoted && from === first.position) };
    });
  applyFaults();
  let pollsLeft = 400;
  const poll = (): void => {
    pollsLeft -= 1;
    hasVoted = voter.isUp && voter.cells.get(Cell.term) > term;
    if (!hasVoted) {
      if (pollsLeft > 0) context.later(0.2, poll);
      return;
    }
    applyFaults();
    // The first candidate needs time to receive the vote, because a restart discards the voter's messages in transit.
    context.later(5, () => {
      if (restartVoter === undefined) cluster.cutPower(voter);
      else restartVoter();
      cluster.start(voter);
    });
  };
  context.later(100, () => {
    for (const member of [first, second]) context.campaign(member);
    poll();
  });
  context.later(600, () => cluster.setLinkFaults(() => ({})));
}

/** Figure 8 of the Raft paper: leaders crash with unreplicated entries, restart and are elected again. */
export function churnLeaders(context: FaultContext, rounds = 12): void {
  const { prng } = context;
  const { leader, up, present } = context.cluster;
  if (leader !== undefined && up.length > present.length / 2) {
    // Its next entries reach no follower.
    const isMuted = prng.nextBelow(2) === 0;
    if (isMuted) context.cluster.setLinkFaults(from => ({ cut: from === leader.position }));
    context.later(prng.nextBelow(isMuted ? 200 : 20), () => {
      context.cluster.setLinkFaults(() => ({}));
      context.cluster.kill(leader);
    });
  }
  context.later(50 + prng.nextBelow(300), () => {
    const down = present.filter(({ isUp }) => !isUp);
    if (down.length > 0 && (down.length >= present.length / 2 || prng.nextBelow(2) === 0)) {
      const restarted = down[prng.nextBelow(down.length)]!;
      context.cluster.start(restarted);
      context.later(60, () => context.campaign(restarted));
    }
    if (rounds > 0) churnLeaders(context, rounds - 1);
    // Runs after the last leader was killed.
    else context.later(300, () => present.forEach(member => void context.cluster.start(member)));
  });
}

/** An isolated leader and its successor both accept writes, so one of the two logs must be truncated. */
export function divergeLogs(context: FaultContext): void {
  const { cluster, prng } = context;
  const { leader } = cluster;
  if (leader === undefined) return;
  context.isolate(leader);
  context.write(leader, 1 + prng.nextBelow(8));
  context.onNewLeader(leader, next => {
    context.write(next, prng.nextBelow(12));
    context.later(prng.nextBelow(100), () => {
      cluster.setLinkFaults(() => ({}));
      if (prng.nextBelow(2) === 0) context.cutPowerAndRestart(next, 100);
    });
  });
  context.later(6_000, () => cluster.setLinkFaults(() => ({})));
}

/** A member that lacks the latest writes campaigns repeatedly as soon as the leader is down. */
export function campaignStaleMember(context: FaultContext): void {
  const { cluster, prng } = context;
  const { leader } = cluster;
  const [stale] = shuffled(
    cluster.up.filter(member => member !== leader),
    prng,
  );
  if (leader === undefined || stale === undefined) return;
  context.isolate(stale);
  context.write(leader, 1 + prng.nextBelow(8));
  context.later(20 + prng.nextBelow(200), () => {
    context.cutPowerAndRestart(leader, 6_000);
    cluster.setLinkFaults(() => ({}));
    for (let delayMs = 0; delayMs < 2_500; delayMs += 50) context.later(delayMs, () => context.campaign(stale));
  });
}

/** A deposed leader receives delayed heartbeat responses, which must not confirm its linearizable reads. */
export function delayHeartbeats(context: FaultContext): void {
  const { cluster } = context;
  const { leader } = cluster;
  const delayed = cluster.up.find(member => member !== leader);
  if (leader === undefined || delayed === undefined) return;
  const linkDelayMs = 4_000;
  const isDelayed = (from: number, to: number): boolean => from === delayed.position && to === leader.position;
  const delay = { minDelayMs: linkDelayMs, maxDelayMs: linkDelayMs };
  cluster.setLinkFaults((from, to) => (isDelayed(from, to) ? delay : {}));
  for (let delayMs = 0; delayMs < 2 * linkDelayMs; delayMs += 40) context.later(delayMs, () => context.read(leader));
  context.later(linkDelayMs, () => {
    cluster.setLinkFaults((from, to) => {
      if (isDelayed(from, to)) return delay;
      return { cut: from === leader.position || to === leader.position };
    });
    context.onNewLeader(leader, next => context.write(next, 3));
  });
  context.later(2 * linkDelayMs, () => cluster.setLinkFaults(() => ({})));
}

export function shuffled<T>(items: readonly T[], prng: Prng): T[] {
  return items
    .map(item => ({ item, order: prng.nextUint32() }))
    .sort((a, b) => a.order - b.order)
    .map(({ item }) => item);
}
