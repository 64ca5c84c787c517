/**
 * The member's end of its rings to the host: calls come in, answers and notices go out. No answer is ever dropped.
 */
import { EMPTY_BYTES } from '../base/bytes.js';
import type { MemberBoot } from '../transport/control.js';
import { Doorbell } from '../transport/doorbell.js';
import { ControlNotice, EnvelopeKind } from '../transport/envelope.js';
import { FanOutTargets } from '../transport/fan-out.js';
import { type MessageHandler, Receiver } from '../transport/receiver.js';
import { Sender } from '../transport/sender.js';
import type { EtcdErrorCode } from '../wire/errors.js';
import { ProtoWriter } from '../wire/proto.js';
import { bytesPerTurn, recordsPerTurn } from './turn-limits.js';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

/** Keeps one record of a fan-out far smaller than the ring. */
const targetsPerRecord = 4_096;

const fieldWriter = new ProtoWriter(64);

/** Encodes WatchResponse.watch_id. As always in proto3, 0 is left out. */
function watchIdField(watchId: bigint): Uint8Array {
  const known = watchId >= 0n && watchId < knownFieldsMax;
  const field = known ? knownFields[Number(watchId)] : undefined;
  if (field !== undefined) return field;
  fieldWriter.reset().bigint64Field(2, watchId);
  const encoded = fieldWriter.finish();
  if (known) knownFields[Number(watchId)] = encoded;
  return encoded;
}

/** Every watcher needs this field for every event. Ids that servers choose are small, so their fields are cached. */
const knownFieldsMax = 4_096n;
const knownFields: Uint8Array[] = [];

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

  /** Whether the host has sent nothing that is not taken yet. */
  get isIdle(): boolean {
    return this.#receiver.isIdle;
  }

  /** Takes as many records as one turn may (turn-limits.ts). Returns true if there may be more. */
  drain(handler: MessageHandler): boolean {
    this.#receiver.drain(handler, recordsPerTurn, 0, bytesPerTurn);
    return this.#receiver.more;
  }

  /** Answers a unary call with a response message and status OK. The bytes are copied. */
  reply(requestId: number, message: Uint8Array): void {
    this.#sender.send(EnvelopeKind.Reply, 0, requestId, message);
  }

  /**
   * Sends a part of a unary call's answer; `reply` sends the last one. With `begins` the host discards the parts sent
   * before. The bytes are copied.
   */
  part(requestId: number, piece: Uint8Array, begins: boolean): void {
    this.#sender.send(EnvelopeKind.Part, begins ? 1 : 0, requestId, piece);
  }

  /** Sends one message of a stream. The bytes are copied. */
  message(streamId: number, message: Uint8Array): void {
    this.#sender.send(EnvelopeKind.Message, 0, streamId, message);
  }

  /** Sends one WatchResponse, which lacks its watch_id, to many watchers. Everything is copied. */
  fanOut(streamIds: readonly number[], watchIds: readonly bigint[], body: Uint8Array): void {
    for (let from = 0; from < streamIds.length; from += targetsPerRecord) {
      const to = Math.min(from + targetsPerRecord, streamIds.length);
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

  /** Tells the host that the member is ready: it knows a leader, and the cluster knows its attributes. */
  ready(): void {
    this.#sender.send(EnvelopeKind.Ready, 0, 0, EMPTY_BYTES);
  }

  /** Tells the host what gRPC health is to report for this member. */
  serving(isServing: boolean): void {
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Serving, isServing ? 1 : 0, EMPTY_BYTES);
  }

  /** Reports how often the state was restored to a checkpoint, if that has changed. */
  restores(count: number): void {
    if (count === this.#restores) return;
    this.#restores = count;
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Restores, count, EMPTY_BYTES);
  }

  /** Sends the member table as of an applied index; `list` is a MemberListResponse. */
  members(appliedIndex: number, list: Uint8Array): void {
    const prefix = new Uint8Array(Float64Array.of(appliedIndex).buffer);
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Members, 0, list, prefix);
  }

  /** Writes a log line. Ids are given as hexadecimal strings, as in etcd. */
  log(level: LogLevel, msg: string, fields: Record<string, string | number | boolean> = {}): void {
    const record = Buffer.from(JSON.stringify({ level, msg, ...fields }), 'utf8');
    this.#sender.send(EnvelopeKind.Control, ControlNotice.Log, 0, record);
  }

  /** The bytes that wait for room in the ring. */
  get backlogBytes(): number {
    return this.#sender.backlogBytes;
  }

  /** The bytes that the host has not taken, in the ring or waiting for room in it. */
  get unconsumedBytes(): number {
    return this.#sender.unconsumedBytes;
  }

  /** The host wakes this thread when it next takes records. */
  ringWhenConsumed(): void {
    this.#sender.ringWhenConsumed();
  }

  flush(): void {
    this.#sender.flush();
  }
}
