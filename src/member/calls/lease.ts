/**
 * Renews leases and answers how much time they have left. Only the leader knows when a lease expires, and only after it
 * has confirmed that it still leads may it answer (etcd #15247, #20615).
 *
 *     keepAlive  ─> queue ─> round (one at a time) ─┬─ this member leads: read index confirmed ─> lessor
 *     timeToLive ───────────────────────────────────┴─ another leads: PeerCall ─> the same there ─> PeerReply
 *
 * A round contains all renewals that are waiting, so ten thousand keep-alives in a turn cost one confirmation. If a
 * round gets lost because the leader died or did not answer, its renewals return to the front of the queue.
 *
 * A leader that was confirmed less than half an election timeout ago renews without a new confirmation. This is safe:
 * if there is a new leader by now, it gives every lease its whole TTL plus an election timeout (Lessor.promote), which
 * ends later than what was promised here. A lease that the leader does not know takes a round, because its grant may be
 * in an entry that is not applied yet.
 *
 * Two kinds of renewals are tried again a little later. In the first the lease has expired but is not revoked yet; at
 * the next try it is gone, or a new leader has extended it. In the second the lease has a checkpoint, by which a new
 * leader would go; the renewal only counts once all members have cleared it. The later renewals of the same stream wait
 * too, because its answers keep the order of the requests, as in etcd.
 *
 * The payload of a round is the lease ids (i64 each); the answer is the new TTL of each in seconds (i64), or one of the
 * two constants below.
 *
 * Invariant: the renewals of a stream are answered in their order.
 */
import { Scalar } from '../../transport/metric-cells.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { ResponseHeaderTemplate } from '../../wire/header.js';
import { Method } from '../../wire/methods.js';
import { ProtoWriter } from '../../wire/proto.js';
import { decode } from '../../wire/schema.js';
import type { OpenMember } from '../open.js';
import type { CallHandler, OpenCall, Waiter } from '../pending/open-calls.js';
import type { PeerCalls } from '../pending/peer-calls.js';
import type { Reads } from '../pending/reads.js';
import { NO_MEMBER } from '../raft/types.js';
import type { Principals } from './principals.js';

/** Values in the answer of a round that are not a TTL. */
const unknownLease = 0n;
const askAgain = -1n;

/**
 * The delay before a renewal is tried again because its lease is being revoked or its checkpoint cleared, and before
 * the next request to a member that has answered that it does not lead.
 */
const askAgainMs = 100;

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
  readonly startedMs: number;
}

interface KeepAliveCalls {
  renew(renewal: Renewal): void;
  ended(stream: KeepAliveStream): void;
}

/** A LeaseKeepAlive stream. It ends when its client has half-closed it and every renewal is answered. */
class KeepAliveStream implements CallHandler {
  readonly call: OpenCall;
  /** A renewal of this stream has to be tried again, but not before this time. */
  notBeforeMs = 0;
  /** Until when each lease counts as held, in real time: its client has renewed it on this stream. */
  readonly heldUntilMs = new Map<bigint, number>();
  readonly #calls: KeepAliveCalls;
  #unanswered = 0;
  #isHalfClosed = false;

  constructor(call: OpenCall, calls: KeepAliveCalls) {
    this.call = call;
    this.#calls = calls;
  }

  /** Whether the client can still send renewals. */
  get isHeld(): boolean {
    return !this.#isHalfClosed;
  }

  message(payload: Uint8Array, nowMs: number): void {
    const { ID: leaseId } = decode('etcdserverpb.LeaseKeepAliveRequest', payload);
    this.#unanswered += 1;
    this.#calls.renew({ stream: this, leaseId, startedMs: nowMs });
  }

  ended(): void {
    this.#calls.ended(this);
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    this.#finishIfDone();
  }

  answer(response: Uint8Array): void {
    this.#unanswered -= 1;
    this.call.message(response);
    this.#finishIfDone();
  }

  #finishIfDone(): void {
    if (this.#isHalfClosed && this.#unanswered === 0) this.call.finish();
  }
}

interface TimeQuestion {
  readonly call: OpenCall;
  readonly payload: Uint8Array;
  readonly startedMs: number;
  isAsked: boolean;
}

export class LeaseCalls {
  readonly #context: LeaseCallsContext;
  readonly #streams = new Set<KeepAliveStream>();
  #times: TimeQuestion[] = [];
  #queue: Renewal[] = [];
  #round: Renewal[] | undefined;
  #nowMs = 0;
  /** A member answered that it does not lead: no member is asked again before this time. */
  #notBeforeMs = 0;

  constructor(context: LeaseCallsContext) {
    this.#context = context;
  }

  /** Opens a LeaseKeepAlive stream. */
  open(call: OpenCall): void {
    const stream = new KeepAliveStream(call, {
      renew: renewal => this.#queue.push(renewal),
      ended: over => this.#streams.delete(over),
    });
    call.handler = stream;
    this.#streams.add(stream);
  }

