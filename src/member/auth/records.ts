/**
 * The stored form of users and roles: etcd's own messages, with the UTF-8 bytes of the name as the key.
 *
 *   auth       authEnabled -> one byte           authRevision -> u64, most significant first
 *   authUsers  name -> authpb.User               roles ascending, password: the bcrypt hash
 *   authRoles  name -> authpb.Role               permissions ascending by key
 */
import { compareBytes, readUint64BE, utf8Decode, utf8Encode, writeUint64BE } from '../../base/bytes.js';
import { ProtoWriter } from '../../base/proto.js';
import { decode, encode, type Message } from '../../wire/schema.js';

export type Permission = Message<'authpb.Permission'>;
export type UserRecord = Message<'authpb.User'>;
export type RoleRecord = Message<'authpb.Role'>;

export const PermissionType = { Read: 0, Write: 1, ReadWrite: 2 } as const;

export const ENABLED_KEY = utf8Encode('authEnabled');
export const REVISION_KEY = utf8Encode('authRevision');

const REVISION_BYTES = 8;

/** The encoding of each permission as a field of a role. */
const permissionFields = new WeakMap<Permission, Uint8Array>();

/** Encodes a user into a new array, because the store retains the value and must not share a request's memory. */
export function encodeUser(user: UserRecord): Uint8Array {
  return encode('authpb.User', user).slice();
}

export function decodeUser(value: Uint8Array): UserRecord {
  return decode('authpb.User', value);
}

/** Encodes a role. Each permission is encoded only once, because every grant stores the whole role again. */
export function encodeRole({ name, keyPermission }: RoleRecord): Uint8Array {
  const fields = [encode('authpb.Role', { name }), ...keyPermission.map(encodePermissionField)];
  const writer = new ProtoWriter(fields.reduce((sum, { length }) => sum + length, 0));
  for (const field of fields) writer.raw(field);
  return writer.finish();
}

/** Returns a copy that does not share a request's memory. */
export function copyPermission(permission: Permission): Permission {
  return { ...permission, key: new Uint8Array(permission.key), range_end: new Uint8Array(permission.range_end) };
}

function encodePermissionField(permission: Permission): Uint8Array {
  let field = permissionFields.get(permission);
  if (field === undefined) {
    field = encode('authpb.Role', { keyPermission: [permission] }).slice();
    permissionFields.set(permission, field);
  }
  return field;
}

/** Decodes a role, and sorts its permissions, because an imported file may have any order. */
export function decodeRole(value: Uint8Array): RoleRecord {
  const role = decode('authpb.Role', value);
  return { ...role, keyPermission: role.keyPermission.toSorted((left, right) => compareBytes(left.key, right.key)) };
}

export function encodeRevision(revision: number): Uint8Array {
  const value = new Uint8Array(REVISION_BYTES);
  writeUint64BE(value, 0, revision);
  return value;
}

/** Decodes the auth revision. Returns 0 if none is stored. */
export function decodeRevision(value: Uint8Array | undefined): number {
  return value?.length === REVISION_BYTES ? readUint64BE(value, 0) : 0;
}

/**
 * Decodes a stored name so that different bytes give different strings. An older etcd accepts names that are not UTF-8.
 * Their high bytes become lone surrogates, which no request can contain.
 */
export function decodeName(name: Uint8Array): string {
  return utf8Decode(name) ?? Array.from(name, byte => String.fromCharCode(byte < 0x80 ? byte : 0xdc00 + byte)).join('');
}

/** Compares names by their UTF-8 bytes, which is how Go orders strings. */
export function compareNames(left: string, right: string): number {
  return compareBytes(utf8Encode(left), utf8Encode(right));
}
