/**
 * The host's view of which member leads and which members it reaches.
 *
 * A leader that was just partitioned still believes that it leads for up to an election timeout. The host knows the
 * faults of all links, so it detects immediately that such a leader has no quorum.
 */

import { ClosedError } from '../../client/client.js';
import { poll } from '../../runtime/retry.js';
import { Cell, Role, requestTimeoutMs } from '../../transport/control.js';
import type { HostedCluster, HostedMember } from './hosted-cluster.js';

/** Indexed by the value of Cell.role. */
export const ROLE_NAMES = ['follower', 'pre-candidate', 'candidate', 'leader'];

/** How often the members' status cells are read during a wait. */
const POLL_MS = 5;
/** From this loss rate on, a member may take many seconds to catch up. */
const LOSSY_DROP_RATE = 0.3;
/** A request at a follower, an election and a step of `advance` each take two round trips. A wait allows twice that. */
const ROUND_TRIPS_PER_WAIT = 4;

/** Returns the default wait for a leader in a cluster without delayed links. */
export function leaderTimeoutMs(electionTimeoutMs: number): number {
  return Math.max(10_000, 4 * electionTimeoutMs);
}

export class Topology<Member extends HostedMember> {
  readonly #cluster: HostedCluster<Member>;
  #election: Promise<unknown> | undefined;

  constructor(cluster: HostedCluster<Member>) {
    this.#cluster = cluster;
  }

  /** How long to wait for a leader, or for a member that is behind, unless the caller sets a timeout. */
  get timeoutMs(): number {
    return leaderTimeoutMs(this.#cluster.electionTimeoutMs) + this.linkAllowanceMs;
  }

  /** The time that every wait adds for delayed links. A link that is too slow for any request counts as cut. */
  get linkAllowanceMs(): number {
    const { members } = this.#cluster.membership;
    const limitMs = requestTimeoutMs(this.#cluster);
    const roundTripsMs = members.flatMap(one => members.map(other => this.#roundTripMs(one, other)));
    return ROUND_TRIPS_PER_WAIT * Math.max(0, ...roundTripsMs.filter(ms => ms < limitMs));
  }

  /** Returns the remedy for a cluster that does not respond. */
  describeRemedy(): string {
    return this.#cluster.membership.members.some(member => isActive(member) && this.#reachesQuorum(member))
      ? 'a majority runs and is connected, so heal the faults of its links and disks, or raise electionTimeoutMs'
      : 'start, resume or reconnect a majority of its members';
  }

  /** Returns the active member with the highest term among those that believe they lead. */
  leader(): Member | undefined {
    let leader: Member | undefined;
    for (const member of this.#cluster.membership.members) {
      if (!isActive(member) || member.handle.cells.get(Cell.role) !== Role.leader) continue;
      if (leader === undefined || member.term > leader.term) leader = member;
    }
    return leader;
  }

  /** Returns the leader. Without one, returns another member, which is active if any is. */
  preferredMember(): Member {
    const { members } = this.#cluster.membership;
    return this.leader() ?? members.find(member => isActive(member) && !member.removed) ?? (members[0] as Member);
  }

  /**
   * Returns a promise that resolves when an election in progress is over or impossible, or at the timeout. Returns
   * undefined if there is none. The callers share one promise, so they continue in their order.
   */
  findElection(): Promise<unknown> | undefined {
    if (this.#election !== undefined || !this.#isElecting()) return this.#election;
    const { clock, isClosed } = this.#cluster;
    const isOver = (): boolean => isClosed() || !this.#isElecting();
    this.#election = poll(clock, isOver, { delayMs: POLL_MS, timeoutMs: this.timeoutMs });
    void this.#election.then(() => {
      this.#election = undefined;
    });
    return this.#election;
  }

  /** Returns whether the preferred member still follows a leader that is down, or is about to get a new one. */
  #isElecting(): boolean {
    if (this.leader() !== undefined) return false;
    const member = this.preferredMember();
    if (!isActive(member)) return false;
    const followed = member.handle.cells.get(Cell.leaderPosition);
    if (followed === -1) return this.#reachesQuorum(member);
    return !this.#cluster.membership.members.some(({ handle, paused }) => paused && handle.position === followed);
  }

  /** Returns the leader if it is connected to a majority of the voters. */
  #leaderWithQuorum(): Member | undefined {
    const leader = this.leader();
    return leader !== undefined && !leader.removed && this.#reachesQuorum(leader) ? leader : undefined;
  }

  #reachesQuorum(member: Member): boolean {
    const { voterIds } = this.#cluster.membership;
    return this.connectedTo(member).filter(({ id }) => voterIds.includes(id)).length > voterIds.length / 2;
  }

