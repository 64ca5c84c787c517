/**
 * What the host knows about the leases of clients other than kvorum's own, for `cluster.advance()`.
 *
 * A member counts a lease as kept alive once an open stream has renewed it (member/calls/lab.ts). kvorum's client
 * renews a new lease at once, and all its leases on a new stream. etcd's Go client and jetcd do neither:
 *
 * - They send the renewals that are due every 500 ms. While such a client is connected, `advance` therefore waits for
 *   one round before it lets a lease expire.
 * - They reopen a broken stream after 500 ms, and renew a lease on it only a third of the TTL after its last renewal.
 *   The leases of a stream that a fault has broken are therefore orphans, which the streams opened next inherit.
 *
 *       stream ── broken by the cluster ──> orphans ── renewed on any stream, or TTL passed in real time ──> forgotten
 *                                              └─ kept alive while one of their heirs can renew
 *
 * The protocol does not identify a client across connections, so an heir is any stream with the same proxy and user
 * agent. If clients cannot be told apart, the lease of a dead one survives: that of a live one must not expire.
 */
import type { Clock } from '../../runtime/clock.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { PROMPT_RENEWALS_METADATA } from '../../wire/request-hints.js';
import { decode, encode } from '../../wire/schema.js';
import {
  type Call,
  type CallListener,
  type CallProxy,
  type CancelReason,
  NOOP_LISTENER,
  type Peer,
  requiresLeader,
} from '../grpc/call.js';
import { InnerCall } from '../intercept/inner-call.js';

/** The interval at which Go's client and jetcd send renewals and reopen a stream, and half as much for delays. */
const RENEWAL_ROUND_MS = 750;
/** Time allowed for reopening a stream: three attempts, or gRPC's first backoff of a second and one attempt. */
const REOPEN_MS = 2_000;
/** A stream without a renewal for this long was not opened in order to send one. */
const QUIET_MS = 100;
/** Number of leases that are remembered for one stream or one set of orphans, at least. */
const LEASES_MAX = 10_000;
const ORPHAN_SETS_MAX = 64;
/** Number of stale entries that are not worth a sweep. */
const SLACK_ENTRIES = 64;

/** The listener of a stream, which knows whether a rule blocks it if the stream is intercepted. */
type StreamListener = CallListener & Pick<Call, 'isStalled'>;

/** The leases of broken streams whose clients cannot be told apart. */
interface Orphans {
  readonly proxy: CallProxy | undefined;
  readonly userAgent: string | undefined;
  readonly leases: RecentLeases;
  /** Those of them that `advance` has expired. */
  readonly expired: Set<bigint>;
  readonly heirs: Set<Stream>;
  /** Number of broken streams that have not been reopened. */
  vacancies: number;
  brokenMs: number;
}

export class ThirdPartyLeases {
  readonly #clock: Clock;
  readonly #isReachable: (member: string) => boolean;
  readonly #streams = new Set<Stream>();
  /** The connections that have requested a lease. Their clients may be about to open a stream. */
  readonly #grantees = new Set<Peer>();
  #granteesAfterSweep = 0;
  #orphans: Orphans[] = [];

  /** `isReachable` returns whether the leader exchanges messages with the member of that name. */
  constructor(clock: Clock, isReachable: (member: string) => boolean) {
    this.#clock = clock;
    this.#isReachable = isReachable;
  }

