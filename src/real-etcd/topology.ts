/** Which member of a real etcd leads, according to the members' logs. No link is cut, so every active member counts. */
import { ClosedError } from '../client/client.js';
import { leaderTimeoutMs } from '../host/cluster/topology.js';
import { realClock } from '../runtime/real-clock.js';
import { poll } from '../runtime/retry.js';
import { type EtcdMember, POLL_MS } from './member.js';

export class EtcdTopology {
  /** How long to wait for a leader, unless the caller sets a timeout. */
  readonly timeoutMs: number;
  readonly #members: readonly EtcdMember[];
  readonly #isClosed: () => boolean;
  #election: Promise<unknown> | undefined;

  constructor(members: readonly EtcdMember[], electionTimeoutMs: number, isClosed: () => boolean) {
    this.timeoutMs = leaderTimeoutMs(electionTimeoutMs);
    this.#members = members;
    this.#isClosed = isClosed;
  }

  /** Returns the active member with the highest term among those that believe they lead. */
  leader(): EtcdMember | undefined {
    return this.#members.filter(({ role }) => role === 'leader').sort((a, b) => b.term - a.term)[0];
  }

  /** Returns the leader. Without one, returns another member, which is active if any is. */
  preferredMember(): EtcdMember {
    return this.leader() ?? this.#members.find(({ isActive }) => isActive) ?? (this.#members[0] as EtcdMember);
  }

  /**
   * Returns a promise that resolves when an election in progress is over or impossible, or at the timeout. Returns
   * undefined if there is none. The callers share one promise, so they continue in their order.
   */
  findElection(): Promise<unknown> | undefined {
    const isOver = (): boolean => this.#isClosed() || !this.#hasQuorum || this.leader() !== undefined;
    if (this.#election !== undefined || isOver()) return this.#election;
    this.#election = poll(realClock, isOver, { delayMs: POLL_MS, timeoutMs: this.timeoutMs });
    void this.#election.then(() => (this.#election = undefined));
    return this.#election;
  }

  /**
   * Waits for a leader that `isWanted` accepts, that has a quorum, and that every active member follows. Resolves with
   * undefined at the timeout. Rejects with ClosedError, or with the signal's reason.
   */
  waitForLeader(
    timeoutMs: number,
    isWanted: (leader: EtcdMember) => boolean,
    signal: AbortSignal | undefined,
  ): Promise<EtcdMember | undefined> {
    const findLeader = () => {
      if (this.#isClosed()) throw new ClosedError();
      const leader = this.leader();
      const isFollowed = this.#members.every(({ isActive, leaderId }) => !isActive || leaderId === leader?.id);
      return leader !== undefined && this.#hasQuorum && isFollowed && isWanted(leader) && leader;
    };
    return poll(realClock, findLeader, { delayMs: POLL_MS, timeoutMs, signal });
  }

  get #hasQuorum(): boolean {
    return this.#members.filter(({ isActive }) => isActive).length > this.#members.length / 2;
  }
}
