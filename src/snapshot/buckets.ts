/**
 * The schema of etcd's database: bucket names, record keys and value formats.
 *
 *   key               revision -> KeyValue        main u64 '_' sub u64, and 't' for a tombstone; big-endian
 *   meta              consistent_index, term      u64, big-endian
 *                     scheduledCompactRev, finishedCompactRev   a revision; storageVersion: text; confState: JSON
 *   lease             id u64 -> Lease             auth, authUsers, authRoles, alarm: etcd's protobuf messages
 *   members           id in hex -> JSON           members_removed: id in hex; cluster: clusterVersion, downgrade
 */
import { readBigUint64BE, readUint64BE, utf8Decode, writeUint64BE } from '../base/bytes.js';
import { ProtoError } from '../base/proto.js';
import { decodeKeyValue } from '../wire/kv.js';
import { decodeLeaseRecord } from '../wire/lease-record.js';
import { decode } from '../wire/schema.js';
import { isAlarmKey, isKeyOfName } from '../wire/stored-keys.js';

/** A snapshot file or its content is invalid. The message is one line. */
export class SnapshotError extends Error {
  override readonly name = 'SnapshotError';
}

/** etcd's buckets, in file order. */
export const BUCKET_NAMES = [
  'alarm',
  'auth',
  'authRoles',
  'authUsers',
  'cluster',
  'key',
  'lease',
  'members',
  'members_removed',
  'meta',
] as const;
export type BucketName = (typeof BUCKET_NAMES)[number];

/** The tables of a member's state, except for the MVCC records. */
export type StateTable =
  'meta' | 'members' | 'membersRemoved' | 'cluster' | 'lease' | 'alarm' | 'auth' | 'authUsers' | 'authRoles';

/** The bucket that stores each table. The entries are identical byte for byte. */
export const BUCKET_BY_TABLE: Readonly<Record<StateTable, BucketName>> = {
  meta: 'meta',
  members: 'members',
  membersRemoved: 'members_removed',
  cluster: 'cluster',
  lease: 'lease',
  alarm: 'alarm',
  auth: 'auth',
  authUsers: 'authUsers',
  authRoles: 'authRoles',
};

export const MetaKey = {
  ConsistentIndex: 'consistent_index',
  Term: 'term',
  ConfState: 'confState',
  ScheduledCompact: 'scheduledCompactRev',
  FinishedCompact: 'finishedCompactRev',
  StorageVersion: 'storageVersion',
} as const;

const RECORD_KEY_BYTES = 17;
const UNDERSCORE = 0x5f;
const TOMBSTONE = 0x74;
/** Limits revisions to 52 bits. Numbers are exact up to 53 bits, which leaves headroom for future revisions. */
const SECOND_BYTE_END = 0x10;
/** A member's store numbers the changes of one revision with 32 bits. */
const SUB_MAX = 2 ** 32 - 1;

export interface RecordRevision {
  readonly main: number;
  readonly sub: number;
  readonly tombstone: boolean;
}

/** Decodes a key of the bucket `key`. Returns undefined if it is not a revision or does not fit in 52 bits. */
export function decodeRecordKey(key: Uint8Array): RecordRevision | undefined {
  const tombstone = key.length === RECORD_KEY_BYTES + 1 && key[RECORD_KEY_BYTES] === TOMBSTONE;
  if (key[8] !== UNDERSCORE || (key.length !== RECORD_KEY_BYTES && !tombstone)) return undefined;
  if (!fitsIn52Bits(key, 0) || !fitsIn52Bits(key, 9)) return undefined;
  return { main: readUint64BE(key, 0), sub: readUint64BE(key, 9), tombstone };
}

/** Encodes a record key. Without the tombstone mark, this is also the format of the compaction revisions in `meta`. */
export function encodeRecordKey({ main, sub, tombstone }: RecordRevision): Uint8Array {
  const key = new Uint8Array(tombstone ? RECORD_KEY_BYTES + 1 : RECORD_KEY_BYTES);
  writeUint64BE(key, 0, main);
  key[8] = UNDERSCORE;
  writeUint64BE(key, 9, sub);
  if (tombstone) key[RECORD_KEY_BYTES] = TOMBSTONE;
  return key;
}

