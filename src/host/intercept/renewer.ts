/**
 * What the host knows about one keep-alive stream of a third-party client. The record outlives its stream. Unlike
 * kvorum's client, such a client does not tell when it stops renewing a lease, so `advance` probes it.
 *
 * A probe makes a client that schedules its renewals from the TTL in a response renew now. Such a client renews after a
 * third of that TTL, at its next round of 500 ms, and gives the lease up when the TTL has passed without a response:
 *
 *     0 s: TTL 2 ──> 1.5 s: TTL 2 again, in case the client was busy ──> 3 s: the lease's real TTL
 *
 * Invariant: unless the stream ends, a probe ends with a response that has the real TTL, so the client keeps its lease.
 */
import type { Clock, Timer } from '../../runtime/clock.js';
import { type Call, type Peer, requiresLeader } from '../grpc/call.js';

/** With a TTL of 1 s, a renewal can leave the client only 170 ms before the client gives up. */
const PROBE_TTL_SECONDS = 2;
const PROBE_INTERVAL_MS = 1_500;
const PROBE_ROUNDS = 2;
/** A stream is long-lived after 400 to 600 ms. That is counted in ticks, of which a blocked host uses up only one. */
const TICK_MS = 200;
const LONG_LIVED_TICKS = 3;

/** What `advance` needs of an open stream. */
export interface OpenRenewals {
  /** Whether the first renewal is unanswered. A stream for a single renewal stays open for as long as that lasts. */
  readonly awaitsFirstResponse: boolean;
  respond(id: bigint, ttlSeconds: number): void;
  failOver(): void;
  isStalled(): boolean;
}

export class Renewer {
  readonly member: string;
  readonly peer: Peer;
  readonly userAgent: string;
  /**
   * Whether the client renews when it is probed, and ignores responses for the leases of others. etcd's Go client sends
   * its version. It and jetcd require a leader, except for a single renewal.
   */
  readonly answersProbes: boolean;
  /** Undefined once the client cannot renew on it. */
  stream: OpenRenewals | undefined;
  /** Why it cannot. A `silenced` stream has ended without the client's knowledge. */
  end: 'client' | 'connection' | 'error' | 'silenced' | undefined;
  /** Whether the stream has lasted longer than one for a single renewal, which takes any response for its own. */
  isLongLived = false;
  readonly #clock: Clock;
  readonly #ticker: Timer;
  readonly #openedMs: number;
  #endedMs = Number.POSITIVE_INFINITY;
  readonly #probes = new Map<bigint, Timer>();

  constructor(clock: Clock, call: Call, member: string, stream: OpenRenewals, onLongLived: () => void) {
    this.member = member;
    this.peer = call.peer;
    this.stream = stream;
    this.userAgent = call.metadata.get('user-agent') ?? '';
    const isGoOrJava = call.metadata.get('client-api-version') !== undefined || this.userAgent.includes('grpc-java');
    this.answersProbes = isGoOrJava && requiresLeader(call);
    this.#clock = clock;
    this.#openedMs = clock.nowMs();
    let ticks = 0;
    const tick = (): void => {
      ticks = stream.awaitsFirstResponse ? 0 : ticks + 1;
      if (ticks < LONG_LIVED_TICKS) return;
      this.#ticker.close();
      this.isLongLived = true;
      onLongLived();
    };
    this.#ticker = clock.setInterval(tick, TICK_MS).unref();
  }

  /** A later cause replaces an earlier one: a single renewal can fail after its client has ended the stream. */
  close(end: Renewer['end']): void {
    this.#ticker.close();
    this.stream = undefined;
    this.end = end;
    this.#endedMs = Math.min(this.#endedMs, this.#clock.nowMs());
  }

  /** Whether the cluster or a proxy has ended the stream, so that the client would open another one. */
  get isBroken(): boolean {
    return this.end === 'error' || (this.end === 'connection' && this.peer.connectionState?.() !== 'closed');
  }

  /**
   * Returns those of `open` that may have replaced this stream. The protocol does not identify a client, and Go's client
   * and jetcd renew a lease on a new stream only when its renewal is due.
   */
  listSuccessors(open: Iterable<Renewer>): Renewer[] {
    return this.answersProbes ? [...open].filter(each => each.answersProbes && each.#openedMs >= this.#endedMs) : [];
  }

  /** Probes a lease whose TTL passes at `untilMs`, unless a probe of it runs. A response ends it without `onIgnored`. */
  probe(id: bigint, untilMs: number, onIgnored: () => void): void {
    const runRound = (roundsLeft: number): void => {
      const leftSeconds = roundsLeft > 0 ? 0 : Math.ceil((untilMs - this.#clock.nowMs()) / 1_000);
      this.stream?.respond(id, Math.max(PROBE_TTL_SECONDS, leftSeconds));
      const next = (): void => runRound(roundsLeft - 1);
      if (roundsLeft > 0) this.#probes.set(id, this.#clock.setTimeout(next, PROBE_INTERVAL_MS).unref());
      else if (this.#probes.delete(id)) onIgnored();
    };
    if (!this.#probes.has(id)) runRound(PROBE_ROUNDS);
  }

  endProbe(id: bigint): void {
    this.#probes.get(id)?.close();
    this.#probes.delete(id);
  }
}
