/**
 * Detects that another thread of this process is stalled: it has made no progress between two ticks of this member.
 *
 *     thread   is stalled if it                    meanwhile
 *     a peer   is still in the same turn           Raft does not tick, and leases do not age
 *     host     has not consumed the last ping      leases do not age
 *
 * A turn that deletes a million keys takes seconds. etcd applies entries next to its Raft loop, so it sends heartbeats
 * meanwhile, and keeps its leader. Injected faults are not stalls: a paused member is between two turns, and a member
 * whose fsync is delayed has ended its turn in the doorbell.
 *
 * Neither Raft's safety nor the minimum lifetime of a lease depends on this file: it only makes timeouts longer.
 */
import type { HostLink } from '../host-link.js';
import type { PeerLinks } from '../peer-links.js';

/** After this many election timeouts in one turn, a peer counts as hung, so that it is replaced as the leader. */
const STALL_ELECTION_TIMEOUTS_MAX = 30;

export class Stalls {
  /** Whether a peer was stalled at the last tick. */
  isPeerStalled = false;
  readonly #peers: Pick<PeerLinks, 'listTurns'>;
  readonly #host: Pick<HostLink, 'ping' | 'consumedPosition'>;
  readonly #stallMsMax: number;
  /** The turns in progress at the last tick, by the peer's position, and when each was first seen. */
  #turns = new Map<number, { readonly turn: number; readonly sinceMs: number }>();
  /** What the host had consumed when it was last pinged; undefined if the last tick has sent no ping. */
  #hostPosition: number | undefined;
  #tickedMs = 0;

  constructor(
    peers: Pick<PeerLinks, 'listTurns'>,
    host: Pick<HostLink, 'ping' | 'consumedPosition'>,
    electionTimeoutMs: number,
  ) {
    this.#peers = peers;
    this.#host = host;
    this.#stallMsMax = STALL_ELECTION_TIMEOUTS_MAX * electionTimeoutMs;
  }

  /**
   * Called each tick. Returns the time since the last tick if a thread was stalled during all of it, and otherwise 0.
   * A ping wakes the host, so the host is only checked while `checksHost` is true.
   */
  tick(nowMs: number, checksHost: boolean): number {
    const elapsedMs = nowMs - this.#tickedMs;
    this.#tickedMs = nowMs;
    this.#checkPeers(nowMs);
    const position = this.#host.consumedPosition;
    const isHostStalled = position === this.#hostPosition;
    this.#hostPosition = checksHost ? position : undefined;
    if (checksHost && !isHostStalled) this.#host.ping();
    return this.isPeerStalled || isHostStalled ? elapsedMs : 0;
  }

  #checkPeers(nowMs: number): void {
    const previous = this.#turns;
    this.#turns = new Map();
    this.isPeerStalled = false;
    for (const { position, turn } of this.#peers.listTurns()) {
      const seen = previous.get(position);
      const isSame = seen?.turn === turn;
      this.#turns.set(position, isSame ? seen : { turn, sinceMs: nowMs });
      this.isPeerStalled ||= isSame && nowMs - seen.sinceMs < this.#stallMsMax;
    }
  }
}
