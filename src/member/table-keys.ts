/**
 * Checks the keys of a state's small tables at startup. The checksum of an entry covers its value and its table, but
 * not its key. A flipped bit in the key `authEnabled` would therefore switch authentication off on one member.
 *
 * Leases, users, roles and members repeat their key in their value. Other tables have a few fixed keys.
 */
import { equalBytes, utf8Decode } from '../base/bytes.js';
import { ProtoError } from '../base/proto.js';
import { idFromHex, idToHex } from '../wire/ids.js';
import { decodeLeaseRecord, leaseKey } from '../wire/lease-record.js';
import { decode } from '../wire/schema.js';
import { isAlarmKey, isKeyOfName } from '../wire/stored-keys.js';
import { decodeRole, decodeUser, ENABLED_KEY, REVISION_KEY } from './auth/records.js';
import { checkpointKey, HISTORY_KEY } from './checkpoints.js';
import { decodeMemberRecord } from './membership/member-record.js';
import { CLUSTER_VERSION_KEY, DOWNGRADE_KEY } from './membership/members.js';
import { FINISHED_COMPACT_KEY, SCHEDULED_COMPACT_KEY } from './mvcc/storage.js';
import type { StateStore, Table } from './store/state-store.js';

type KeyCheck = (key: Uint8Array, value: Uint8Array) => boolean;

const KEY_CHECKS: Record<Table, KeyCheck> = {
  meta: fixedKeys(SCHEDULED_COMPACT_KEY, FINISHED_COMPACT_KEY),
  members: (key, value) => utf8Decode(key) === idToHex(decodeMemberRecord(value)?.member.id ?? 0n),
  membersRemoved: key => idFromHex(utf8Decode(key) ?? '') !== undefined,
  cluster: fixedKeys(CLUSTER_VERSION_KEY, DOWNGRADE_KEY),
  lease: (key, value) => equalBytes(key, leaseKey(decodeLeaseRecord(value).id)),
  alarm: isAlarmKey,
  auth: fixedKeys(ENABLED_KEY, REVISION_KEY),
  authUsers: (key, value) => isKeyOfName(key, decodeUser(value).name),
  authRoles: (key, value) => isKeyOfName(key, decodeRole(value).name),
  checkpoints: (key, value) => equalBytes(key, HISTORY_KEY) || isCheckpoint(key, value),
};

/** Throws StorageError `corrupt` if a key of a small table is not the one that was written. */
export function checkTableKeys(store: StateStore): void {
  store.scanTables((table, key, value) => {
    if (!isValidTableKey(table, key, value)) throw store.damaged(`a key of the table ${table} is invalid`);
  });
}

/** Returns whether an entry of `table` with this value can have this key. */
export function isValidTableKey(table: Table, key: Uint8Array, value: Uint8Array): boolean {
  try {
    return KEY_CHECKS[table](key, value);
  } catch (error) {
    if (error instanceof ProtoError) return false;
    throw error;
  }
}

/** Accepts the given keys, and keys of another length, which a newer release may have added. */
function fixedKeys(...known: Uint8Array[]): KeyCheck {
  return key => known.some(other => equalBytes(key, other)) || known.every(other => other.length !== key.length);
}

function isCheckpoint(key: Uint8Array, value: Uint8Array): boolean {
  return equalBytes(key, checkpointKey(decode('kvorumpb.Checkpoint', value)));
}