/** Formats a record key for messages: `6_0`, or its length if it is not a revision. */
export function describeRecordKey(key: Uint8Array): string {
  const revision = decodeRecordKey(key);
  return revision === undefined ? `a key of ${key.length} bytes` : `${revision.main}_${revision.sub}`;
}

/** Returns the problem with a record, or undefined if it is valid or belongs to an unknown bucket. */
export function checkRecord(bucket: string, key: Uint8Array, value: Uint8Array): string | undefined {
  const check = (RECORD_CHECKS as Record<string, RecordCheck | undefined>)[bucket];
  if (check === undefined) return undefined;
  try {
    return check(key, value);
  } catch (error) {
    if (error instanceof ProtoError) return `cannot decode its value: ${error.message}`;
    throw error;
  }
}

type RecordCheck = (key: Uint8Array, value: Uint8Array) => string | undefined;

const RECORD_CHECKS: Record<BucketName, RecordCheck> = {
  key: checkKeyRecord,
  meta: checkMetaRecord,
  lease: checkLease,
  alarm: key => (isAlarmKey(key) ? undefined : 'its key is not an alarm'),
  auth: (key, value) => {
    const name = utf8Decode(key);
    if (name === 'authEnabled' && value.length !== 1) return 'its value is not one byte';
    if (name !== 'authRevision') return undefined;
    if (value.length !== 8) return 'its value is not 8 bytes';
    return fitsIn52Bits(value, 0) ? undefined : 'its revision is too large';
  },
  authUsers: (key, value) => checkName(key, decode('authpb.User', value).name),
  authRoles: (key, value) => checkName(key, decode('authpb.Role', value).name),
  members: (key, value) => {
    if (!isMemberId(key)) return 'its key is not a member id';
    return isJson(value) ? undefined : 'its value is not JSON';
  },
  members_removed: key => (isMemberId(key) ? undefined : 'its key is not a member id'),
  cluster: () => undefined,
};

function checkName(key: Uint8Array, name: Uint8Array): string | undefined {
  return isKeyOfName(key, name) ? undefined : 'its value has a different name';
}

/** Accepts an empty value, which a restore with a bumped revision writes. */
function checkKeyRecord(key: Uint8Array, value: Uint8Array): string | undefined {
  const revision = decodeRecordKey(key);
  if (revision === undefined || revision.sub > SUB_MAX) return 'its key is not a revision';
  if (value.length === 0) return undefined;
  const { modRevision, createRevision, version } = decodeKeyValue(value);
  if (revision.tombstone) return undefined;
  if (modRevision !== revision.main) return `its value has mod revision ${modRevision}`;
  const isValid = createRevision >= 1 && createRevision <= modRevision && version >= 1;
  return isValid ? undefined : `invalid create revision ${createRevision} or version ${version}`;
}

function checkMetaRecord(key: Uint8Array, value: Uint8Array): string | undefined {
  const name = utf8Decode(key);
  const compact = name === MetaKey.ScheduledCompact || name === MetaKey.FinishedCompact;
  if (compact && decodeRecordKey(value)?.tombstone !== false) return 'its value is not a revision';
  const isNumber = name === MetaKey.ConsistentIndex || name === MetaKey.Term;
  if (isNumber && value.length !== 8) return 'its value is not 8 bytes';
  return name === MetaKey.ConfState && !isJson(value) ? 'its value is not JSON' : undefined;
}

function checkLease(key: Uint8Array, value: Uint8Array): string | undefined {
  if (key.length !== 8) return 'its key is not 8 bytes';
  const { id } = decodeLeaseRecord(value);
  return BigInt.asUintN(64, id) === readBigUint64BE(key, 0) ? undefined : 'its value has a different lease id';
}

function isMemberId(key: Uint8Array): boolean {
  return /^[0-9a-f]{1,16}$/.test(utf8Decode(key) ?? '');
}

function isJson(value: Uint8Array): boolean {
  const text = utf8Decode(value);
  if (text === undefined) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function fitsIn52Bits(bytes: Uint8Array, at: number): boolean {
  return bytes[at] === 0 && bytes[at + 1]! < SECOND_BYTE_END;
}