  /** The leases that clients of this member keep alive. */
  held(nowMs: number): bigint[] {
    const held = new Set<bigint>();
    for (const { isHeld, heldUntilMs } of this.#streams) {
      for (const [leaseId, untilMs] of heldUntilMs) {
        if (untilMs <= nowMs) heldUntilMs.delete(leaseId);
        else if (isHeld) held.add(leaseId);
      }
    }
    // A first renewal may still wait for the leader.
    for (const renewal of [...this.#queue, ...(this.#round ?? [])]) {
      if (isWanted(renewal) && renewal.stream.isHeld) held.add(renewal.leaseId);
    }
    return [...held];
  }

  /** Serves a LeaseTimeToLiveRequest. Throws ProtoError. */
  timeToLive(call: OpenCall, payload: Uint8Array, nowMs: number): void {
    decode('etcdserverpb.LeaseTimeToLiveRequest', payload);
    this.#times.push({ call, payload: Buffer.from(payload), startedMs: nowMs, isAsked: false });
  }

  /** Serves another member, which takes this one for the leader. */
  peerCall(question: Waiter, method: number, payload: Uint8Array): void {
    const isKnown = method === Method.LeaseKeepAlive || method === Method.LeaseTimeToLive;
    if (!isKnown || !this.#context.open.raft.isLeader) {
      question.end(EtcdErrorCode.NotLeader);
      return;
    }
    const fail = (error: EtcdErrorCode): void => question.end(error);
    this.#answerAsLeader(method, Buffer.from(payload), answer => question.reply(answer), fail);
  }

  /** Sends the waiting requests if a leader is known. */
  offer(nowMs: number): void {
    this.#nowMs = nowMs;
    if (this.#queue.length === 0 && this.#times.length === 0) return;
    if (this.#context.open.raft.leader === NO_MEMBER || nowMs < this.#notBeforeMs) return;
    if (this.#round === undefined) this.#startRound();
    this.#times = this.#times.filter(({ call }) => !call.closed);
    for (const question of this.#times) if (!question.isAsked) this.#askTime(question);
  }

  /** Called each tick. Ends the calls that have waited for `timeoutMs`, with or without a leader. */
  tick(nowMs: number, timeoutMs: number): void {
    const error = this.#context.open.raft.leader === NO_MEMBER ? EtcdErrorCode.NoLeader : EtcdErrorCode.Timeout;
    const isLate = ({ startedMs }: { readonly startedMs: number }): boolean => nowMs - startedMs >= timeoutMs;
    for (const { call } of this.#times.filter(isLate)) call.end(error);
    for (const { stream } of [...this.#queue, ...(this.#round ?? [])].filter(isLate)) stream.call.end(error);
    this.#times = this.#times.filter(({ call }) => !call.closed);
    this.#queue = this.#queue.filter(isWanted);
  }

  #startRound(): void {
    const { calls, open, reads } = this.#context;
    const { isLeader, leader } = open.raft;
    const queue = this.#queue.filter(isWanted);
    const isDue = ({ stream }: Renewal): boolean => stream.notBeforeMs <= this.#nowMs;
    // The leader does not know the principals of this member's clients, so their permission is checked here.
    const round = queue.filter(isDue).filter(renewal => isLeader || this.#mayRenew(renewal));
    this.#queue = queue.filter(renewal => !isDue(renewal));
    if (round.length === 0) return;
    this.#round = round;
    const lost = (): void => this.#roundLost();
    if (isLeader) {
      if (this.#mayRenewAtOnce(round)) this.#renewOwn();
      else reads.add({ closed: false, confirmed: () => this.#renewOwn(), failed: lost });
      return;
    }
    const ids = new DataView(new ArrayBuffer(round.length * 8));
    round.forEach(({ leaseId }, at) => {
      ids.setBigInt64(at * 8, leaseId, true);
    });
    const answered = (payload: Uint8Array): void => {
      const ttls = viewOf(payload);
      if (payload.length !== round.length * 8) lost();
      else this.#roundAnswered((_renewal, at) => ttls.getBigInt64(at * 8, true));
    };
    const caller = { onResponse: answered, onError: () => this.#refused(lost), onLost: lost };
    calls.call(leader, Method.LeaseKeepAlive, new Uint8Array(ids.buffer), caller, this.#nowMs);
  }

  #mayRenewAtOnce(round: readonly Renewal[]): boolean {
    const { open, reads } = this.#context;
    const { lessor } = open.state.applier;
    const isRecent = this.#nowMs - reads.leaderConfirmedMs < open.boot.settings.electionTimeoutMs / 2;
    return isRecent && lessor.isPrimary && round.every(({ leaseId }) => lessor.has(leaseId));
  }

  /** The member answered that it does not lead. Its requests are lost, and no more are sent for a moment. */
  #refused(lost: () => void): void {
    this.#notBeforeMs = this.#nowMs + askAgainMs;
    lost();
  }

  #askTime(question: TimeQuestion): void {
    const { calls, open } = this.#context;
    question.isAsked = true;
    const answered = (answer: Uint8Array): void => this.#timeAnswered(question.call, answer);
    const lost = (): void => {
      question.isAsked = false;
    };
    if (open.raft.isLeader) {
      this.#answerAsLeader(Method.LeaseTimeToLive, question.payload, answered, lost);
      return;
    }
    const caller = { onResponse: answered, onError: () => this.#refused(lost), onLost: lost };
    calls.call(open.raft.leader, Method.LeaseTimeToLive, question.payload, caller, this.#nowMs);
  }

  /** Answers after it is confirmed that this member led when the request had already arrived. */
  #answerAsLeader(
    method: number,
    payload: Uint8Array,
    answered: (answer: Uint8Array) => void,
    failed: (error: EtcdErrorCode) => void,
  ): void {
    const confirmed = (): void => {
      if (!this.#context.open.state.applier.lessor.isPrimary) failed(EtcdErrorCode.NotLeader);
      else answered(method === Method.LeaseKeepAlive ? this.#renewAll(viewOf(payload)) : this.#timeToLiveBody(payload));
    };
    this.#context.reads.add({ closed: false, confirmed, failed });
  }

  /** Renews the leases of this member's own clients: this member led after their requests had arrived. */
  #renewOwn(): void {
    if (!this.#context.open.state.applier.lessor.isPrimary) {
      this.#roundLost();
      return;
    }
    this.#round = (this.#round ?? []).filter(renewal => this.#mayRenew(renewal));
    this.#roundAnswered(({ leaseId }) => this.#renew(leaseId));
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
    if (renewed === 'unknown') return unknownLease;
    if (renewed === 'expired') return askAgain;
    this.#context.open.cells.add(Scalar.leasesRenewed);
    if (!renewed.clearsCheckpoint) return BigInt(renewed.ttlSeconds);
    this.#context.clearCheckpoint(leaseId);
    return askAgain;
  }

  /** Checks the client's permission with auth on. Without it, the stream ends with the error. */
  #mayRenew({ stream, leaseId }: Renewal): boolean {
    const { principals } = this.#context;
    if (!principals.enabled || stream.call.closed) return !stream.call.closed;
    const error = principals.refuse(stream.call.principal, (_auth, rights, identity) =>
      identity.authRevision === 0 ? EtcdErrorCode.UserEmpty : rights.checkLease(identity, leaseId),
    );
    if (error !== undefined) stream.call.end(error);
    return error === undefined;
  }

  #roundAnswered(answer: (renewal: Renewal, position: number) => bigint): void {
    const round = this.#round ?? [];
    this.#round = undefined;
    const again: Renewal[] = [];
    round.forEach((renewal, at) => {
      const { stream, leaseId } = renewal;
      const ttlSeconds = answer(renewal, at);
      if (stream.call.closed) return;
      if (ttlSeconds === askAgain) stream.notBeforeMs = this.#nowMs + askAgainMs;
      if (stream.notBeforeMs > this.#nowMs) {
        again.push(renewal);
        return;
      }
      if (ttlSeconds === unknownLease) stream.heldUntilMs.delete(leaseId);
      else stream.heldUntilMs.set(leaseId, this.#nowMs + Number(ttlSeconds) * 1_000);
      stream.answer(this.#keepAliveResponse(leaseId, ttlSeconds));
    });
    this.#queue = [...again, ...this.#queue];
  }

  #roundLost(): void {
    this.#queue = [...(this.#round ?? []), ...this.#queue];
    this.#round = undefined;
  }

  #timeAnswered(call: OpenCall, body: Uint8Array): void {
    const error = this.#refuseKeys(call, body);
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
   * Checks whether the client may see the keys in the answer. It checks those keys, and not the lease's keys in this
   * member's state.
   */
  #refuseKeys({ principal }: OpenCall, body: Uint8Array): EtcdErrorCode | undefined {
    if (!this.#context.principals.enabled) return undefined;
    const { keys } = decode('etcdserverpb.LeaseTimeToLiveResponse', body);
    return this.#context.principals.refuse(principal, (_auth, rights, identity) =>
      rights.checkReadKeys(identity, keys),
    );
  }

  /** Encodes a LeaseTimeToLiveResponse without its header. */
  #timeToLiveBody(payload: Uint8Array): Uint8Array {
    const { ID: leaseId, keys } = decode('etcdserverpb.LeaseTimeToLiveRequest', payload);
    const { lessor, mvcc } = this.#context.open.state.applier;
    const lease = lessor.timeToLive(leaseId);
    const writer = bodies.reset();
    writer.bigint64Field(2, leaseId);
    writer.int64Field(3, lease?.remainingSeconds ?? -1);
    writer.int64Field(4, lease?.grantedSeconds ?? 0);
    if (keys) for (const slot of lease?.slots ?? []) writer.bytesField(5, mvcc.index.table.key(slot));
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

function isWanted({ stream }: Renewal): boolean {
  return !stream.call.closed;
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
}

const responses = new ProtoWriter();
const bodies = new ProtoWriter();
