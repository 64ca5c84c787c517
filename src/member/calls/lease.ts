/**
 * Serves LeaseKeepAlive and LeaseTimeToLive. Only the leader knows when a lease expires, and it may respond only after
 * confirming its leadership (etcd #15247, #20615).
 *
 *     keepAlive  ─> queue ─> round (one at a time) ─┬─ on the leader: read index confirmed ─> lessor
 *     timeToLive ───────────────────────────────────┴─ on a follower: PeerCall ─> the same on the leader ─> PeerReply
 *
 * A round contains all waiting renewals, so ten thousand keep-alives in a turn cost one confirmation. If a round is
 * lost because the leader died or did not respond, its renewals return to the front of the queue.
 *
 * A leader that was confirmed less than half an election timeout ago renews without a new confirmation. This is safe:
 * if there is a new leader by now, it gives every lease its full TTL plus an election timeout (Lessor.promote), which
 * expires later than what was promised here. Renewing a lease that the leader does not know always needs a
 * confirmation, because its grant may be in an entry that is not applied yet.
 *
 * Two kinds of renewals are retried after a short delay. In the first, the lease has expired but is not revoked yet; by
 * the retry it is gone, or a new leader has extended it. In the second, the lease has a checkpoint that a new leader
 * would use; the renewal only counts once all members have cleared it. Later renewals of the same stream wait too,
 * because responses keep the order of the requests, as in etcd.
 *
 * The payload of a round is the lease ids (i64 each); the response is the new TTL of each in seconds (i64), or one of
 * the two constants below.
 *
 * Invariant: the responses of a stream are in the order of its requests.
 */

import { ProtoWriter } from '../../base/proto.js';
import { BODY_BYTES_MAX } from '../../transport/layout.js';
import { Scalar } from '../../transport/metric-cells.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { ResponseHeaderTemplate } from '../../wire/header.js';
import { Method } from '../../wire/methods.js';
import { decode } from '../../wire/schema.js';
import type { OpenMember } from '../open.js';
import type { CallHandler, OpenCall, Waiter } from '../pending/open-calls.js';
import type { PeerCalls } from '../pending/peer-calls.js';
import type { Reads } from '../pending/reads.js';
import { NO_MEMBER } from '../raft/types.js';
import type { Principals } from './principals.js';
import { RenewedLeases } from './renewed-leases.js';

/** Special values in the response to a round, in place of a TTL. */
const UNKNOWN_LEASE = 0n;
const RETRY_LATER = -1n;

/**
 * Delay before retrying a renewal whose lease is being revoked or whose checkpoint is being cleared, and before
 * retrying after a NotLeader response.
 */
const RETRY_DELAY_MS = 100;

interface LeaseCallsContext {
  readonly calls: PeerCalls;
  readonly reads: Reads;
  readonly open: OpenMember;
  readonly header: ResponseHeaderTemplate;
  readonly principals: Principals;
  /** Proposes to clear the checkpoint of a lease that was renewed. */
  readonly clearCheckpoint: (leaseId: bigint) => void;
}

interface Renewal {
  readonly stream: KeepAliveStream;
  readonly leaseId: bigint;
  /** The lease that the client no longer keeps alive, or 0. It takes effect in order with the stream's renewals. */
  readonly releasedId: bigint;
  startedMs: number;
}

interface KeepAliveCalls {
  renew(renewal: Renewal): void;
  ended(stream: KeepAliveStream): void;
}

/** A LeaseKeepAlive stream. It ends when its client has half-closed it and every renewal has a response. */
class KeepAliveStream implements CallHandler {
  readonly call: OpenCall;
  /** Earliest time at which a renewal of this stream may be retried. */
  notBeforeMs = 0;
  readonly leases = new RenewedLeases();
  readonly #calls: KeepAliveCalls;
  #pendingResponses = 0;
  #isHalfClosed = false;

  constructor(call: OpenCall, calls: KeepAliveCalls) {
    this.call = call;
    this.#calls = calls;
  }

