/**
 * Tracks the member's role and its leader, notifies the services of changes, and transfers leadership before a stop.
 */
import { Cell } from '../../transport/control.js';
import { Role, type SoftState } from '../raft/types.js';
import type { Services } from './services.js';

/** The names in etcd's log, by Role. */
const ROLE_NAMES = ['follower', 'pre-candidate', 'candidate', 'leader'] as const;

export class Leadership {
  /** When the current leader became known. */
  electedMs = Number.NEGATIVE_INFINITY;
  /** Whether this member is the leader and has applied an entry of its own term. */
  isEstablished = false;
  readonly #services: Services;
  #role: Role = Role.Follower;
  #hasTransferee = false;
  #transferDeadlineMs: number | undefined;

  constructor(services: Services) {
    this.#services = services;
  }

  /** Handles a change of the role or the leader. */
  changed({ leader, role }: SoftState): void {
    const { status, peers, host, open } = this.#services;
    const { term } = open.raft;
    const previous = status.get(Cell.leaderPosition);
    const position = peers.positionOf(leader);
    status.set(Cell.leaderPosition, position);
    status.set(Cell.role, role);
    if (role !== Role.Leader) this.isEstablished = false;
    this.#services.leaseExpiry.leads(role === Role.Leader);
    this.#services.calls.leaderChanged(leader);
    if (role !== this.#role) host.log('info', `became ${ROLE_NAMES[role]}`, { term });
    this.#role = role;
    if (position === previous) return;
    host.log('info', position === -1 ? 'lost leader' : 'elected leader', { leader: leader.toString(16), term });
    if (position === -1) return;
    this.electedMs = this.#services.scheduler.nowMs;
    this.#services.metrics.leaderChanged();
    this.#services.reads.leaderChanged();
  }

  /** Records that the empty entry of a new leader was applied. */
  appliedLeaderEntry(term: number): void {
    const { raft } = this.#services.open;
    if (!raft.isLeader || term !== raft.term) return;
    this.isEstablished = true;
    this.#services.publisher.leads();
  }

  /** On a leader, starts a transfer to the connected voter with the longest log. */
  startTransfer(): void {
    const { open, peers } = this.#services;
    const { raft } = open;
    if (!raft.isLeader) return;
    const [best] = raft.status.progress
      .filter(({ id, isLearner }) => !isLearner && peers.connectedSinceMs(id) !== undefined)
      .sort((a, b) => b.match - a.match);
    this.#hasTransferee = best !== undefined;
    if (best !== undefined) raft.transferLeadership(best.id);
  }

  /**
   * Returns whether the transfer has finished, is impossible, or has taken an election timeout since the first call.
   */
  isTransferOver(nowMs: number): boolean {
    const { raft, boot } = this.#services.open;
    this.#transferDeadlineMs ??= nowMs + boot.settings.electionTimeoutMs;
    return !raft.isLeader || !this.#hasTransferee || nowMs >= this.#transferDeadlineMs;
  }
}
