/**
 * The host's end of the rings to one member: sends requests and receives responses.
 *
 *     open(method, bytes, waiter) --ring--> member --ring--> waiter.reply(bytes) | waiter.end(code, detail)
 *     openStream, send*, halfClose? --ring--> member --ring--> waiter.received* ... waiter.ended(code, detail)
 *
 * All requests from the host to a member use its port: endpoints, the in-process client, health checks, snapshots.
 *
 * All requests of a tick are published together, with one ring of the doorbell. The port knows nothing about sockets: a
 * gRPC call, the in-process client and a health check are all waiters.
 *
 * A member may send `STREAM_CREDIT_BYTES` ahead of a stream's client. The waiter returns credit as the client reads.
 * Without credit the member sends no watch events, so a slow client costs no more memory than that.
 *
 * Invariants: a waiter gets `reply` or `end` exactly once (B2) and nothing after it. No request is dropped: if the ring
 * is full, requests wait in memory, and new ones are rejected once more than `BACKLOG_BYTES_MAX` are waiting.
 */
import { cloneBytes, EMPTY_BYTES } from '../../base/bytes.js';
import type { Clock } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { sharedClockMs } from '../../transport/clock.js';
import type { Doorbell } from '../../transport/doorbell.js';
import {
  ControlNotice,
  EnvelopeKind,
  FLAG_END,
  FLAG_INTERNAL,
  FLAG_PRINCIPAL,
  FLAG_REQUIRE_LEADER,
  openAux,
} from '../../transport/envelope.js';
import { readFanOut } from '../../transport/fan-out.js';
import { BODY_BYTES_MAX, type LinkBuffers } from '../../transport/layout.js';
import { MetricCells, Scalar } from '../../transport/metric-cells.js';
import { Receiver } from '../../transport/receiver.js';
import { Sender } from '../../transport/sender.js';
import { decodeSlowApply, type SlowApply } from '../../transport/slow-apply.js';
import type { EtcdErrorCode } from '../../wire/errors.js';
import { EtcdErrorCode as ErrorCode, isEtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import type { UndeliveredRevisions } from '../../wire/watch.js';
import type { Call, Peer } from '../grpc/call.js';
import { PendingTable } from './pending.js';
import { ServingStatus } from './serving-status.js';
import { WaitingRenewals } from './waiting-renewals.js';

/** Receives the response to one request. */
export interface Waiter {
  /** The source of the request (transport/envelope.ts), for round-robin scheduling of reads; 0 if absent. */
  readonly source?: number;
  /** Receives the response, with status OK. `message` is a view and only valid during the call. */
  reply(message: Uint8Array): void;
  /** Receives a large response instead of `reply`, as parts that it may keep. If absent, the parts are concatenated. */
  replyInParts?(parts: readonly Uint8Array[]): void;
  end(code: EtcdErrorCode, detail: string): void;
  /** Called before the response if the member has found the request slow. */
  onSlowApply?(notice: SlowApply): void;
}

/** Receives the messages of a stream. */
export interface StreamWaiter {
  /**
   * Receives a message. If `isOwned`, it is immutable and may be retained. Otherwise it is a view and only valid during
   * the call. `head` is the beginning of the message, and always such a view.
   */
  received(message: Uint8Array, isOwned: boolean, head: Uint8Array | undefined): void;
  /** The client at the other end; undefined for the host itself. */
  readonly peer?: Peer;
  /** The name that the client has sent. */
  readonly clientName?: string | undefined;
  /** Whether the stream is the keep-alive stream of a client other than kvorum's. */
  readonly isThirdPartyKeepAlive?: boolean;
  /** Returns whether a rule keeps the client's next message from the member. */
  readonly isStalled?: (() => boolean) | undefined;
  /** Calls {@link Call.listUndelivered}. */
  readonly listUndelivered?: Call['listUndelivered'];
  /** The stream has ended. Code 0 means status OK. */
  ended(code: EtcdErrorCode | 0, detail: string): void;
}

/** The events that a member sends to the host, other than responses. */
export interface PortEvents {
  readonly checkDirectory?: (() => void) | undefined;
  /** The member knows a leader and has published its attributes. */
  ready(): void;
  /** The member has written a log line (JSON). */
  log(payload: Uint8Array): void;
  /**
   * The member has sent its member table (a MemberListResponse) as of an applied index. The bytes are only valid during
   * the call.
   */
  members(appliedIndex: number, list: Uint8Array, removedIds: readonly bigint[]): void;
}

/** Maximum number of bytes that wait for space in a member's ring. Beyond it, new requests are rejected. */
const BACKLOG_BYTES_MAX = 64 * 1024 * 1024;

/** The payload of a credit record, reused for every one. */
const creditPayload = new Uint8Array(4);

/** After this many records or bytes, a drain yields to the other work of the main thread. */
const RECORDS_PER_DRAIN = 4096;
const BYTES_PER_DRAIN = 1024 * 1024;

export class MemberPort {
  /** The member's data directory. */
  readonly directory: string;
  /** Throws if `directory` is no longer the member's. */
  readonly checkDirectory: () => void;
  /** --max-request-bytes of the member. */
  readonly maxRequestBytes: number;
  /** The clock for all timeouts of requests to this member. */
  readonly clock: Clock;
  readonly serving = new ServingStatus();
  readonly renewals: WaitingRenewals;
  /** Called with a kvorumpb.RenewalQuery of the member. The bytes are only valid during the call. */
  onRenewalQuery: ((query: Uint8Array) => void) | undefined;
  /** Called when the member has rejected a message of the remote peer at `position`. */
  onPeerRejected: ((position: number, reason: string) => void) | undefined;
  /** Called for a slow request without a waiter. The bytes are only valid during the call. */
  onSlowApply: ((notice: SlowApply) => void) | undefined;
  readonly #pending = new PendingTable<Waiter | StreamWaiter>();
  /** The parts of large responses that have arrived, by request id. */
  readonly #parts = new Map<number, Uint8Array[]>();
  readonly #events: PortEvents;
  #sender: Sender | undefined;
  #receiver: Receiver | undefined;
  #leaving = false;
  #restores = 0;
  #interruptedMs = Number.NEGATIVE_INFINITY;
  #flushScheduled = false;
  #metrics = new MetricCells();
  /** Arrival time of the oldest request that the next flush publishes. */
  #oldestMs = 0;
  #drainedMs = 0;

  constructor(events: PortEvents, directory: string, maxRequestBytes: number, clock = realClock) {
    this.clock = clock;
    this.renewals = new WaitingRenewals(clock);
    this.#events = events;
    this.directory = directory;
    this.checkDirectory = events.checkDirectory ?? (() => {});
    this.maxRequestBytes = maxRequestBytes;
  }

  /** Whether the member was a learner in its last turn. */
  get isLearner(): boolean {
    return this.#metrics.get(Scalar.isLearner) > 0;
  }

  /** Whether the member knew a leader in its last turn. */
  get hasLeader(): boolean {
    return this.#metrics.get(Scalar.hasLeader) > 0;
  }

  /** The time on the shared clock at which the current batch of requests began. It saves a clock read for each. */
  get sendingMs(): number {
    return this.#oldestMs;
  }

  /** The time on the shared clock at which the port began to handle the current batch of responses. */
  get receivingMs(): number {
    return this.#drainedMs;
  }

  /** Number of bytes that wait for space in the ring to the member. */
  get backlogBytes(): number {
    return this.#sender?.backlogBytes ?? 0;
  }

  /** The bytes that went through the rings since the member's last start. */
  get ringBytes(): { readonly toMember: number; readonly fromMember: number } {
    return { toMember: this.#sender?.publishedBytes ?? 0, fromMember: this.#receiver?.consumedBytes ?? 0 };
  }

  /** Returns the client of a stream; nothing if it is the host itself, or if the stream has ended. */
  clientOf(streamId: number): Pick<StreamWaiter, 'peer' | 'clientName'> {
    const waiter = this.#pending.get(streamId);
    return waiter !== undefined && 'received' in waiter ? waiter : {};
  }

  /** Returns the ids of the streams whose clients are cut off by their proxy. */
  cutStreams(): number[] {
    return this.#listStreams(({ peer }) => peer?.proxy?.isCut === true);
  }

  /** Returns the ids of the streams whose next message a rule would hold or fail. */
  stalledStreams(): number[] {
    return this.#listStreams(waiter => waiter.isStalled?.() === true);
  }

  /** Returns the ids of the keep-alive streams of clients other than kvorum's. */
  thirdPartyStreams(): number[] {
    return this.#listStreams(waiter => waiter.isThirdPartyKeepAlive === true);
  }

  /** Returns the watch streams of applications by id, each with the responses that have not reached its client. */
  watchStreams(): Map<number, UndeliveredRevisions> {
    const streams = new Map<number, UndeliveredRevisions>();
    this.#pending.visit((waiter, streamId) => {
      const undelivered = 'received' in waiter ? waiter.listUndelivered?.() : undefined;
      if (undelivered !== undefined) streams.set(streamId, undelivered);
    });
    return streams;
  }

  #listStreams(isListed: (waiter: StreamWaiter) => boolean): number[] {
    const ids: number[] = [];
    this.#pending.visit((waiter, streamId) => {
      if ('received' in waiter && isListed(waiter)) ids.push(streamId);
    });
    return ids;
  }

  /** Whether the member is being stopped. Its tokens become invalid when it stops. */
  get leaving(): boolean {
    return this.#leaving;
  }

  /** Number of checkpoint restores before the member sent the response that is being handled. */
  get restores(): number {
    return this.#restores;
  }

  /** The time at which the host last interrupted the member's streams. */
  get interruptedMs(): number {
    return this.#interruptedMs;
  }

  /** Connects the port to the rings of a new member thread. */
  attach(
    toMember: LinkBuffers,
    fromMember: LinkBuffers,
    incarnation: number,
    memberDoorbell: Doorbell,
    metrics: MetricCells,
  ): void {
    this.#leaving = false;
    this.#restores = 0;
    this.serving.set(true);
    this.#metrics = metrics;
    this.#sender = new Sender({ link: toMember, incarnation, doorbell: memberDoorbell });
    const borrows = (kind: number): boolean => kind === EnvelopeKind.Reply;
    this.#receiver = new Receiver({ link: fromMember, incarnation, doorbell: memberDoorbell, borrows });
  }

  /** Disconnects the port after the member's thread has exited. In-flight requests fail. */
  detach(): void {
    // Handle the remaining records first: the responses are valid, and the last log lines explain why the member died.
    while (this.drain());
    this.#sender = undefined;
    this.#receiver = undefined;
    this.#parts.clear();
    this.renewals.closeAll();
    this.serving.set(false);
    this.#interruptedMs = this.clock.nowMs();
    this.#pending.drain(waiter => endWaiter(waiter, ErrorCode.Stopped, ''));
  }

  /**
   * Sends a copy of a request. Returns the request id for `cancel`, or -1 if the waiter was ended immediately.
   * `principal` is the client, encoded by transport/principal.ts. An `isInternal` request comes from the server itself
   * and needs no permission.
   */
  open(
    method: Method,
    request: Uint8Array,
    requireLeader: boolean,
    waiter: Waiter,
    principal?: Uint8Array,
    isInternal = false,
  ): number {
    if (request.length > BODY_BYTES_MAX) {
      waiter.end(ErrorCode.RequestTooLarge, '');
      return -1;
    }
    const requestId = this.#addWaiter(waiter);
    if (requestId === -1) return -1;
    const flags = FLAG_END | openFlags(requireLeader, principal, isInternal);
    this.#send(EnvelopeKind.Open, openAux(method, waiter.source ?? 0), requestId, request, flags, principal);
    return requestId;
  }

  /** Opens a stream, like `open`. Returns its id for the methods below, or -1 if the waiter was ended at once. */
  openStream(
    method: Method,
    requireLeader: boolean,
    waiter: StreamWaiter,
    principal?: Uint8Array,
    isInternal = false,
  ): number {
    const streamId = this.#addWaiter(waiter);
    if (streamId === -1) return -1;
    if (method === Method.LeaseKeepAlive) this.renewals.open(streamId, waiter.peer);
    this.#send(
      EnvelopeKind.Open,
      method,
      streamId,
      EMPTY_BYTES,
      openFlags(requireLeader, principal, isInternal),
      principal,
    );
    return streamId;
  }

  /** Sends one more message of a stream, which is copied. If a client fills the whole backlog, its stream ends. */
  send(streamId: number, message: Uint8Array): void {
    const waiter = this.#pending.get(streamId);
    if (waiter === undefined || this.#sender === undefined) return;
    const isTooLarge = message.length > BODY_BYTES_MAX;
    if (isTooLarge || this.#sender.backlogBytes > BACKLOG_BYTES_MAX) {
      this.cancel(streamId);
      endWaiter(waiter, isTooLarge ? ErrorCode.RequestTooLarge : ErrorCode.RequestTooManyRequests, '');
      return;
    }
    this.#send(EnvelopeKind.Message, 0, streamId, message);
    if (this.renewals.onRequest(streamId, message)) this.flush();
  }

  /** Notifies the member that the client has sent its last message. */
  halfClose(streamId: number): void {
    if (this.#pending.get(streamId) !== undefined) this.#send(EnvelopeKind.HalfClose, 0, streamId, EMPTY_BYTES);
  }

  /** Returns credit after the client has read `bytes` more of the stream's messages. */
  credit(streamId: number, bytes: number): void {
    if (this.#pending.get(streamId) === undefined) return;
    new DataView(creditPayload.buffer).setUint32(0, bytes, true);
    this.#send(EnvelopeKind.Credit, 0, streamId, creditPayload);
  }

  /** Cancels a request: removes the waiter and notifies the member, which stops the work. */
  cancel(requestId: number): void {
    if (this.#take(requestId) !== undefined) this.#send(EnvelopeKind.Cancel, 0, requestId, EMPTY_BYTES);
  }

  /** Ends all streams before the member is stopped, because they would otherwise stay open. */
  endStreams(): void {
    this.#leaving = true;
    this.#endStreams(() => true);
  }

  /** Ends the streams that their clients can reopen elsewhere. Called when the member is paused or partitioned. */
  failOverStreams(): void {
    this.#endStreams(({ peer }) => peer?.local?.failsOver === true);
  }

  #endStreams(isAffected: (waiter: StreamWaiter) => boolean): void {
    this.#pending.visit((waiter, streamId) => {
      if (!('received' in waiter) || !isAffected(waiter)) return;
      this.#interruptedMs = this.clock.nowMs();
      this.cancel(streamId);
      waiter.ended(ErrorCode.Stopped, '');
    });
  }

  /**
   * Notifies the member that the peer at `position` is disconnected, as a closed socket does in etcd. Raft is not told,
   * so a follower keeps forwarding to a dead leader until its election timeout.
   */
  peerGone(position: number): void {
    this.#sender?.send(EnvelopeKind.Control, ControlNotice.PeerGone, position, EMPTY_BYTES);
    this.#sender?.flush();
  }

  /** Responds to a kvorumpb.RenewalQuery, at once, because the application may block this thread again. */
  reportRenewals(response: Uint8Array): void {
    this.#sender?.send(EnvelopeKind.Control, ControlNotice.Renewals, 0, response);
    this.#sender?.flush();
  }

  /**
   * Pauses or resumes the reads of a source. A member that has just started has no paused sources. That is correct,
   * because the connections to its previous thread were closed.
   */
  pause(source: number, isPaused: boolean): void {
    this.#send(EnvelopeKind.Control, isPaused ? ControlNotice.Pause : ControlNotice.Resume, source, EMPTY_BYTES);
  }

  /** Handles the records from the member. Returns true if there may be more. */
  drain(): boolean {
    const receiver = this.#receiver;
    if (receiver === undefined || receiver.isIdle) return false;
    this.#drainedMs = sharedClockMs();
    receiver.drain(this.#handle, RECORDS_PER_DRAIN, 0, BYTES_PER_DRAIN);
    return receiver.more;
  }

  /** Moves waiting requests into the ring if it has free space. */
  flush(): void {
    this.#sender?.flush();
  }

  readonly #handle = (kind: number, aux: number, requestId: number, payload: Uint8Array): void => {
    switch (kind) {
      case EnvelopeKind.Reply: {
        const parts = this.#parts.get(requestId);
        const waiter = this.#take(requestId);
        if (waiter === undefined || !('reply' in waiter)) return;
        if (parts === undefined) waiter.reply(payload);
        else if (waiter.replyInParts === undefined) waiter.reply(Buffer.concat([...parts, payload]));
        else waiter.replyInParts([...parts, cloneBytes(payload)]);
        return;
      }
      case EnvelopeKind.Part:
        if (this.#pending.get(requestId) === undefined) return;
        if (aux === 1) this.#parts.set(requestId, []);
        this.#parts.get(requestId)?.push(cloneBytes(payload));
        return;
      case EnvelopeKind.Message:
        this.renewals.onResponse(requestId, payload);
        this.#deliverMessage(requestId, payload, !(payload.buffer instanceof SharedArrayBuffer), undefined);
        return;
      case EnvelopeKind.FanOut:
        readFanOut(payload, (streamId, head, body) => this.#deliverMessage(streamId, body, true, head));
        return;
      case EnvelopeKind.End: {
        const waiter = this.#take(requestId);
        const code = isEtcdErrorCode(aux) ? aux : 0;
        if (waiter !== undefined) endWaiter(waiter, code, Buffer.from(payload).toString('utf8'));
        return;
      }
      case EnvelopeKind.Ready:
        this.#events.ready();
        return;
      case EnvelopeKind.Control:
        if (aux === ControlNotice.Log) this.#events.log(payload);
        else if (aux === ControlNotice.Serving) this.serving.set(requestId === 1);
        else if (aux === ControlNotice.Restores) this.#restores = requestId;
        else if (aux === ControlNotice.PeerRejected) this.onPeerRejected?.(requestId, Buffer.from(payload).toString());
        else if (aux === ControlNotice.SlowApply) this.#reportSlowApply(decodeSlowApply(payload));
        else if (aux === ControlNotice.Renewals) this.onRenewalQuery?.(payload);
        else if (aux === ControlNotice.Members) {
          const appliedIndex = new DataView(payload.buffer, payload.byteOffset, 8).getFloat64(0, true);
          const listAt = 8 + 8 * requestId;
          const removedIds = [...new BigUint64Array(new Uint8Array(payload.subarray(8, listAt)).buffer)];
          this.#events.members(appliedIndex, payload.subarray(listAt), removedIds);
        }
    }
  };

  #reportSlowApply(notice: SlowApply): void {
    const waiter = notice.callId === undefined ? undefined : this.#pending.get(notice.callId);
    if (waiter === undefined) this.onSlowApply?.(notice);
    else if ('reply' in waiter) waiter.onSlowApply?.(notice);
  }

  #deliverMessage(streamId: number, message: Uint8Array, isOwned: boolean, head: Uint8Array | undefined): void {
    const waiter = this.#pending.get(streamId);
    if (waiter !== undefined && 'received' in waiter) waiter.received(message, isOwned, head);
  }

  /** Removes and returns the waiter of a call that has finished. */
  #take(requestId: number): Waiter | StreamWaiter | undefined {
    if (this.#parts.size > 0) this.#parts.delete(requestId);
    this.renewals.close(requestId);
    return this.#pending.take(requestId);
  }

  /** Adds a waiter. Returns -1 if it was ended at once. */
  #addWaiter(waiter: Waiter | StreamWaiter): number {
    if (this.#sender === undefined) {
      endWaiter(waiter, ErrorCode.Stopped, '');
      return -1;
    }
    const id = this.#sender.backlogBytes > BACKLOG_BYTES_MAX ? -1 : this.#pending.add(waiter);
    if (id === -1) endWaiter(waiter, ErrorCode.RequestTooManyRequests, '');
    return id;
  }

  #send(kind: number, aux: number, id: number, payload: Uint8Array, flags = 0, prefix = EMPTY_BYTES): void {
    if (this.#sender === undefined) return;
    this.#sender.send(kind, aux, id, payload, prefix, flags);
    this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    if (this.#flushScheduled) return;
    this.#flushScheduled = true;
    this.#oldestMs = sharedClockMs();
    this.clock.setImmediate(this.#flushNow);
  }

  readonly #flushNow = (): void => {
    this.#flushScheduled = false;
    this.#metrics.set(Scalar.hostPublishedMs, this.#oldestMs);
    this.#sender?.flush();
  };
}

function openFlags(requireLeader: boolean, principal: Uint8Array | undefined, isInternal: boolean): number {
  return (
    (requireLeader ? FLAG_REQUIRE_LEADER : 0) |
    (principal === undefined ? 0 : FLAG_PRINCIPAL) |
    (isInternal ? FLAG_INTERNAL : 0)
  );
}

/**
 * Ends a waiter. A unary request cannot end without an error: code 0 is then a bug in the member, and the client gets a
 * generic error.
 */
function endWaiter(waiter: Waiter | StreamWaiter, code: EtcdErrorCode | 0, detail: string): void {
  if ('received' in waiter) waiter.ended(code, detail);
  else waiter.end(code === 0 ? ErrorCode.Stopped : code, detail);
}