  /** Whether the client can still send renewals. */
  get canRenew(): boolean {
    return !this.#isHalfClosed;
  }

  message(payload: Uint8Array, nowMs: number): void {
    const { ID: leaseId, released: releasedId } = decode('kvorumpb.LeaseKeepAliveRequest', payload);
    this.#pendingResponses += 1;
    this.#calls.renew({ stream: this, leaseId, releasedId, startedMs: nowMs });
  }

  ended(): void {
    this.#calls.ended(this);
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#finishIfDone();
  }

  respond(response: Uint8Array): void {
    this.#pendingResponses -= 1;
    this.call.message(response);
    this.#finishIfDone();
  }

  #finishIfDone(): void {
    if (this.#isHalfClosed && this.#pendingResponses === 0) this.call.finish();
  }
}

interface TimeToLiveRequest {
  readonly call: OpenCall;
  readonly payload: Uint8Array;
  readonly startedMs: number;
  isInFlight: boolean;
}

export class LeaseCalls {
  readonly #context: LeaseCallsContext;
  readonly #streams = new Set<KeepAliveStream>();
  #ttlRequests: TimeToLiveRequest[] = [];
  #queue: Renewal[] = [];
  #round: Renewal[] | undefined;
  #nowMs = 0;
  /** Earliest time for the next request to any member after a NotLeader response. */
  #notBeforeMs = 0;

  constructor(context: LeaseCallsContext) {
    this.#context = context;
  }

  /** Opens a LeaseKeepAlive stream. */
  open(call: OpenCall): void {
    const stream = new KeepAliveStream(call, {
      renew: renewal => this.#queue.push(renewal),
      ended: closedStream => this.#streams.delete(closedStream),
    });
    call.handler = stream;
    this.#streams.add(stream);
  }

