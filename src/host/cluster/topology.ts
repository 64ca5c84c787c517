/**
 * The host's view of which member leads and which members it reaches.
 *
 * A leader that was just partitioned still believes that it leads for up to an election timeout. The host knows the
 * faults of all links, so it detects immediately that such a leader has no quorum.
 */
import { ClosedError } from '../../client/client.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { Cell, Role } from '../../transport/control.js';
import type { MembershipManager } from './membership.js';
import type { Mesh } from './mesh.js';
import type { MemberSupervisor } from './supervisor.js';

/** How often the members' status cells are read during a wait. */
const POLL_MS = 5;
/** From this loss rate on, a member may take many seconds to catch up. */
const LOSSY_PERMILLE = 300;

export class Topology {
  readonly #mesh: Mesh;
  readonly #membership: MembershipManager;
  readonly #electionTimeoutMs: number;
  readonly #isClosed: () => boolean;

  constructor(mesh: Mesh, membership: MembershipManager, electionTimeoutMs: number, isClosed: () => boolean) {
    this.#isClosed = isClosed;
    this.#mesh = mesh;
    this.#membership = membership;
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  /** How long to wait for a leader, or for a member that is behind, unless the caller sets a timeout. */
  get timeoutMs(): number {
    return Math.max(10_000, 4 * this.#electionTimeoutMs);
  }

  /** Returns the active member with the highest term among those that believe they lead. */
  leader(): MemberSupervisor | undefined {
    let leader: MemberSupervisor | undefined;
    for (const member of this.#membership.members) {
      if (!isActive(member) || member.handle.cells.get(Cell.role) !== Role.leader) continue;
      if (leader === undefined || member.term > leader.term) leader = member;
    }
    return leader;
  }

  /** Returns the leader. Without one, returns another member, which is active if any is. */
  preferredMember(): MemberSupervisor {
    const { members } = this.#membership;
    return (
      this.leader() ?? members.find(member => isActive(member) && !member.removed) ?? (members[0] as MemberSupervisor)
    );
  }

  /** Returns the leader if it is connected to a majority of the voters. */
  #leaderWithQuorum(): MemberSupervisor | undefined {
    const leader = this.leader();
    if (leader === undefined || leader.removed) return undefined;
    const { voterIds } = this.#membership;
    const connected = this.connectedTo(leader).filter(({ id }) => voterIds.includes(id));
    return connected.length > voterIds.length / 2 ? leader : undefined;
  }

  /**
   * Returns whether one of the other voters reaches a majority without `member`. If `member` is active, the cluster
   * may depend on it, so the others must also keep up with each other.
   */
  hasQuorumWithout(member: MemberSupervisor): boolean {
    const { voterIds, members } = this.#membership;
    const voters = members.filter(other => other !== member && voterIds.includes(other.id));
    const reaches = (from: MemberSupervisor, to: MemberSupervisor): boolean =>
      (isActive(member) ? this.keepingUpWith(from) : this.connectedTo(from)).includes(to);
    return voters.some(
      leader => voters.filter(other => reaches(leader, other) && reaches(other, leader)).length > voterIds.length / 2,
    );
  }

  /** Returns the active members that exchange messages with `leader`, including the leader. */
  connectedTo(leader: MemberSupervisor): MemberSupervisor[] {
    return this.#membership.members.filter(
      member =>
        isActive(member) &&
        !member.removed &&
        this.#faultsBetween(leader, member).every(({ cut, dropPermille }) => !cut && dropPermille < 1_000),
    );
  }

  /** Returns the connected members that no injected fault keeps far behind `leader`. They are worth waiting for. */
  keepingUpWith(leader: MemberSupervisor): MemberSupervisor[] {
    const slowMs = this.#electionTimeoutMs / 2;
    return this.connectedTo(leader).filter(member => {
      const { delayMs, isFull } = member.handle.diskFaults;
      const links = this.#faultsBetween(leader, member);
      const hasFastLinks = links.every(link => link.delayMsMax < slowMs && link.dropPermille < LOSSY_PERMILLE);
      return member === leader || (hasFastLinks && delayMs < slowMs && !isFull);
    });
  }

  /**
   * Chooses the member that copies its state. The copy blocks its loop, which the cluster tolerates best in a follower.
   */
  copySource(leader: MemberSupervisor): MemberSupervisor {
    return this.keepingUpWith(leader).find(member => member !== leader) ?? leader;
  }

  /**
   * Waits for a leader with a quorum that `isWanted` accepts, until the members that keep up with it follow it: a member
   * that learns of a new leader fails its pending reads. Resolves with undefined at `deadlineMs` of the real clock.
   * Rejects with ClosedError when the cluster is closed, or with the signal's reason.
   */
  async waitForLeader(
    deadlineMs: number,
    isWanted: (leader: MemberSupervisor) => boolean = () => true,
    signal?: AbortSignal,
  ): Promise<MemberSupervisor | undefined> {
    for (;;) {
      if (this.#isClosed()) throw new ClosedError();
      const leader = this.#leaderWithQuorum();
      if (leader !== undefined && isWanted(leader) && this.#isFollowed(leader)) return leader;
      if (realClock.nowMs() >= deadlineMs) return undefined;
      await sleep(realClock, POLL_MS, { signal });
    }
  }

  #isFollowed(leader: MemberSupervisor): boolean {
    const { position } = leader.handle;
    return this.keepingUpWith(leader).every(({ handle }) => handle.cells.get(Cell.leaderPosition) === position);
  }

  #faultsBetween(one: MemberSupervisor, other: MemberSupervisor) {
    return this.#mesh.faultsBetween(one.handle.position, other.handle.position);
  }
}

function isActive({ running, paused }: MemberSupervisor): boolean {
  return running && !paused;
}
