/**
 * The member's end of its rings to the host: calls come in, responses and notices go out. Every call gets its outcome.
 */
import { EMPTY_BYTES, utf8Encode } from '../base/bytes.js';
import { ProtoWriter } from '../base/proto.js';
import type { MemberBoot } from '../transport/control.js';
import { Doorbell } from '../transport/doorbell.js';
import { ControlNotice, EnvelopeKind } from '../transport/envelope.js';
import { FanOutTargets } from '../transport/fan-out.js';
import { BODY_BYTES_MAX, MESSAGE_BYTES_MAX } from '../transport/layout.js';
import { type MessageHandler, Receiver } from '../transport/receiver.js';
import { Sender } from '../transport/sender.js';
import { encodeSlowApply, type SlowApply } from '../transport/slow-apply.js';
import { EtcdErrorCode, formatSizeExcess } from '../wire/errors.js';
import { BYTES_PER_TURN, RECORDS_PER_TURN } from './turn-limits.js';

type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** Keeps one record of a fan-out far smaller than the ring. */
const TARGETS_PER_RECORD = 4_096;

/** While this much waits for the host, only responses up to SMALL_RESPONSE_BYTES_MAX are sent. */
const BACKLOG_BYTES_MAX = 4 * MESSAGE_BYTES_MAX;
const SMALL_RESPONSE_BYTES_MAX = 64 * 1024;

const fieldWriter = new ProtoWriter(64);

/** Encodes WatchResponse.watch_id. As always in proto3, 0 is left out. */
function watchIdField(watchId: bigint): Uint8Array {
  const isCacheable = watchId >= 0n && watchId < CACHED_FIELDS_MAX;
  const field = isCacheable ? cachedFields[Number(watchId)] : undefined;
  if (field !== undefined) return field;
  fieldWriter.reset().bigint64Field(2, watchId);
  const encoded = fieldWriter.finish();
  if (isCacheable) cachedFields[Number(watchId)] = encoded;
  return encoded;
}

/** Every watcher needs this field for every event. Ids that servers choose are small, so their fields are cached. */
const CACHED_FIELDS_MAX = 4_096n;
const cachedFields: Uint8Array[] = [];

export class HostLink {
  readonly #targets = new FanOutTargets();
  readonly #sender: Sender;
  #restores = 0;
  readonly #receiver: Receiver;