  /** Returns the leases that clients of this member keep alive, except for the clients of `cutStreams`. */
  keptAlive(nowMs: number, cutStreams: ReadonlySet<number>): bigint[] {
    const keptAlive = new Map<KeepAliveStream, Set<bigint>>();
    for (const stream of this.#streams) {
      const { leases, canRenew, call } = stream;
      leases.removeLapsed(nowMs);
      if (canRenew && !cutStreams.has(call.id)) keptAlive.set(stream, new Set(leases.untilMs.keys()));
    }
    // A first renewal or a release may still wait for the leader.
    for (const { stream, leaseId, releasedId } of [...(this.#round ?? []), ...this.#queue]) {
      keptAlive.get(stream)?.add(leaseId).delete(releasedId);
    }
    return [...new Set([...keptAlive.values()].flatMap(ids => [...ids]))].filter(id => id !== 0n);
  }

  /**
   * Sends each stream a TTL of 0 for the leases that it has renewed and that no longer exist, and returns those. Its
   * client would have received that in the time that a clock jump has skipped. The member must have caught up.
   */
  reportEnded(skippedStreams: ReadonlySet<number>): bigint[] {
    const { lessor } = this.#context.open.state.applier;
    const streams = [...this.#streams].filter(({ canRenew, call }) => canRenew && !skippedStreams.has(call.id));
    return streams.flatMap(({ leases, call }) => {
      const ended = leases.takeEnded(lessor);
      for (const leaseId of ended) call.message(this.#keepAliveResponse(leaseId, UNKNOWN_LEASE));
      return ended;
    });
  }

  /** Serves a LeaseTimeToLiveRequest. Throws ProtoError. */
  timeToLive(call: OpenCall, payload: Uint8Array, nowMs: number): void {
    decode('etcdserverpb.LeaseTimeToLiveRequest', payload);
    this.#ttlRequests.push({ call, payload: Buffer.from(payload), startedMs: nowMs, isInFlight: false });
  }

  /** Serves a request that another member has forwarded to this one as the presumed leader. */
  peerCall(request: Waiter, method: number, payload: Uint8Array): void {
    const isKnown = method === Method.LeaseKeepAlive || method === Method.LeaseTimeToLive;
    if (!isKnown || !this.#context.open.raft.isLeader) {
      request.end(EtcdErrorCode.NotLeader);
      return;
    }
    const fail = (error: EtcdErrorCode): void => request.end(error);
    this.#respondAsLeader(method, Buffer.from(payload), response => request.reply(response), fail);
  }

  /** Sends the waiting requests if a leader is known. */
  offer(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#queue.length === 0 && this.#ttlRequests.length === 0) return;
    if (this.#context.open.raft.leader === NO_MEMBER || nowMs < this.#notBeforeMs) return;
    if (this.#round === undefined) this.#startRound();
    this.#ttlRequests = this.#ttlRequests.filter(({ call }) => !call.closed);
    for (const request of this.#ttlRequests) if (!request.isInFlight) this.#sendTtlRequest(request);
  }

  /** Called each tick. Forgets revoked leases, and ends the calls that have waited for `timeoutMs`. */
  tick(nowMs: number, timeoutMs: number): void {
    const { open, reads } = this.#context;
    const getLessor = () => open.state.applier.lessor;
    for (const { leases } of this.#streams) leases.sweep(nowMs, getLessor, reads);
    const error = open.raft.leader === NO_MEMBER ? EtcdErrorCode.NoLeader : EtcdErrorCode.Timeout;
    const isTimedOut = ({ startedMs }: { readonly startedMs: number }): boolean => nowMs - startedMs >= timeoutMs;
    for (const { call } of this.#ttlRequests.filter(isTimedOut)) call.end(error);
    for (const { stream } of [...this.#queue, ...(this.#round ?? [])].filter(isTimedOut)) stream.call.end(error);
    this.#ttlRequests = this.#ttlRequests.filter(({ call }) => !call.closed);
    this.#queue = this.#queue.filter(isStreamOpen);
  }

  /** Whether renewals are queued or in progress. */
  get hasRenewals(): boolean {
    return this.#queue.length > 0 || this.#round !== undefined;
  }

  #startRound(): void {
    const { calls, open, reads } = this.#context;
    const { isLeader, leader } = open.raft;
    const queue = this.#queue.filter(isStreamOpen);
    const isDue = ({ stream }: Renewal): boolean => stream.notBeforeMs <= this.#nowMs;
    // The leader does not know the principals of this member's clients, so their permission is checked here.
    const round = queue.filter(isDue).filter(renewal => isLeader || this.#mayRenew(renewal));
    this.#queue = queue.filter(renewal => !isDue(renewal));
    if (round.length === 0) return;
    this.#round = round;
    const onLost = (): void => this.#requeueRound();
    if (isLeader) {
      if (this.#canSkipConfirmation(round)) this.#renewLocal();
      else reads.add({ closed: false, confirmed: () => this.#renewLocal(), failed: onLost });
      return;
    }
    const ids = new DataView(new ArrayBuffer(round.length * 8));
    round.forEach(({ leaseId }, at) => {
      ids.setBigInt64(at * 8, leaseId, true);
    });
    const onResponse = (payload: Uint8Array): void => {
      const ttls = viewOf(payload);
      if (payload.length !== round.length * 8) onLost();
      else this.#completeRound((_renewal, at) => ttls.getBigInt64(at * 8, true));
    };
    const isWaiting = (): boolean => round.some(isStreamOpen);
    const caller = { onResponse, onError: () => this.#onNotLeader(onLost), onLost, isWaiting };
    calls.call(leader, Method.LeaseKeepAlive, new Uint8Array(ids.buffer), caller, this.#nowMs);
  }

  #canSkipConfirmation(round: readonly Renewal[]): boolean {
    const { open, reads } = this.#context;
    const { lessor } = open.state.applier;
    const isRecent = this.#nowMs - reads.leaderConfirmedMs < open.boot.settings.electionTimeoutMs / 2;
    return isRecent && lessor.isPrimary && round.every(({ leaseId }) => lessor.has(leaseId));
  }

  /** Handles a NotLeader response: treats the request as lost and backs off briefly. */
  #onNotLeader(onLost: () => void): void {
    this.#notBeforeMs = this.#nowMs + RETRY_DELAY_MS;
    onLost();
  }

  #sendTtlRequest(request: TimeToLiveRequest): void {
    const { calls, open } = this.#context;
    const { isLeader } = open.raft;
    request.isInFlight = true;
    const onResponse = (response: Uint8Array): void => this.#onTtlResponse(request.call, response);
    const onLost = (): void => {
      request.isInFlight = false;
    };
    const onError = (error: EtcdErrorCode): void => {
      if (error === EtcdErrorCode.ResponseTooLarge) request.call.end(error, '(the keys of the lease)');
      else if (isLeader) onLost();
      else this.#onNotLeader(onLost);
    };
    if (isLeader) {
      this.#respondAsLeader(Method.LeaseTimeToLive, request.payload, onResponse, onError);
      return;
    }
    const caller = { onResponse, onError, onLost, isWaiting: () => !request.call.closed };
    calls.call(open.raft.leader, Method.LeaseTimeToLive, request.payload, caller, this.#nowMs);
  }

  /** Responds once a ReadIndex confirms that this member was the leader after the request arrived. */
  #respondAsLeader(
    method: number,
    payload: Uint8Array,
    onResponse: (response: Uint8Array) => void,
    failed: (error: EtcdErrorCode) => void,
  ): void {
    const confirmed = (): void => {
      const response = this.#serveAsLeader(method, payload);
      if (typeof response === 'number') failed(response);
      else onResponse(response);
    };
    this.#context.reads.add({ closed: false, confirmed, failed });
  }

  #serveAsLeader(method: number, payload: Uint8Array): Uint8Array | EtcdErrorCode {
    if (!this.#context.open.state.applier.lessor.isPrimary) return EtcdErrorCode.NotLeader;
    return method === Method.LeaseKeepAlive ? this.#renewAll(viewOf(payload)) : this.#timeToLiveBody(payload);
  }

  /** Renews the leases of local clients. The caller has verified this member's leadership. */
  #renewLocal(): void {
    if (!this.#context.open.state.applier.lessor.isPrimary) {
      this.#requeueRound();
      return;
    }
    this.#round = (this.#round ?? []).filter(renewal => this.#mayRenew(renewal));
    this.#completeRound(({ leaseId }) => this.#renew(leaseId));
  }

  #renewAll(ids: DataView): Uint8Array {
    const ttls = new DataView(new ArrayBuffer(ids.byteLength));
    for (let at = 0; at + 8 <= ids.byteLength; at += 8) {
      ttls.setBigInt64(at, this.#renew(ids.getBigInt64(at, true)), true);
    }
    return new Uint8Array(ttls.buffer);
  }

  #renew(leaseId: bigint): bigint {
    const renewed = this.#context.open.state.applier.lessor.renew(leaseId);
    if (renewed === 'unknown') return UNKNOWN_LEASE;
    if (renewed === 'expired') return RETRY_LATER;
    this.#context.open.cells.add(Scalar.leasesRenewed);
    if (!renewed.clearsCheckpoint) return BigInt(renewed.ttlSeconds);
    this.#context.clearCheckpoint(leaseId);
    return RETRY_LATER;
  }

  /** Checks the client's permission if auth is enabled, and fails the stream if it is denied. */
  #mayRenew({ stream, leaseId }: Renewal): boolean {
    const { principals } = this.#context;
    if (!principals.enabled || stream.call.closed) return !stream.call.closed;
    const error = principals.authorize(stream.call.principal, (_auth, permissions, identity) =>
      identity.authRevision === 0 ? EtcdErrorCode.UserEmpty : permissions.checkLease(identity, leaseId),
    );
    if (error !== undefined) stream.call.end(error);
    return error === undefined;
  }

  #completeRound(getTtl: (renewal: Renewal, position: number) => bigint): void {
    const round = this.#round ?? [];
    this.#round = undefined;
    const retries: Renewal[] = [];
    round.forEach((renewal, at) => {
      const { stream, leaseId, releasedId } = renewal;
      const ttlSeconds = getTtl(renewal, at);
      if (stream.call.closed) return;
      if (ttlSeconds === RETRY_LATER) stream.notBeforeMs = this.#nowMs + RETRY_DELAY_MS;
      if (stream.notBeforeMs > this.#nowMs) {
        retries.push(renewal);
        return;
      }
      if (releasedId !== 0n) stream.leases.untilMs.delete(releasedId);
      if (ttlSeconds === UNKNOWN_LEASE) stream.leases.untilMs.delete(leaseId);
      else stream.leases.untilMs.set(leaseId, this.#nowMs + Number(ttlSeconds) * 1_000);
      stream.respond(this.#keepAliveResponse(leaseId, ttlSeconds));
    });
    // The wait for this round does not count: on a slow link, two rounds can exceed the request timeout. A renewal
    // that is being retried keeps its time.
    for (const renewal of this.#queue)
      if (renewal.stream.notBeforeMs < renewal.startedMs) renewal.startedMs = this.#nowMs;
    this.#queue = [...retries, ...this.#queue];
  }

  #requeueRound(): void {
    this.#queue = [...(this.#round ?? []), ...this.#queue];
    this.#round = undefined;
  }

  #onTtlResponse(call: OpenCall, body: Uint8Array): void {
    const error = this.#checkReadKeys(call, body);
    if (error !== undefined) {
      call.end(error);
      return;
    }
    // Protobuf fields may come in any order: this member's header first, then the leader's part.
    const writer = this.#startResponse();
    writer.raw(body);
    call.reply(writer.finish());
  }

  /**
   * Checks whether the client may read the keys in the leader's response, which may differ from the lease's keys in
   * this member's state.
   */
  #checkReadKeys({ principal }: OpenCall, body: Uint8Array): EtcdErrorCode | undefined {
    if (!this.#context.principals.enabled) return undefined;
    const { keys } = decode('etcdserverpb.LeaseTimeToLiveResponse', body);
    return this.#context.principals.authorize(principal, (_auth, permissions, identity) =>
      permissions.checkReadKeys(identity, keys),
    );
  }

  /** Encodes a LeaseTimeToLiveResponse without its header. */
  #timeToLiveBody(payload: Uint8Array): Uint8Array | EtcdErrorCode {
    const { ID: leaseId, keys } = decode('etcdserverpb.LeaseTimeToLiveRequest', payload);
    const { lessor, mvcc } = this.#context.open.state.applier;
    const lease = lessor.timeToLive(leaseId);
    const writer = bodies.reset();
    writer.bigint64Field(2, leaseId);
    writer.int64Field(3, lease?.remainingSeconds ?? -1);
    writer.int64Field(4, lease?.grantedSeconds ?? 0);
    for (const slot of keys ? (lease?.slots ?? []) : []) {
      writer.bytesField(5, mvcc.index.table.key(slot));
      if (writer.length > BODY_BYTES_MAX) return EtcdErrorCode.ResponseTooLarge;
    }
    return writer.finish();
  }

  #keepAliveResponse(leaseId: bigint, ttlSeconds: bigint): Uint8Array {
    const writer = this.#startResponse();
    writer.bigint64Field(2, leaseId);
    writer.bigint64Field(3, ttlSeconds);
    return writer.finish();
  }

  #startResponse(): ProtoWriter {
    const { header, open } = this.#context;
    header.write(responses.reset(), open.state.applier.currentRevision, open.raft.term);
    return responses;
  }
}

function isStreamOpen({ stream }: Renewal): boolean {
  return !stream.call.closed;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

const responses = new ProtoWriter();
const bodies = new ProtoWriter();