  /**
   * Returns whether one of the other voters reaches a majority without `member`. If `member` is active, the cluster
   * may depend on it, so the others must also keep up with each other.
   */
  hasQuorumWithout(member: Member): boolean {
    const { voterIds, members } = this.#cluster.membership;
    const voters = members.filter(other => other !== member && voterIds.includes(other.id));
    const reaches = (from: Member, to: Member): boolean =>
      (isActive(member) ? this.keepingUpWith(from) : this.connectedTo(from)).includes(to);
    return voters.some(
      leader => voters.filter(other => reaches(leader, other) && reaches(other, leader)).length > voterIds.length / 2,
    );
  }

  /** Returns the active members that exchange messages with `leader`, including the leader. */
  connectedTo(leader: Member): Member[] {
    return this.#cluster.membership.members.filter(
      member =>
        isActive(member) &&
        !member.removed &&
        this.#faultsBetween(leader, member).every(({ cut, dropRate }) => !cut && dropRate < 1),
    );
  }

  /** Returns the names of the members that exchange messages with a leader that has a quorum. */
  listReachable(): string[] {
    const leader = this.#leaderWithQuorum();
    return leader === undefined ? [] : this.connectedTo(leader).map(({ name }) => name);
  }

  /** Returns the connected members that no injected fault keeps far behind `leader`. They are worth waiting for. */
  keepingUpWith(leader: Member): Member[] {
    const slowMs = this.#cluster.electionTimeoutMs / 2;
    return this.connectedTo(leader).filter(member => {
      const { delayMs, isFull } = member.handle.diskFaults;
      const links = this.#faultsBetween(leader, member);
      const hasFastLinks = links.every(link => link.maxDelayMs < slowMs && link.dropRate < LOSSY_DROP_RATE);
      return member === leader || (hasFastLinks && delayMs < slowMs && !isFull);
    });
  }

  /**
   * Chooses the member that copies its state. The copy blocks its loop, which the cluster tolerates best in a follower.
   */
  copySource(leader: Member): Member {
    return this.keepingUpWith(leader).find(member => member !== leader) ?? leader;
  }

  /**
   * Waits for a leader with a quorum that `isWanted` accepts, until the members that keep up with it follow it: a member
   * that learns of a new leader fails its pending reads. Resolves with undefined at `deadlineMs`.
   * Rejects with ClosedError when the cluster is closed, or with the signal's reason.
   */
  async waitForLeader(
    deadlineMs: number,
    isWanted: (leader: Member) => boolean = () => true,
    signal?: AbortSignal,
  ): Promise<Member | undefined> {
    const { clock, isClosed } = this.#cluster;
    const findLeader = () => {
      if (isClosed()) throw new ClosedError();
      const leader = this.#leaderWithQuorum();
      return leader !== undefined && isWanted(leader) && this.#isFollowed(leader) && leader;
    };
    const delayMs = (): number => Math.min(POLL_MS, deadlineMs - clock.nowMs());
    return await poll(clock, findLeader, { delayMs, deadlineMs, signal });
  }

  #isFollowed(leader: Member): boolean {
    const { position } = leader.handle;
    return this.keepingUpWith(leader).every(({ handle }) => handle.cells.get(Cell.leaderPosition) === position);
  }

  #roundTripMs(one: Member, other: Member): number {
    return this.#faultsBetween(one, other).reduce((sum, { maxDelayMs }) => sum + maxDelayMs, 0);
  }

  #faultsBetween(one: Member, other: Member) {
    return this.#cluster.network.faultsBetween(one.handle.position, other.handle.position);
  }
}

function isActive({ running, paused }: HostedMember): boolean {
  return running && !paused;
}
