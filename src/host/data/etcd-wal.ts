/**
 * Recognizes the write-ahead log that `etcdctl snapshot restore` and `etcdutl snapshot restore` write, and reads the
 * cluster's identity from it.
 *
 *     frame    u64 little-endian: the record's length (bits 0..55) and its padding (bits 56..58); the record
 *     restore  crc, metadata, snapshot 0, a ConfChange entry for each member, hard state, snapshot N; then zeros
 *
 * An etcd appends a record before it changes any data, so a log with nothing after these records has no newer data than
 * the database next to it.
 */
import { crc32cInJavaScript } from '../../base/crc32c.js';
import { ProtoError, ProtoReader, WireType } from '../../base/proto.js';
import { clusterIdOf } from '../../transport/derived-ids.js';
import { idToHex } from '../../wire/ids.js';

/** A member of a restored cluster. Ids are hexadecimal. */
export interface EtcdMember {
  readonly id: string;
  readonly name: string;
  readonly peerUrls: readonly string[];
}

/** The cluster that a restore has created. */
export interface EtcdIdentity {
  readonly clusterId: string;
  /** The member for which the directory was restored. */
  readonly memberId: string;
  /** Sorted by name. */
  readonly members: readonly EtcdMember[];
}

/** `walpb.Record.type`. */
const RecordType = { Metadata: 1n, Entry: 2n, State: 3n, Crc: 4n, Snapshot: 5n } as const;
const FRAME_HEADER_BYTES = 8;

/** The fields of a protobuf message, by number. */
type Fields = ReadonlyMap<number, bigint | Uint8Array>;

interface WalRecord {
  readonly type: bigint;
  readonly fields: Fields;
}

/** Parses the beginning of a WAL file. Returns undefined unless it holds the records of a restore and nothing else. */
export function parseRestoredWal(bytes: Buffer): EtcdIdentity | undefined {
  try {
    return parseIdentity(parseRecords(bytes));
  } catch (error) {
    if (error instanceof ProtoError || error instanceof SyntaxError) return undefined;
    throw error;
  }
}

function parseIdentity(records: readonly WalRecord[]): EtcdIdentity | undefined {
  const { Crc, Metadata, Snapshot, Entry, State } = RecordType;
  const entries = records.filter(({ type }) => type === Entry);
  const expected = [Crc, Metadata, Snapshot, ...entries.map(() => Entry), State, Snapshot];
  if (entries.length === 0 || records.map(({ type }) => type).join() !== expected.join()) return undefined;
  const changes = entries.map(({ fields }) => parseFields(bytesField(fields, 4)));
  const { fields: metadata } = records[1] as WalRecord;
  const [memberId, clusterId] = [integerField(metadata, 1), integerField(metadata, 2)];
  const ids = changes.map(change => integerField(change, 3));
  if (!ids.includes(memberId) || clusterIdOf(ids) !== clusterId) return undefined;
  const members = changes.map(parseMember).sort((left, right) => (left.name < right.name ? -1 : 1));
  return { clusterId: idToHex(clusterId), memberId: idToHex(memberId), members };
}

/** Reads a member from a `raftpb.ConfChange`, whose context is JSON. */
function parseMember(change: Fields): EtcdMember {
  const context = JSON.parse(Buffer.from(bytesField(change, 4)).toString()) as { name?: string; peerURLs?: string[] };
  return { id: idToHex(integerField(change, 3)), name: context.name ?? '', peerUrls: context.peerURLs ?? [] };
}

/** Throws ProtoError for a record that is incomplete or fails its checksum, and for data after the last record. */
function parseRecords(bytes: Buffer): WalRecord[] {
  const records: WalRecord[] = [];
  let checksum = 0;
  let offset = 0;
  while (offset + FRAME_HEADER_BYTES <= bytes.length && bytes.readBigUInt64LE(offset) !== 0n) {
    const start = offset + FRAME_HEADER_BYTES;
    const end = start + bytes.readUIntLE(offset, 6);
    if (end > bytes.length) throw new ProtoError('incomplete WAL record');
    const record = parseFields(bytes.subarray(start, end));
    const data = bytesField(record, 3);
    checksum = crc32cInJavaScript(data, checksum);
    if (BigInt(checksum) !== integerField(record, 2)) throw new ProtoError('WAL checksum mismatch');
    records.push({ type: integerField(record, 1), fields: parseFields(data) });
    offset = end + (bytes.readUInt8(start - 1) & 7);
  }
  if (bytes.subarray(offset).some(byte => byte !== 0)) throw new ProtoError('data after the last WAL record');
  return records;
}

function parseFields(bytes: Uint8Array): Fields {
  const fields = new Map<number, bigint | Uint8Array>();
  for (const reader = new ProtoReader(bytes); reader.more(); ) {
    const tag = reader.tag();
    if ((tag & 7) === WireType.Varint) fields.set(tag >>> 3, reader.uint64());
    else if ((tag & 7) === WireType.Bytes) fields.set(tag >>> 3, reader.bytes());
    else reader.skip(tag);
  }
  return fields;
}

function integerField(fields: Fields, number: number): bigint {
  const value = fields.get(number);
  return typeof value === 'bigint' ? value : 0n;
}

function bytesField(fields: Fields, number: number): Uint8Array {
  const value = fields.get(number);
  return value instanceof Uint8Array ? value : new Uint8Array(0);
}
