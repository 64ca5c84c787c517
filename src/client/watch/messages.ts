/** Encodes and decodes the messages of a watch stream. */
import { EMPTY_BYTES } from '../../base/bytes.js';
import { ProtoReader, ProtoWriter } from '../../base/proto.js';
import { EtcdErrorCode, GrpcCode } from '../../wire/errors.js';
import { readKeyValue } from '../../wire/kv.js';
import { encode } from '../../wire/schema.js';
import { EtcdError } from '../channel.js';
import { CompactedError, errorFromCode, errorFromStatus } from '../errors.js';
import type { Bounds } from '../kv/ranges.js';
import { EMPTY_HEADER, KeyValue, type ResponseHeader, readHeader, readKv } from '../kv/results.js';

/** A change to one key. */
export interface WatchEvent {
  /** The kind of change. */
  readonly type: 'put' | 'delete';
  /** The key with its new value. For a delete, only the key and `modRevision` are meaningful. */
  readonly kv: KeyValue;
  /** The previous key-value pair, if the `previous` option was set, the key existed, and the pair is not compacted. */
  readonly previous: KeyValue | undefined;
  /** The revision of the change. */
  readonly revision: number;
  /** True if this put created the key. */
  readonly isCreate: boolean;
}

/** The settings that a watch sends to the server. */
export interface WatchSettings {
  /** The first revision to deliver, which may be in the past. By default, the one after the watch is created. */
  readonly startRevision?: number;
  /**
   * Includes the previous key-value pair in each event.
   *
   * @default false
   */
  readonly previous?: boolean;
  /** Omits put events or delete events. */
  readonly filter?: 'noPut' | 'noDelete';
  /**
   * Requests periodic progress notifications, which report the revision up to which all events have been delivered.
   *
   * @default false
   */
  readonly progressNotify?: boolean;
  /**
   * Allows the server to split large responses. The client reassembles them, so a revision is never split.
   *
   * @default false
   */
  readonly fragment?: boolean;
}

/** One message from the server. */
export interface WatchResponse {
  readonly header: ResponseHeader;
  readonly watchId: number;
  readonly isCreated: boolean;
  readonly isCanceled: boolean;
  readonly compactRevision: number;
  readonly cancelReason: string;
  /** True if the next message continues this response. */
  readonly isFragment: boolean;
  readonly events: WatchEvent[];
}

const EMPTY_KV = new KeyValue(readKeyValue(new ProtoReader(EMPTY_BYTES)));
const FILTERS = { noPut: 0, noDelete: 1 } as const;
const writer = new ProtoWriter(4_096);

/** Encodes a WatchCreateRequest. The bytes are valid until the next call. */
export function encodeWatchCreate(
  { key, rangeEnd }: Bounds,
  settings: WatchSettings,
  startRevision: number,
  watchId: number,
): Uint8Array {
  const create = writer.reset().open(1);
  writer.bytesField(1, key);
  writer.bytesField(2, rangeEnd);
  writer.int64Field(3, startRevision);
  writer.boolField(4, settings.progressNotify ?? false);
  if (settings.filter !== undefined) writer.messageField(5, Uint8Array.of(FILTERS[settings.filter]));
  writer.boolField(6, settings.previous ?? false);
  writer.int64Field(7, watchId);
  writer.boolField(8, settings.fragment ?? false);
  writer.close(create);
  return writer.finish();
}

/** Encodes the request for a watcher that receives no events. */
export function encodeMutedWatchCreate({ key, rangeEnd }: Bounds, watchId: number): Uint8Array {
  const filters = [FILTERS.noPut, FILTERS.noDelete];
  return encode('etcdserverpb.WatchRequest', {
    create_request: { key, range_end: rangeEnd, filters, watch_id: watchId },
  });
}

/**
 * Encodes the request for a watcher of an empty range. The server refuses it, with its revision in the header. The
 * negative revision makes a recent etcd do so before it logs a warning about the stream's expired token.
 */
export function encodeRevisionProbe(watchId: number): Uint8Array {
  const key = Uint8Array.of(1);
  return encode('etcdserverpb.WatchRequest', {
    create_request: { key, range_end: key, start_revision: -1, watch_id: watchId },
  });
}

export function encodeWatchCancel(watchId: number): Uint8Array {
  return encode('etcdserverpb.WatchRequest', { cancel_request: { watch_id: watchId } });
}

export function encodeProgressRequest(): Uint8Array {
  return encode('etcdserverpb.WatchRequest', { progress_request: {} });
}

/** Decodes a WatchResponse. The keys and values are views of `bytes`. */
export function decodeWatchResponse(bytes: Uint8Array): WatchResponse {
  const reader = new ProtoReader(bytes);
  let header = EMPTY_HEADER;
  let watchId = 0;
  let isCreated = false;
  let isCanceled = false;
  let compactRevision = 0;
  let cancelReason = '';
  let isFragment = false;
  const events: WatchEvent[] = [];
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x0a) header = readHeader(reader);
    else if (tag === 0x10) watchId = reader.int64();
    else if (tag === 0x18) isCreated = reader.bool();
    else if (tag === 0x20) isCanceled = reader.bool();
    else if (tag === 0x28) compactRevision = reader.int64();
    else if (tag === 0x32) cancelReason = reader.string();
    else if (tag === 0x38) isFragment = reader.bool();
    else if (tag === 0x5a) events.push(readEvent(reader));
    else reader.skip(tag);
  }
  return { header, watchId, isCreated, isCanceled, compactRevision, cancelReason, isFragment, events };
}

/** Returns the error for a watcher that the server has canceled. */
export function toCancelError({ isCreated, compactRevision, cancelReason }: WatchResponse): EtcdError {
  if (compactRevision !== 0) return new CompactedError(compactRevision);
  // `etcd grpc-proxy` omits this reason.
  if (cancelReason === '' && isCreated) return new EtcdError(GrpcCode.Unknown, 'mvcc: watcher range is empty');
  if (cancelReason === '') return errorFromCode(EtcdErrorCode.FutureRev);
  const compacted = errorFromCode(EtcdErrorCode.Compacted);
  if (cancelReason === compacted.message) return compacted;
  // The reason may be a gRPC status that the server has formatted as text.
  const [, name = '', text] = /^rpc error: code = (\w+) desc = (.*)$/s.exec(cancelReason) ?? [];
  const code = (GrpcCode as Readonly<Record<string, number>>)[name];
  return errorFromStatus(code ?? GrpcCode.Unknown, text ?? cancelReason);
}

function readEvent(reader: ProtoReader): WatchEvent {
  const outer = reader.enter();
  let isDelete = false;
  let kv: KeyValue | undefined;
  let previous: KeyValue | undefined;
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === 0x08) isDelete = reader.int32() === 1;
    else if (tag === 0x12) kv = readKv(reader);
    else if (tag === 0x1a) previous = readKv(reader);
    else reader.skip(tag);
  }
  reader.leave(outer);
  kv ??= EMPTY_KV;
  const isCreate = !isDelete && kv.createRevision === kv.modRevision;
  return { type: isDelete ? 'delete' : 'put', kv, previous, revision: kv.modRevision, isCreate };
}
