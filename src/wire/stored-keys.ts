/** Rules for the keys of users, roles and alarms. A member's start and the check of a snapshot file share them. */
import { equalBytes, utf8Decode } from '../base/bytes.js';
import { decode, encode } from './schema.js';

/** Maximum length of the name of a user or role. The name is a key in a snapshot file, and bbolt has this limit. */
export const NAME_BYTES_MAX = 32_768;

/**
 * Returns whether a user or role with this name may be stored under this key. Releases up to 0.2.0 could store it a
 * second time, without a leading U+FEFF or with U+FFFD for invalid UTF-8. The auth store repairs such a record.
 */
export function isKeyOfName(key: Uint8Array, name: Uint8Array): boolean {
  return (
    equalBytes(key, name) ||
    Buffer.from(name)
      .toString()
      .replace(/^\ufeff/, '') === utf8Decode(key)
  );
}

/** Returns whether the key is an alarm in its canonical encoding. Throws ProtoError. */
export function isAlarmKey(key: Uint8Array): boolean {
  return equalBytes(key, encode('etcdserverpb.AlarmMember', decode('etcdserverpb.AlarmMember', key)));
}
