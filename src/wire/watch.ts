/**
 * Hand-written encoders for the Watch service: mvccpb.Event and WatchResponse.
 *
 *   Event          [08 type] 12 kv [1a prev_kv]                         type: 0 PUT (left out), 1 DELETE
 *   WatchResponse  0a header [10 watch_id] [18 created] [20 canceled] [28 compact_revision] [32 cancel_reason]
 *                  [38 fragment] 5a event ...
 *
 * An event is encoded once and copied into every response that contains it. A body is a response without its watch_id,
 * so that many watchers can share it; protobuf readers accept the id at any position. Requests are not on the hot path
 * and use the generic codec.
 */

import { ProtoWriter, varintSize } from '../base/proto.js';
import type { ResponseHeaderTemplate } from './header.js';

/** Why a watcher was rejected. These texts are part of the protocol: clients display and compare them. */
export const WatchCancelReason = {
  DuplicateId: 'mvcc: duplicate watch ID provided on the WatchStream',
  EmptyRange: 'mvcc: watcher range is empty',
  NegativeStart: 'etcdserver: mvcc: required revision has been compacted',
} as const;
export type WatchCancelReason = (typeof WatchCancelReason)[keyof typeof WatchCancelReason];

/** The watch_id of a response that belongs to no particular watcher. */
export const INVALID_WATCH_ID = -1n;

const EVENT_TYPE_DELETE = 1;
const NEGATIVE_VARINT_BYTES = 10;
/** The smallest value that does not fit in a four-byte varint. */
const HALF = 1n << 28n;
const HALF_BYTES = 4;

/** Starts a PUT event from the encoded KeyValue `record`. Complete it with `finishEvent`. */
export function beginPutEvent(record: Uint8Array): void {
  events.reset().messageField(2, record);
}

/** Starts a DELETE event. Complete it with `finishEvent`. */
export function beginDeleteEvent(key: Uint8Array, modRevision: number): void {
  events.reset().int64Field(1, EVENT_TYPE_DELETE);
  const start = events.open(2);
  events.bytesField(1, key);
  events.int64Field(3, modRevision);
  events.close(start);
}

/** Returns the started event. `previous` is the key's previous encoded KeyValue. */
export function finishEvent(previous: Uint8Array | undefined): Uint8Array {
  if (previous !== undefined) events.messageField(3, previous);
  return events.finish();
}

/** Returns the size of an encoded event in a response. */
export function eventSize(event: Uint8Array): number {
  return 1 + varintSize(event.length) + event.length;
}

/** Returns the size of the encoded events [from, to) in a response. */
export function totalEventSize(encodedEvents: readonly Uint8Array[], from: number, to: number): number {
  let bytes = 0;
  for (let at = from; at < to; at += 1) bytes += eventSize(encodedEvents[at]!);
  return bytes;
}

/** Returns the size of the watch_id field that is added to a body for one watcher. */
export function watchIdSize(watchId: bigint): number {
  if (watchId === 0n) return 0;
  if (watchId < 0n) return 1 + NEGATIVE_VARINT_BYTES;
  // Split the id, because converting to a number would round the largest ids up.
  return watchId < HALF ? 1 + varintSize(Number(watchId)) : 1 + HALF_BYTES + varintSize(Number(watchId / HALF));
}

/** The fields of a WatchResponse other than its header and events. */
export interface WatchNotice {
  /** Omitted in a body that many watchers share. */
  readonly watchId?: bigint;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly compactRevision?: number;
  /** A WatchCancelReason, or the status text for a caller without permission. */
  readonly cancelReason?: string | undefined;
  readonly fragment?: boolean;
}

/**
 * Encodes a response with the events [from, to), as a view that is valid until the next call. Without `notice.watchId`,
 * the result is a shareable body, which stays valid.
 */
export function encodeWatchResponse(
  header: ResponseHeaderTemplate,
  revision: number,
  raftTerm: number,
  notice: WatchNotice,
  encodedEvents: readonly Uint8Array[] = [],
  from = 0,
  to = encodedEvents.length,
): Uint8Array {
  header.write(responses.reset(), revision, raftTerm);
  responses.bigint64Field(2, notice.watchId ?? 0n);
  responses.boolField(3, notice.created ?? false);
  responses.boolField(4, notice.canceled ?? false);
  responses.int64Field(5, notice.compactRevision ?? 0);
  responses.stringField(6, notice.cancelReason ?? '');
  responses.boolField(7, notice.fragment ?? false);
  for (let at = from; at < to; at += 1) responses.messageField(11, encodedEvents[at]!);
  // Reusing the slab saves an allocation of the response's size.
  return notice.watchId === undefined ? responses.finish() : responses.view();
}

/** Separate slabs: events live as long as their turn or history chunk, responses only until they are copied. */
const events = new ProtoWriter();
const responses = new ProtoWriter();

/** By watch id, the first revision that the member has sent and that a rule or proxy keeps from the client. */
export type UndeliveredRevisions = ReadonlyMap<bigint, number>;