  /** Opens a LeaseGrant or LeaseKeepAlive call at `member` with `service`, and follows that of a third party. */
  observe(call: Call, method: Method, member: string, service: (call: Call) => StreamListener): CallListener {
    if (call.metadata.get(PROMPT_RENEWALS_METADATA) === 'true') return service(call);
    if (method === Method.LeaseGrant) {
      this.#addGrantee(call.peer);
      return service(call);
    }
    const stream: Stream = new Stream(call, member, this.#clock.nowMs(), {
      responded: (id, ttlSeconds) => this.#onResponse(stream, id, ttlSeconds),
      ended: isBroken => this.#onEnd(stream, isBroken),
    });
    this.#streams.add(stream);
    this.#inherit(stream);
    return stream.open(service);
  }

  /** Returns the orphans that a reopened stream keeps alive. */
  listKeptAlive(): bigint[] {
    return this.#orphans
      .filter(({ heirs }) => [...heirs].some(heir => heir.canRenew && this.#isReachable(heir.member)))
      .flatMap(orphans => this.#listLeases(orphans));
  }

  /** Whether a client may keep a lease alive that it has not renewed on an open stream. */
  get mayRenew(): boolean {
    this.#sweepOrphans();
    return this.#hasClients || this.#orphans.some(isAwaitingHeir);
  }

  /** Returns how long clients may need to show that they keep one of the `due` leases alive. */
  graceMs(due: readonly bigint[]): number {
    const awaiting = this.#orphans.filter(isAwaitingHeir);
    if (awaiting.some(({ leases }) => due.some(id => leases.untilMs.has(id)))) return REOPEN_MS;
    // The first renewal of a lease may have been lost with its stream.
    const isReopening = awaiting.some(({ brokenMs }) => this.#clock.nowMs() < brokenMs + REOPEN_MS);
    return isReopening || this.#hasClients ? RENEWAL_ROUND_MS : 0;
  }

  /**
   * Ends the streams that require a leader at a member that is cut off from it. The member would do that after three
   * election timeouts, which a clock jump skips.
   */
  failOver(member: string): void {
    for (const stream of [...this.#streams]) if (stream.member === member) stream.endIfLeaderRequired();
  }

  noteExpired(ids: readonly bigint[]): void {
    for (const { leases, expired } of this.#orphans) for (const id of ids) if (leases.untilMs.has(id)) expired.add(id);
  }

  /**
   * Tells the heirs which orphans have expired, and returns whether it has sent anything. It skips a stream that has
   * renewed a lease: a client with a stream for each lease would take the response for that of its own.
   */
  reportExpired(): boolean {
    const quietSinceMs = this.#clock.nowMs() - QUIET_MS;
    let hasSent = false;
    for (const { heirs, expired } of this.#orphans) {
      for (const heir of expired.size > 0 ? heirs : []) {
        if (heir.hasRenewed) continue;
        if (heir.openedMs <= quietSinceMs && this.#isReachable(heir.member)) hasSent = heir.report(expired) || hasSent;
      }
    }
    return hasSent;
  }

  /** The time until {@link reportExpired} covers every heir that is open now. */
  get reportDelayMs(): number {
    const heirs = this.#orphans.flatMap(({ heirs, expired }) => (expired.size > 0 ? [...heirs] : []));
    const openedMs = heirs.reduce((latest, heir) => Math.max(latest, heir.openedMs), Number.NEGATIVE_INFINITY);
    return Math.max(0, openedMs + 2 * QUIET_MS - this.#clock.nowMs());
  }

  get #hasClients(): boolean {
    const isConnected = (peer: Peer): boolean => peer.connectionState?.() === 'open' && peer.proxy?.isCut !== true;
    return [...this.#streams].some(({ canRenew }) => canRenew) || [...this.#grantees].some(isConnected);
  }

  #addGrantee(peer: Peer): void {
    if (peer.connectionState === undefined) return;
    this.#grantees.add(peer);
    if (this.#grantees.size <= 2 * this.#granteesAfterSweep + SLACK_ENTRIES) return;
    for (const each of this.#grantees) if (each.connectionState?.() !== 'open') this.#grantees.delete(each);
    this.#granteesAfterSweep = this.#grantees.size;
  }

  #inherit(stream: Stream): void {
    let hasReport = false;
    for (const orphans of this.#orphans) {
      // For one round there is no limit, because a new client may open its stream before the old one reopens its own.
      const isOpen = orphans.vacancies > 0 || stream.openedMs < orphans.brokenMs + RENEWAL_ROUND_MS;
      if (!isOpen || !isSameClient(orphans, stream)) continue;
      orphans.heirs.add(stream);
      orphans.vacancies = Math.max(0, orphans.vacancies - 1);
      hasReport ||= orphans.expired.size > 0;
    }
    if (hasReport) this.#clock.setTimeout(() => this.reportExpired(), 2 * QUIET_MS).unref();
  }

  #onResponse(stream: Stream, id: bigint, ttlSeconds: number): void {
    const nowMs = this.#clock.nowMs();
    if (ttlSeconds > 0) stream.leases.add(id, nowMs + ttlSeconds * 1_000, nowMs);
    else stream.leases.untilMs.delete(id);
    for (const { leases, expired } of this.#orphans) if (leases.untilMs.delete(id)) expired.delete(id);
  }

  #onEnd(stream: Stream, isBroken: boolean): void {
    this.#streams.delete(stream);
    const inherited = this.#orphans.filter(({ heirs }) => heirs.delete(stream));
    if (!isBroken) return;
    const nowMs = this.#clock.nowMs();
    const affected = new Set(inherited);
    if (inherited.length === 0 || stream.leases.untilMs.size > 0) {
      const orphans = this.#findOrCreateOrphans(stream);
      for (const [id, untilMs] of stream.leases.untilMs) orphans.leases.add(id, untilMs, nowMs);
      affected.add(orphans);
    }
    for (const orphans of affected) {
      orphans.vacancies += 1;
      orphans.brokenMs = nowMs;
    }
  }

  /** Streams that break together have the same heirs, so they share one set. */
  #findOrCreateOrphans(stream: Stream): Orphans {
    const isShared = (each: Orphans): boolean =>
      each.heirs.size === 0 && each.vacancies > 0 && isSameClient(each, stream);
    const found = this.#orphans.find(isShared);
    if (found !== undefined) return found;
    this.#sweepOrphans();
    const orphans: Orphans = {
      proxy: stream.proxy,
      userAgent: stream.userAgent,
      leases: new RecentLeases(),
      expired: new Set(),
      heirs: new Set(),
      vacancies: 0,
      brokenMs: this.#clock.nowMs(),
    };
    this.#orphans = [...this.#orphans, orphans].slice(-ORPHAN_SETS_MAX);
    return orphans;
  }

  #sweepOrphans(): void {
    const nowMs = this.#clock.nowMs();
    this.#orphans = this.#orphans.filter(
      ({ leases, brokenMs }) => nowMs < brokenMs + REOPEN_MS || (leases.lastUntilMs > nowMs && leases.untilMs.size > 0),
    );
  }

  #listLeases({ leases, expired }: Orphans): bigint[] {
    const nowMs = this.#clock.nowMs();
    return [...leases.untilMs].flatMap(([id, untilMs]) => (untilMs > nowMs && !expired.has(id) ? [id] : []));
  }
}

function isSameClient({ proxy, userAgent }: Orphans, stream: Stream): boolean {
  return proxy === stream.proxy && userAgent === stream.userAgent;
}

function isAwaitingHeir({ vacancies, proxy }: Orphans): boolean {
  return vacancies > 0 && proxy?.isCut !== true;
}

/** The most recently renewed leases. A client does not announce that it is done with one, so the table is bounded. */
class RecentLeases {
  /** For each lease, the real time until which it counts as kept alive; in the order of the renewals. */
  untilMs = new Map<bigint, number>();
  /** The time at which all leases have lapsed. */
  lastUntilMs = Number.NEGATIVE_INFINITY;
  #sizeAfterSweep = 0;

  add(id: bigint, untilMs: number, nowMs: number): void {
    this.untilMs.delete(id);
    this.untilMs.set(id, untilMs);
    this.lastUntilMs = Math.max(this.lastUntilMs, untilMs);
    if (this.untilMs.size <= 2 * this.#sizeAfterSweep + SLACK_ENTRIES) return;
    this.untilMs = new Map([...this.untilMs].filter(([, each]) => each > nowMs).slice(-LEASES_MAX));
    this.#sizeAfterSweep = this.untilMs.size;
  }
}

interface StreamEvents {
  responded(id: bigint, ttlSeconds: number): void;
  /** `isBroken` is true if the cluster has ended the stream, and a client would open another one. */
  ended(isBroken: boolean): void;
}

/** Relays one LeaseKeepAlive stream between its client and the service. */
class Stream implements CallListener {
  readonly member: string;
  readonly openedMs: number;
  readonly proxy: CallProxy | undefined;
  readonly userAgent: string | undefined;
  readonly leases = new RecentLeases();
  hasRenewed = false;
  readonly #call: Call;
  readonly #events: StreamEvents;
  readonly #proxyResets: number | undefined;
  readonly #reported = new Set<bigint>();
  #inner: StreamListener = NOOP_LISTENER;
  #isHalfClosed = false;
  #hasEnded = false;

  constructor(call: Call, member: string, openedMs: number, events: StreamEvents) {
    this.member = member;
    this.openedMs = openedMs;
    this.proxy = call.peer.proxy;
    this.userAgent = call.metadata.get('user-agent');
    this.#call = call;
    this.#events = events;
    this.#proxyResets = this.proxy?.resets;
  }

  open(service: (call: Call) => StreamListener): this {
    const call = this.#call;
    this.#inner = service(
      new InnerCall(call, {
        reply: message => call.reply(message),
        sendMessage: (message, given, head) => {
          const { ID, TTL } = decode('etcdserverpb.LeaseKeepAliveResponse', message);
          this.#events.responded(ID, Number(TTL));
          return call.sendMessage(message, given, head);
        },
        end: (code, text) => {
          this.#noteEnd(code !== GrpcCode.Ok && code !== GrpcCode.PermissionDenied);
          call.end(code, text);
        },
      }),
    );
    return this;
  }

  /** Whether a renewal would reach the member. */
  get canRenew(): boolean {
    return !this.#isHalfClosed && this.proxy?.isCut !== true && this.#inner.isStalled?.() !== true;
  }

  endIfLeaderRequired(): void {
    if (!this.canRenew || !requiresLeader(this.#call)) return;
    const { grpcCode, message } = etcdError(EtcdErrorCode.NoLeader);
    this.#noteEnd(true);
    this.#call.end(grpcCode, message);
    this.#inner.cancel('client');
  }

  /** Sends a TTL of 0 for each lease, once. Returns whether any was new. */
  report(expired: ReadonlySet<bigint>): boolean {
    const ids = [...expired].filter(id => !this.#reported.has(id));
    for (const ID of ids) {
      this.#reported.add(ID);
      this.#call.sendMessage(encode('etcdserverpb.LeaseKeepAliveResponse', { header: {}, ID }));
    }
    return ids.length > 0;
  }

  // Client side (CallListener).

  message(bytes: Uint8Array): void {
    this.hasRenewed = true;
    this.#inner.message(bytes);
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#inner.halfClose();
  }

  cancel(reason: CancelReason): void {
    const wasReset = this.proxy?.resets !== this.#proxyResets;
    this.#noteEnd(reason === 'connection' && (wasReset || this.#call.peer.connectionState?.() === 'broken'));
    this.#inner.cancel(reason);
  }

  drain(): void {
    this.#inner.drain?.();
  }

  #noteEnd(isBroken: boolean): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#events.ended(isBroken && !this.#isHalfClosed);
  }
}
