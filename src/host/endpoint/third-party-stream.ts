/**
 * Relays one LeaseKeepAlive stream of a third-party client, and sends the responses that `cluster.advance()` adds.
 *
 * A probe makes a client that schedules its renewals from the TTL in a response renew now. Such a client renews after a
 * third of that TTL, at its next round of 500 ms, and gives the lease up when the TTL has passed without a response:
 *
 *     0 s: TTL 2 ──> 1.5 s: TTL 2 again, in case the client was busy ──> 3 s: the lease's real TTL
 *
 * Invariant: unless the stream ends, a probe ends with a response that has the real TTL, so the client keeps its lease.
 */
import type { Clock, Timer } from '../../runtime/clock.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { decode, encode, type MessageInput } from '../../wire/schema.js';
import {
  type Call,
  type CallListener,
  type CancelReason,
  failCall,
  NOOP_LISTENER,
  type Peer,
  requiresLeader,
} from '../grpc/call.js';
import { InnerCall } from '../intercept/inner-call.js';
import { readLeaseId } from '../member/waiting-renewals.js';

/** With a TTL of 1 s, a renewal can leave the client only 170 ms before the client gives up. */
const PROBE_TTL_SECONDS = 2;
const PROBE_INTERVAL_MS = 1_500;
const PROBE_ROUNDS = 2;
/** A stream that stays open for this long was not opened for a single renewal. */
export const LONG_LIVED_MS = 100;

/** The listener of a stream, which knows whether a rule blocks it if the stream is intercepted. */
export type StreamListener = CallListener & Pick<Call, 'isStalled'>;

export interface StreamEvents {
  requested(id: bigint): void;
  responded(id: bigint, ttlSeconds: number): void;
  ended(): void;
}

interface Probe {
  readonly timer: Timer;
  hasRenewed: boolean;
}

export class ThirdPartyStream implements CallListener {
  readonly member: string;
  readonly peer: Peer;
  readonly openedMs: number;
  /**
   * Whether the client is known to answer a probe, and to ignore responses for leases that are not its own. etcd's Go
   * client sends its version, and jetcd is the Java client that requires a leader.
   */
  readonly answersProbes: boolean;
  endedMs = Number.POSITIVE_INFINITY;
  /** Whether the cluster has ended the stream, so that a client would open another one. */
  isBroken = false;
  readonly #clock: Clock;
  readonly #events: StreamEvents;
  readonly #proxyResets: number | undefined;
  readonly #probes = new Map<bigint, Probe>();
  /** Undefined once the stream has ended, because the record of its leases outlives it. */
  #call: Call | undefined;
  #inner: StreamListener = NOOP_LISTENER;
  #header: MessageInput<'etcdserverpb.ResponseHeader'> | undefined;
  #hasRenewed = false;
  #isHalfClosed = false;
  #hasFailed = false;

  constructor(clock: Clock, call: Call, member: string, events: StreamEvents) {
    const { metadata, peer } = call;
    this.member = member;
    this.peer = peer;
    this.openedMs = clock.nowMs();
    this.answersProbes =
      metadata.get('client-api-version') !== undefined ||
      (requiresLeader(call) && metadata.get('user-agent')?.includes('grpc-java') === true);
    this.#clock = clock;
    this.#call = call;
    this.#events = events;
    this.#proxyResets = peer.proxy?.resets;
  }

