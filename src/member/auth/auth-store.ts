/**
 * The users, roles and permissions of the cluster, and whether auth is enabled. This state is the same on every member
 * at every log index.
 *
 *   changes (applied entries)  ─> tables auth, authUsers, authRoles;  auth revision + 1
 *   checks                     ─> user ─> permissions (merged from its roles on first use) ─> one binary search
 *
 * The auth revision counts the changes. A key request whose user was authenticated at an older revision is rejected
 * with `AuthOldRevision`, and the client retries it. With auth disabled, every check passes.
 *
 * Invariants: while auth is enabled, there is a user root with the role root. A user's roles and a role's permissions
 * are sorted. The revision is at least 1 and never decreases. Every change is fully validated, in etcd's order, before
 * anything is written.
 */
import { compareBytes, EMPTY_BYTES, equalBytes, utf8Encode } from '../../base/bytes.js';
import { ALL_KEYS, isGrantable, KeyRanges, type KeySpan } from '../../base/key-ranges.js';
import { BODY_BYTES_MAX } from '../../transport/layout.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import type { RequestIdentity } from '../../wire/internal.js';
import {
  compareNames,
  copyPermission,
  decodeName,
  decodeRevision,
  decodeRole,
  decodeUser,
  ENABLED_KEY,
  encodeRevision,
  encodeRole,
  encodeUser,
  type Permission,
  PermissionType,
  REVISION_KEY,
  type RoleRecord,
  type UserRecord,
} from './records.js';
import { SimpleTokens } from './simple-tokens.js';

/** The part of the state store that auth uses. */
export interface AuthStorage {
  get(table: 'auth', key: Uint8Array): Uint8Array | undefined;
  put(table: AuthTable, key: Uint8Array, value: Uint8Array): void;
  delete(table: AuthTable, key: Uint8Array): void;
  list(table: AuthTable): [key: Uint8Array, value: Uint8Array][];
}
export type AuthTable = 'auth' | 'authUsers' | 'authRoles';

/** The name of the user, and of the role, with all permissions. */
export const ROOT = 'root';
const ROOT_PERMISSION: Permission = {
  permType: PermissionType.ReadWrite,
  key: EMPTY_BYTES,
  range_end: new Uint8Array(1),
};

/** Maximum size of a user or role, which each grant increases. A snapshot could not transfer a larger one. */
const RECORD_BYTES_MAX = BODY_BYTES_MAX;

/** A user who has logged in. */
export interface Login {
  readonly token: string;
  readonly userName: string;
  /** The bcrypt hash of the user's password when the login was listed. */
  readonly password: Uint8Array;
}

/** A user's key permissions, merged from all of its roles. */
interface UserPermissions {
  readonly isRoot: boolean;
  readonly read: KeyRanges;
  readonly write: KeyRanges;
}

type CheckResult = EtcdErrorCode | undefined;

export class AuthStore {
  readonly tokens: SimpleTokens;
  readonly #storage: AuthStorage;
  readonly #users: Map<string, UserRecord>;
  readonly #roles: Map<string, RoleRecord>;
  /** Cache by user name. Filled at the first check and invalidated when users or roles change. */
  readonly #permissionCache = new Map<string, UserPermissions>();
  #enabled: boolean;
  #revision: number;