  constructor(boot: MemberBoot) {
    const doorbell = new Doorbell(boot.hostDoorbell);
    this.#sender = new Sender({ link: boot.toHost, incarnation: boot.incarnation, doorbell });
    this.#receiver = new Receiver({
      link: boot.fromHost,
      incarnation: boot.incarnation,
      doorbell,
      borrows: () => true,
    });
  }

  /** Whether the ring from the host is empty. */
  get isIdle(): boolean {
    return this.#receiver.isIdle;
  }

  /** Consumes as many records as one turn allows (turn-limits.ts). Returns true if there may be more. */
  drain(handler: MessageHandler): boolean {
    this.#receiver.drain(handler, RECORDS_PER_TURN, 0, BYTES_PER_TURN);
    return this.#receiver.more;
  }

  /**
   * Completes a unary call with a response message and status OK. The bytes are copied. The call fails instead if the
   * response does not fit into a message, or into the memory for responses that the host has not consumed.
   */
  reply(requestId: number, message: Uint8Array): void {
    const bytesMax = this.backlogBytes < BACKLOG_BYTES_MAX ? BODY_BYTES_MAX : SMALL_RESPONSE_BYTES_MAX;
    if (message.length <= bytesMax) this.#sender.send(EnvelopeKind.Reply, 0, requestId, message);
    else this.end(requestId, EtcdErrorCode.ResponseTooLarge, formatSizeExcess(message.length, bytesMax));
  }

  /**
   * Sends a chunk of a unary call's response; `reply` sends the last one. If `isFirst` is true, the host discards any
   * earlier chunks. The bytes are copied.
   */
  part(requestId: number, chunk: Uint8Array, isFirst: boolean): void {
    this.#sender.send(EnvelopeKind.Part, isFirst ? 1 : 0, requestId, chunk);
  }

  /** Sends one message of a stream. The bytes are copied. */
  message(streamId: number, message: Uint8Array): void {
    this.#sender.send(EnvelopeKind.Message, 0, streamId, message);
  }

  /** Sends one WatchResponse, which lacks its watch_id, to many watchers. Everything is copied. */
  fanOut(streamIds: readonly number[], watchIds: readonly bigint[], body: Uint8Array): void {
    for (let from = 0; from < streamIds.length; from += TARGETS_PER_RECORD) {
      const to = Math.min(from + TARGETS_PER_RECORD, streamIds.length);
      this.#targets.reset();
      for (let at = from; at < to; at += 1) {
        this.#targets.add(streamIds[at] as number, watchIdField(watchIds[at] as bigint));
      }
      this.#sender.send(EnvelopeKind.FanOut, 0, 0, body, this.#targets.finish());
    }
  }

  /** Ends a stream with status OK. */
  endStream(streamId: number): void {
    this.#sender.send(EnvelopeKind.End, 0, streamId, EMPTY_BYTES);
  }

  /** Ends a call with an error (wire/errors.ts). */
  end(requestId: number, code: EtcdErrorCode, detail = ''): void {
    this.#sender.send(EnvelopeKind.End, code, requestId, detail === '' ? EMPTY_BYTES : Buffer.from(detail, 'utf8'));
  }

  /** Notifies the host that the member is ready: it knows a leader, and the cluster knows its attributes. */
  ready(): void {
    this.#sender.send(EnvelopeKind.Ready, 0, 0, EMPTY_BYTES);
  }

  /** Sets the gRPC health status that the host reports for this member. */
  serving(isServing: boolean): void {
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Serving, isServing ? 1 : 0, EMPTY_BYTES);
  }

  /** Asks the host to close the connection to the remote peer at `position`. */
  peerRejected(position: number, reason: string): void {
    this.#sender.send(EnvelopeKind.Control, ControlNotice.PeerRejected, position, Buffer.from(reason));
  }

  /** Reports how often the state was restored to a checkpoint, if that has changed. */
  restores(count: number): void {
    if (count === this.#restores) return;
    this.#restores = count;
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Restores, count, EMPTY_BYTES);
  }

  /** Sends the member table as of an applied index; `list` is a MemberListResponse. */
  members(appliedIndex: number, list: Uint8Array, removedIds: readonly bigint[]): void {
    const prefix = BigUint64Array.of(0n, ...removedIds).buffer;
    new DataView(prefix).setFloat64(0, appliedIndex, true);
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Members, removedIds.length, list, new Uint8Array(prefix));
  }

  /** Reports a slow request for the host's log. Must precede its response. */
  slowApply(notice: SlowApply): void {
    this.#sender.send(EnvelopeKind.Control, ControlNotice.SlowApply, 0, encodeSlowApply(notice));
  }

  /** Writes a log line. Ids are given as hexadecimal strings, as in etcd. */
  log(level: LogLevel, msg: string, fields: Record<string, string | number | boolean> = {}): void {
    const record = utf8Encode(JSON.stringify({ level, msg, ...fields }));
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Log, 0, record);
  }

  /** Number of bytes that are queued because the ring is full. */
  get backlogBytes(): number {
    return this.#sender.backlogBytes;
  }

  /** Number of bytes that the host has not consumed, in the ring or queued for it. */
  get unconsumedBytes(): number {
    return this.#sender.unconsumedBytes;
  }

  /** Sends a kvorumpb.RenewalQuery. It is lost if the ring is full. */
  queryRenewals(query: Uint8Array): void {
    this.#sender.trySend(EnvelopeKind.Control, ControlNotice.Renewals, 0, query);
  }

  /** Makes the host wake this thread when it next consumes records. */
  ringWhenConsumed(): void {
    this.#sender.ringWhenConsumed();
  }

  flush(): void {
    this.#sender.flush();
  }
}