  open(call: Call, service: (call: Call) => StreamListener): this {
    this.#inner = service(
      new InnerCall(call, {
        reply: message => call.reply(message),
        sendMessage: (message, given, head) => {
          this.#onResponse(message);
          return call.sendMessage(message, given, head);
        },
        end: (code, text) => {
          this.#hasFailed ||= this.isOpen && code !== GrpcCode.Ok;
          this.#noteEnd(code !== GrpcCode.Ok && code !== GrpcCode.PermissionDenied);
          call.end(code, text);
        },
      }),
    );
    return this;
  }

  get isOpen(): boolean {
    return this.endedMs === Number.POSITIVE_INFINITY;
  }

  /** Whether a renewal on this stream would reach the member. */
  get canRenew(): boolean {
    return this.isOpen && !this.#isHalfClosed && this.#isUnblocked;
  }

  /** Whether the client's next renewal would reach the member, also if the client opens a stream for each one. */
  get isClientConnected(): boolean {
    const isServed = this.isOpen || (!this.#hasFailed && this.#header !== undefined);
    return isServed && (this.peer.connectionState?.() ?? 'open') === 'open' && this.#isUnblocked;
  }

  /** Whether the client would ignore a response for another client's lease. `KeepAliveOnce` takes any response. */
  get isMultiplexed(): boolean {
    const awaitsFirstResponse = this.#hasRenewed && this.#header === undefined;
    return this.answersProbes && !awaitsFirstResponse && this.#clock.nowMs() >= this.openedMs + LONG_LIVED_MS;
  }

  get #isUnblocked(): boolean {
    return this.peer.proxy?.isCut !== true && this.#inner.isStalled?.() !== true;
  }

  /** Asks the client to renew a lease whose TTL passes at `untilMs`. */
  probe(id: bigint, untilMs: number): void {
    // A client without any response repeats its renewal by itself. With little time left, a probe would postpone it.
    const isSilent = !Number.isFinite(untilMs) || untilMs - this.#clock.nowMs() <= PROBE_TTL_SECONDS * 1_000;
    const runRound = (roundsLeft: number): void => {
      const ttlSeconds = Math.max(1, Math.ceil((untilMs - this.#clock.nowMs()) / 1_000));
      if (!isSilent) this.respond(id, roundsLeft > 0 ? PROBE_TTL_SECONDS : ttlSeconds);
      if (roundsLeft > 0) this.#continueProbe(id, () => runRound(roundsLeft - 1), PROBE_INTERVAL_MS);
      else this.#endProbe(id);
    };
    runRound(PROBE_ROUNDS);
  }

  isProbing(id: bigint): boolean {
    return this.#probes.has(id);
  }

  /** Sends a response without a request. */
  respond(id: bigint, ttlSeconds: number): void {
    const response = { header: this.#header ?? {}, ID: id, TTL: ttlSeconds };
    this.#call?.sendMessage(encode('etcdserverpb.LeaseKeepAliveResponse', response));
  }

  endIfLeaderRequired(): void {
    const call = this.#call;
    if (call === undefined || !this.canRenew || !requiresLeader(call)) return;
    const inner = this.#inner;
    this.#hasFailed = true;
    this.#noteEnd(true);
    failCall(call, EtcdErrorCode.NoLeader);
    inner.cancel('client');
  }

  // Client side (CallListener).

  message(bytes: Uint8Array): void {
    const id = readLeaseId(bytes);
    if (id !== undefined) {
      this.#hasRenewed = true;
      const probe = this.#probes.get(id);
      if (probe !== undefined) probe.hasRenewed = true;
      this.#events.requested(id);
    }
    this.#inner.message(bytes);
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#inner.halfClose();
  }

  cancel(reason: CancelReason): void {
    const inner = this.#inner;
    const wasReset = this.peer.proxy?.resets !== this.#proxyResets;
    this.#noteEnd(reason === 'connection' && (wasReset || this.peer.connectionState?.() === 'broken'));
    inner.cancel(reason);
  }

  drain(): void {
    this.#inner.drain?.();
  }

  #onResponse(message: Uint8Array): void {
    const { header, ID, TTL } = decode('etcdserverpb.LeaseKeepAliveResponse', message);
    this.#header = header ?? {};
    this.#events.responded(ID, Number(TTL));
    const probe = this.#probes.get(ID);
    if (probe === undefined) return;
    if (probe.hasRenewed || TTL <= 0n) return this.#endProbe(ID);
    // The response to an earlier renewal postpones the next one again, so the probe has to start over after it.
    this.#continueProbe(ID, () => this.probe(ID, this.#clock.nowMs() + Number(TTL) * 1_000), 0);
  }

  #continueProbe(id: bigint, next: () => void, delayMs: number): void {
    const previous = this.#probes.get(id);
    previous?.timer.close();
    const timer = this.#clock.setTimeout(next, delayMs).unref();
    this.#probes.set(id, { timer, hasRenewed: previous?.hasRenewed === true });
  }

  #endProbe(id: bigint): void {
    this.#probes.get(id)?.timer.close();
    this.#probes.delete(id);
  }

  #noteEnd(isBroken: boolean): void {
    if (!this.isOpen) return;
    this.endedMs = this.#clock.nowMs();
    this.isBroken = isBroken && !this.#isHalfClosed;
    this.#call = undefined;
    this.#inner = NOOP_LISTENER;
    for (const id of this.#probes.keys()) this.#endProbe(id);
    this.#events.ended();
  }
}
