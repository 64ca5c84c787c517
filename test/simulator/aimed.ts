/** Faults that are aimed: each leads a cluster to where a known mistake of this field shows. */
import type { Prng } from '../../src/base/prng.js';
import { Cell } from '../../src/transport/control.js';
import type { Trouble } from './trouble.js';

/**
 * Two stand for election in one term, and the third one loses its power when it has voted for the first. It hears of the
 * second before it hears of the first again: what it forgot, it may vote for once more.
 *
 * `members` are the two candidates and the voter. `restartVoter` replaces the power cut.
 */
export function duel(
  trouble: Trouble,
  members = shuffled(trouble.cluster.present, trouble.prng),
  restartVoter?: () => void,
): void {
  const { cluster, prng } = trouble;
  const [first, second, voter, fourth] = members;
  if (first === undefined || second === undefined || voter === undefined || fourth !== undefined) return;
  for (const member of cluster.present) {
    cluster.kill(member);
    cluster.start(member);
  }
  const term = Math.max(...cluster.present.map(({ cells }) => cells.get(Cell.term)));
  /** Longer than a start takes. */
  const slowMs = 70 + prng.nextBelow(50);
  let hasVoted = false;
  const disturb = (): void =>
    cluster.disturb((from, to) => {
      if (from === second.position && to === voter.position) return { delayMsMin: slowMs, delayMsMax: slowMs };
      return { cut: from + to === first.position + second.position || (hasVoted && from === first.position) };
    });
  disturb();
  let looks = 400;
  const look = (): void => {
    looks -= 1;
    hasVoted = voter.isUp && voter.cells.get(Cell.term) > term;
    if (!hasVoted) {
      if (looks > 0) trouble.later(0.2, look);
      return;
    }
    disturb();
    // The first candidate needs time to receive the vote, because a restart discards the voter's messages in transit.
    trouble.later(5, () => {
      if (restartVoter === undefined) cluster.cutPower(voter);
      else restartVoter();
      cluster.start(voter);
    });
  };
  trouble.later(100, () => {
    for (const member of [first, second]) trouble.stand(member);
    look();
  });
  trouble.later(600, () => cluster.disturb(() => ({})));
}

/**
 * Figure 8 of the Raft paper: leaders go down with entries that nobody else has, and come back to lead once more.
 */
export function relay(trouble: Trouble, rounds = 12): void {
  const { prng } = trouble;
  const { leader, up, present } = trouble.cluster;
  if (leader !== undefined && up.length > present.length / 2) {
    // Nobody hears of what it writes next.
    const isMuted = prng.nextBelow(2) === 0;
    if (isMuted) trouble.cluster.disturb(from => ({ cut: from === leader.position }));
    trouble.later(prng.nextBelow(isMuted ? 200 : 20), () => {
      trouble.cluster.disturb(() => ({}));
      trouble.cluster.kill(leader);
    });
  }
  trouble.later(50 + prng.nextBelow(300), () => {
    const down = present.filter(({ isUp }) => !isUp);
    if (down.length > 0 && (down.length >= present.length / 2 || prng.nextBelow(2) === 0)) {
      const back = down[prng.nextBelow(down.length)]!;
      trouble.cluster.start(back);
      trouble.later(60, () => trouble.stand(back));
    }
    if (rounds > 0) relay(trouble, rounds - 1);
    // Behind the last leader's end.
    else trouble.later(300, () => present.forEach(member => void trouble.cluster.start(member)));
  });
}

/** A leader that is cut off goes on writing, and so do the others: then one of two logs must give way. */
export function fork(trouble: Trouble): void {
  const { cluster, prng } = trouble;
  const { leader } = cluster;
  if (leader === undefined) return;
  trouble.isolate(leader);
  trouble.write(leader, 1 + prng.nextBelow(8));
  trouble.whenLedAnew(leader, next => {
    trouble.write(next, prng.nextBelow(12));
    trouble.later(prng.nextBelow(100), () => {
      cluster.disturb(() => ({}));
      if (prng.nextBelow(2) === 0) trouble.lose(next, 100);
    });
  });
  trouble.later(6_000, () => cluster.disturb(() => ({})));
}

/** Who has missed the latest writes stands for election as soon as the leader is gone, again and again. */
export function usurper(trouble: Trouble): void {
  const { cluster, prng } = trouble;
  const { leader } = cluster;
  const [heir] = shuffled(
    cluster.up.filter(member => member !== leader),
    prng,
  );
  if (leader === undefined || heir === undefined) return;
  trouble.isolate(heir);
  trouble.write(leader, 1 + prng.nextBelow(8));
  trouble.later(20 + prng.nextBelow(200), () => {
    trouble.lose(leader, 6_000);
    cluster.disturb(() => ({}));
    for (let delayMs = 0; delayMs < 2_500; delayMs += 50) trouble.later(delayMs, () => trouble.stand(heir));
  });
}

/** A leader that nobody follows any more hears, late, from one who did: that must prove nothing to its readers. */
export function echoes(trouble: Trouble): void {
  const { cluster } = trouble;
  const { leader } = cluster;
  const late = cluster.up.find(member => member !== leader);
  if (leader === undefined || late === undefined) return;
  const lateMs = 4_000;
  const isLate = (from: number, to: number): boolean => from === late.position && to === leader.position;
  const delay = { delayMsMin: lateMs, delayMsMax: lateMs };
  cluster.disturb((from, to) => (isLate(from, to) ? delay : {}));
  for (let delayMs = 0; delayMs < 2 * lateMs; delayMs += 40) trouble.later(delayMs, () => trouble.read(leader));
  trouble.later(lateMs, () => {
    cluster.disturb((from, to) => {
      if (isLate(from, to)) return delay;
      return { cut: from === leader.position || to === leader.position };
    });
    trouble.whenLedAnew(leader, next => trouble.write(next, 3));
  });
  trouble.later(2 * lateMs, () => cluster.disturb(() => ({})));
}

export function shuffled<T>(items: readonly T[], prng: Prng): T[] {
  return items
    .map(item => ({ item, order: prng.nextUint32() }))
    .sort((a, b) => a.order - b.order)
    .map(({ item }) => item);
}
