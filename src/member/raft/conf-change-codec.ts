/**
 * The data of conf change entries: raftpb.ConfChange (EntryType.ConfChange, the only one etcd writes) and
 * raftpb.ConfChangeV2, in etcd's proto2 encoding, so that the log entries are compatible with etcd's.
 *
 *     ConfChange        1 id uint64   2 type enum   3 node_id uint64   4 context bytes
 *     ConfChangeV2      1 transition enum   2 changes repeated ConfChangeSingle   3 context bytes
 *     ConfChangeSingle  1 type enum   2 node_id uint64
 *
 * Numeric fields are always written, even if 0, as in etcd 3.5 and 3.6. Absent fields, which 3.7 produces, read as 0.
 * Unknown fields are skipped. Malformed data yields undefined instead of throwing, because it may come from a client.
 */

import { EMPTY_BYTES } from '../../base/bytes.js';
import { ProtoError, ProtoReader, ProtoWriter, WireType } from '../../base/proto.js';
import {
  type ConfChange,
  type ConfChangeSingle,
  ConfChangeTransition,
  ConfChangeType,
  type Entry,
  EntryType,
  type MemberId,
  type Proposal,
} from './types.js';

/** raftpb.ConfChange. `context` of length 0 is not written. */
interface ConfChangeV1 {
  readonly id: bigint;
  readonly type: ConfChangeType;
  readonly nodeId: MemberId;
  readonly context: Uint8Array;
}

/** A decoded conf change entry of either version: the change for Raft, and the id and context for the member. */
interface DecodedConfChange {
  readonly id: bigint;
  readonly change: ConfChange;
  readonly context: Uint8Array;
}

/** The tags of each message: field number * 8 + wire type. */
const V1Tag = { Id: 0x08, Type: 0x10, NodeId: 0x18, Context: 0x22 } as const;
const V2Tag = { Transition: 0x08, Change: 0x12, Context: 0x1a } as const;
const SingleTag = { Type: 0x08, NodeId: 0x10 } as const;

const SLAB_BYTES = 256;
const VARINT_BYTES_MAX = 10;

export function encodeConfChange(change: ConfChangeV1): Uint8Array {
  const writer = new ProtoWriter(SLAB_BYTES);
  writeNumber(writer, 1, change.id);
  writeNumber(writer, 2, BigInt(change.type));
  writeNumber(writer, 3, change.nodeId);
  writer.bytesField(4, change.context);
  return writer.view().slice();
}

export function encodeConfChangeV2(change: ConfChange, context: Uint8Array = EMPTY_BYTES): Uint8Array {
  const writer = new ProtoWriter(SLAB_BYTES);
  writeNumber(writer, 1, BigInt(change.transition));
  for (const single of change.changes) {
    const opened = writer.open(2);
    writeNumber(writer, 1, BigInt(single.type));
    writeNumber(writer, 2, single.nodeId);
    writer.close(opened);
  }
  writer.bytesField(3, context);
  return writer.view().slice();
}

/** Decodes a conf change entry. Returns undefined if its data is malformed. Must not be called for normal entries. */
export function decodeConfChange({ type, data }: Entry | Proposal): DecodedConfChange | undefined {
  try {
    return type === EntryType.ConfChangeV2 ? decodeV2(data) : decodeV1(data);
  } catch (error) {
    if (error instanceof ProtoError) return undefined;
    throw error;
  }
}

function decodeV1(data: Uint8Array): DecodedConfChange {
  const reader = new ProtoReader(data);
  let [id, type, nodeId, context] = [0n, 0n, 0n, EMPTY_BYTES];
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === V1Tag.Id) id = readNumber(reader, data);
    else if (tag === V1Tag.Type) type = readNumber(reader, data);
    else if (tag === V1Tag.NodeId) nodeId = readNumber(reader, data);
    else if (tag === V1Tag.Context) context = reader.bytes();
    else reader.skip(tag);
  }
  const changes = [{ type: parseEnum(ConfChangeType, type), nodeId }];
  return { id, change: { transition: ConfChangeTransition.Auto, changes }, context };
}

function decodeV2(data: Uint8Array): DecodedConfChange {
  const reader = new ProtoReader(data);
  const changes: ConfChangeSingle[] = [];
  let [transition, context] = [0n, EMPTY_BYTES];
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === V2Tag.Transition) transition = readNumber(reader, data);
    else if (tag === V2Tag.Change) changes.push(decodeSingle(reader.bytes()));
    else if (tag === V2Tag.Context) context = reader.bytes();
    else reader.skip(tag);
  }
  return { id: 0n, change: { transition: parseEnum(ConfChangeTransition, transition), changes }, context };
}

function decodeSingle(data: Uint8Array): ConfChangeSingle {
  const reader = new ProtoReader(data);
  let [type, nodeId] = [0n, 0n];
  while (reader.more()) {
    const tag = reader.tag();
    if (tag === SingleTag.Type) type = readNumber(reader, data);
    else if (tag === SingleTag.NodeId) nodeId = readNumber(reader, data);
    else reader.skip(tag);
  }
  return { type: parseEnum(ConfChangeType, type), nodeId };
}

function parseEnum<Value extends number>(values: Readonly<Record<string, Value>>, number: bigint): Value {
  const known = Object.values(values).find(value => value === Number(number));
  if (known === undefined) throw new ProtoError(`proto: unknown enum value ${number}`);
  return known;
}

/** Writes a field even if it is 0. */
function writeNumber(writer: ProtoWriter, field: number, value: bigint): void {
  writer.tag(field, WireType.Varint);
  writer.bigint64(value);
}

/** Rejects a varint of more than 64 bits, which the reader would truncate to the id of another member. */
function readNumber(reader: ProtoReader, data: Uint8Array): bigint {
  const start = reader.offset;
  const value = reader.uint64();
  const overflows = reader.offset - start === VARINT_BYTES_MAX && data[reader.offset - 1]! > 1;
  if (overflows) throw new ProtoError('proto: integer overflow');
  return value;
}