  /** Reads the contents of the store. As in etcd, a store without an auth revision starts at 1. */
  constructor(storage: AuthStorage, tokenTtlSeconds: number) {
    this.#storage = storage;
    this.tokens = new SimpleTokens(tokenTtlSeconds);
    this.#users = loadRecords(storage, 'authUsers', decodeUser, encodeUser);
    this.#roles = loadRecords(storage, 'authRoles', decodeRole, encodeRole);
    this.#enabled = storage.get('auth', ENABLED_KEY)?.[0] === 1;
    this.#revision = decodeRevision(storage.get('auth', REVISION_KEY));
    if (this.#revision === 0) this.#incrementRevision();
  }

  get enabled(): boolean {
    return this.#enabled;
  }

  get revision(): number {
    return this.#revision;
  }

  /** Returns all current logins. */
  logins(): Login[] {
    return [...this.tokens.users()].map(([token, userName]) => {
      return { token, userName, password: this.#users.get(userName)?.password ?? EMPTY_BYTES };
    });
  }

  /** Reinstates logins after a checkpoint restore. A login stays valid if its user exists with the same password. */
  resume(logins: readonly Login[]): void {
    if (!this.#enabled) return;
    for (const { token, userName, password } of logins) {
      const user = this.#users.get(userName);
      if (user !== undefined && compareBytes(user.password, password) === 0) this.tokens.assign(token, userName);
    }
  }

  // Checks. An identity with revision 0 belongs to an anonymous client.

  /** Returns an error if auth is enabled and the user does not have the role root. */
  checkAdmin({ username }: RequestIdentity): CheckResult {
    if (!this.#enabled) return undefined;
    if (username === '') return EtcdErrorCode.UserEmpty;
    if (!this.#users.has(username)) return EtcdErrorCode.UserNotFound;
    return this.#userPermissions(username)?.isRoot === true ? undefined : EtcdErrorCode.PermissionDenied;
  }

  /** Returns an error if the user may not read the whole range. An empty `rangeEnd` means the key alone. */
  checkRead(identity: RequestIdentity, key: Uint8Array, rangeEnd: Uint8Array): CheckResult {
    if (!this.#enabled) return undefined;
    return this.#checkIdentity(identity) ?? this.checkUserRead(identity.username, key, rangeEnd);
  }

  /** Returns an error if the user may not write the whole range. An empty `rangeEnd` means the key alone. */
  checkWrite(identity: RequestIdentity, key: Uint8Array, rangeEnd: Uint8Array): CheckResult {
    if (!this.#enabled) return undefined;
    const stale = this.#checkIdentity(identity);
    if (stale !== undefined) return stale;
    const permissions = this.#userPermissions(identity.username);
    if (permissions === undefined) return EtcdErrorCode.PermissionDenied;
    return permissions.isRoot || permissions.write.covers(key, rangeEnd) ? undefined : EtcdErrorCode.PermissionDenied;
  }

  /** Like `checkRead`, but ignores the auth revision at which the user was authenticated. Used for open watches. */
  checkUserRead(userName: string, key: Uint8Array, rangeEnd: Uint8Array): CheckResult {
    if (!this.#enabled) return undefined;
    const permissions = this.#userPermissions(userName);
    if (permissions === undefined) return EtcdErrorCode.PermissionDenied;
    return permissions.isRoot || permissions.read.covers(key, rangeEnd) ? undefined : EtcdErrorCode.PermissionDenied;
  }

  /** Returns the keys that a user may read or write, in ascending order. */
  listKeys(userName: string, access: 'read' | 'write'): KeySpan[] {
    const permissions = this.#userPermissions(userName);
    return permissions?.isRoot === true ? [ALL_KEYS] : (permissions?.[access].spans ?? []);
  }

  hasRole(userName: string, roleName: string): boolean {
    return this.#users.get(userName)?.roles.includes(roleName) ?? false;
  }

  user(name: string): UserRecord | undefined {
    return this.#users.get(name);
  }

  /** Returns the names of all users in ascending order. */
  userNames(): string[] {
    return [...this.#users.keys()].sort(compareNames);
  }

  roleNames(): string[] {
    return [...this.#roles.keys()].sort(compareNames);
  }

  /** Returns the permissions of a role. Those of root are fixed, regardless of what is stored. */
  permissionsOf(roleName: string): readonly Permission[] | undefined {
    const role = this.#roles.get(roleName);
    if (role === undefined) return undefined;
    return roleName === ROOT ? [ROOT_PERMISSION] : role.keyPermission;
  }

  // Changes. A rejected change returns an error and has no effect.

  /** Enables auth. This does not increase the revision. */
  enable(): CheckResult {
    if (this.#enabled) return undefined;
    const root = this.#users.get(ROOT);
    if (root === undefined) return EtcdErrorCode.RootUserNotExist;
    if (!root.roles.includes(ROOT)) return EtcdErrorCode.RootRoleNotExist;
    this.#setEnabled(true);
    return undefined;
  }

  disable(): void {
    if (!this.#enabled) return;
    this.#setEnabled(false);
    this.tokens.clear();
    this.#incrementRevision();
  }

  /**
   * Logs in a user whose password the host has verified, and returns the token. `prefix` is empty unless simple tokens
   * are in use.
   */
  authenticate(name: string, prefix: string, index: number): { readonly token: string } | EtcdErrorCode {
    if (!this.#enabled) return EtcdErrorCode.AuthNotEnabled;
    const user = this.#users.get(name);
    if (user === undefined || user.options?.no_password === true) return EtcdErrorCode.AuthFailed;
    if (prefix === '') return { token: '' };
    const token = `${prefix}.${index}`;
    this.tokens.assign(token, name);
    return { token };
  }

  /**
   * Adds a user. `password` is the bcrypt hash, or undefined if it is invalid. It is ignored if `noPassword` is set.
   */
  addUser(name: string, password: Uint8Array | undefined, noPassword: boolean): CheckResult {
    if (name === '') return EtcdErrorCode.UserEmpty;
    if (this.#users.has(name)) return EtcdErrorCode.UserAlreadyExist;
    if (!noPassword && password === undefined) return EtcdErrorCode.NoPasswordUser;
    this.#putUser(name, {
      name: utf8Encode(name),
      password: noPassword ? EMPTY_BYTES : (password as Uint8Array),
      roles: [],
      options: { no_password: noPassword },
    });
    this.#incrementRevision();
    return undefined;
  }

  deleteUser(name: string): CheckResult {
    if (this.#enabled && name === ROOT) return EtcdErrorCode.InvalidAuthMgmt;
    if (!this.#users.delete(name)) return EtcdErrorCode.UserNotFound;
    this.#storage.delete('authUsers', utf8Encode(name));
    this.#permissionCache.delete(name);
    this.tokens.invalidateUser(name);
    this.#incrementRevision();
    return undefined;
  }

  changePassword(name: string, password: Uint8Array | undefined): CheckResult {
    const user = this.#users.get(name);
    if (user === undefined) return EtcdErrorCode.UserNotFound;
    const noPassword = user.options?.no_password === true;
    if (!noPassword && password === undefined) return EtcdErrorCode.NoPasswordUser;
    this.#putUser(name, { ...user, password: noPassword ? EMPTY_BYTES : (password as Uint8Array) });
    this.tokens.invalidateUser(name);
    this.#incrementRevision();
    return undefined;
  }

  /** Grants a role; has no effect if the user already has it. The role root needs no record. */
  grantRole(userName: string, roleName: string): CheckResult {
    const user = this.#users.get(userName);
    if (user === undefined) return EtcdErrorCode.UserNotFound;
    if (roleName !== ROOT && !this.#roles.has(roleName)) return EtcdErrorCode.RoleNotFound;
    if (user.roles.includes(roleName)) return undefined;
    const changed = { ...user, roles: [...user.roles, roleName].sort(compareNames) };
    const value = encodeUser(changed);
    if (value.length > RECORD_BYTES_MAX) return EtcdErrorCode.RecordTooLarge;
    this.#putUser(userName, changed, value);
    this.#incrementRevision();
    return undefined;
  }

  revokeRole(userName: string, roleName: string): CheckResult {
    if (this.#enabled && userName === ROOT && roleName === ROOT) return EtcdErrorCode.InvalidAuthMgmt;
    const user = this.#users.get(userName);
    if (user === undefined) return EtcdErrorCode.UserNotFound;
    if (!user.roles.includes(roleName)) return EtcdErrorCode.RoleNotGranted;
    this.#putUser(userName, withoutRole(user, roleName));
    this.#incrementRevision();
    return undefined;
  }

  addRole(name: string): CheckResult {
    if (name === '') return EtcdErrorCode.RoleEmpty;
    if (this.#roles.has(name)) return EtcdErrorCode.RoleAlreadyExist;
    this.#putRole(name, { name: utf8Encode(name), keyPermission: [] });
    this.#incrementRevision();
    return undefined;
  }

  /** Deletes a role and revokes it from its users. */
  deleteRole(name: string): CheckResult {
    if (this.#enabled && name === ROOT) return EtcdErrorCode.InvalidAuthMgmt;
    if (!this.#roles.delete(name)) return EtcdErrorCode.RoleNotFound;
    this.#storage.delete('authRoles', utf8Encode(name));
    for (const [userName, user] of [...this.#users]) {
      if (user.roles.includes(name)) this.#putUser(userName, withoutRole(user, name));
    }
    this.#incrementRevision();
    return undefined;
  }

  /**
   * Grants a permission. A role has one permission per range, and granting it again replaces its type. In etcd this
   * only works for the first range of a key, so that WRITE cannot be removed from a later one (etcd #21845). Here it
   * works for all ranges.
   */
  grantPermission(roleName: string, granted: Permission | undefined): CheckResult {
    if (granted === undefined) return EtcdErrorCode.PermissionNotGiven;
    if (!isGrantable(granted.key, granted.range_end)) return EtcdErrorCode.InvalidAuthMgmt;
    const role = this.#roles.get(roleName);
    if (role === undefined) return EtcdErrorCode.RoleNotFound;
    const changed = { ...role, keyPermission: withPermission(role.keyPermission, copyPermission(granted)) };
    const value = encodeRole(changed);
    if (value.length > RECORD_BYTES_MAX) return EtcdErrorCode.RecordTooLarge;
    this.#putRole(roleName, changed, value);
    this.#incrementRevision();
    return undefined;
  }

  /** Revokes the permission for exactly this range. */
  revokePermission(roleName: string, range: { readonly key: Uint8Array; readonly range_end: Uint8Array }): CheckResult {
    const role = this.#roles.get(roleName);
    if (role === undefined) return EtcdErrorCode.RoleNotFound;
    const remaining = role.keyPermission.filter(permission => !isSameRange(permission, range));
    if (remaining.length === role.keyPermission.length) return EtcdErrorCode.PermissionNotGranted;
    this.#putRole(roleName, { ...role, keyPermission: remaining });
    this.#incrementRevision();
    return undefined;
  }

  /** Returns an error if the identity has an older auth revision. Anonymous clients have no revision and pass. */
  checkAuthRevision({ authRevision }: RequestIdentity): CheckResult {
    return authRevision !== 0 && authRevision < this.#revision ? EtcdErrorCode.AuthOldRevision : undefined;
  }

  #checkIdentity(identity: RequestIdentity): CheckResult {
    return identity.authRevision === 0 ? EtcdErrorCode.UserEmpty : this.checkAuthRevision(identity);
  }

  #userPermissions(userName: string): UserPermissions | undefined {
    const cached = this.#permissionCache.get(userName);
    if (cached !== undefined) return cached;
    const user = this.#users.get(userName);
    if (user === undefined) return undefined;
    const granted = user.roles.flatMap(role => this.#roles.get(role)?.keyPermission ?? []);
    const mergeExcept = (excluded: number): KeyRanges =>
      new KeyRanges(
        granted
          .filter(({ permType }) => permType !== excluded && isValidPermissionType(permType))
          .map(({ key, range_end: rangeEnd }) => ({ key, rangeEnd })),
      );
    const permissions = {
      isRoot: user.roles.includes(ROOT),
      read: mergeExcept(PermissionType.Write),
      write: mergeExcept(PermissionType.Read),
    };
    this.#permissionCache.set(userName, permissions);
    return permissions;
  }

  #setEnabled(enabled: boolean): void {
    this.#enabled = enabled;
    this.#storage.put('auth', ENABLED_KEY, new Uint8Array([enabled ? 1 : 0]));
  }

  #putUser(name: string, user: UserRecord, value = encodeUser(user)): void {
    this.#storage.put('authUsers', user.name, value);
    this.#users.set(name, decodeUser(value));
    this.#permissionCache.delete(name);
  }

  #putRole(name: string, role: RoleRecord, value = encodeRole(role)): void {
    this.#storage.put('authRoles', role.name, value);
    this.#roles.set(name, role);
    this.#permissionCache.clear();
  }

  #incrementRevision(): void {
    this.#revision += 1;
    this.#storage.put('auth', REVISION_KEY, encodeRevision(this.#revision));
  }
}

/**
 * Reads the users or roles by name. A record whose name differs from its key (see isKeyOfName) gets the key as its name,
 * because clients have changed it under that name. An empty name is invalid, so such a duplicate is deleted.
 */
function loadRecords<Stored extends UserRecord | RoleRecord>(
  storage: AuthStorage,
  table: AuthTable,
  decodeRecord: (value: Uint8Array) => Stored,
  encodeRecord: (record: Stored) => Uint8Array,
): Map<string, Stored> {
  const records = new Map<string, Stored>();
  for (const [name, value] of storage.list(table)) {
    if (name.length === 0) {
      storage.delete(table, name);
      continue;
    }
    const stored = decodeRecord(value);
    const record = { ...stored, name };
    if (!equalBytes(stored.name, name)) storage.put(table, name, encodeRecord(record));
    records.set(decodeName(name), record);
  }
  return records;
}

function isValidPermissionType(permType: number): boolean {
  return permType >= PermissionType.Read && permType <= PermissionType.ReadWrite;
}

function withoutRole(user: UserRecord, roleName: string): UserRecord {
  return { ...user, roles: user.roles.filter(role => role !== roleName) };
}

function withPermission(permissions: readonly Permission[], granted: Permission): Permission[] {
  const { start, end } = findPermissionsOfKey(permissions, granted.key);
  const ofKey = permissions.slice(start, end);
  const changed = ofKey.some(permission => isSameRange(permission, granted))
    ? ofKey.map(permission => (isSameRange(permission, granted) ? granted : permission))
    : [...ofKey, granted];
  return permissions.slice(0, start).concat(changed, permissions.slice(end));
}

/** Returns the positions of the permissions that begin at `key`. If there are none, that is where they belong. */
function findPermissionsOfKey(permissions: readonly Permission[], key: Uint8Array): { start: number; end: number } {
  let start = 0;
  for (let high = permissions.length; start < high; ) {
    const middle = (start + high) >>> 1;
    if (compareBytes((permissions[middle] as Permission).key, key) < 0) start = middle + 1;
    else high = middle;
  }
  let end = start;
  while (end < permissions.length && equalBytes((permissions[end] as Permission).key, key)) end += 1;
  return { start, end };
}

/** Whether two permissions have exactly the same range, so that one replaces the other. */
function isSameRange(
  left: { readonly key: Uint8Array; readonly range_end: Uint8Array },
  right: { readonly key: Uint8Array; readonly range_end: Uint8Array },
): boolean {
  return equalBytes(left.key, right.key) && equalBytes(left.range_end, right.range_end);
}
