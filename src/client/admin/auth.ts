/** The client's API for authentication, users and roles. */

import { oneOf, STRING } from '../../runtime/value-rules.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type Message } from '../../wire/schema.js';
import { checkArgument } from '../arguments.js';
import { call, encodeEmpty, ignoreResponse } from '../call.js';
import type { CallOptions, Channel } from '../channel.js';
import { withText } from '../display.js';
import { parseRange, type Range } from '../kv/ranges.js';
import { checkText } from '../text.js';

/** The kind of access that a permission grants. */
export type PermissionType = 'read' | 'write' | 'readwrite';

const PERMISSION_TYPES: readonly PermissionType[] = ['read', 'write', 'readwrite'];

/** A role's permission for a key or a range of keys. */
export interface Permission {
  /** The kind of access. */
  readonly type: PermissionType;
  /** The key, or the first key of the range. */
  readonly keyBytes: Uint8Array;
  /** The exclusive end of the range. Empty for a single key; one zero byte for all keys from `keyBytes` on. */
  readonly rangeEndBytes: Uint8Array;
}

/** The result of {@link Auth.status}. */
export interface AuthStatus {
  /** True if authentication is enabled. */
  readonly enabled: boolean;
  /** The auth revision, which increases with every change to users, roles and permissions. */
  readonly revision: number;
}

/**
 * Enables and disables authentication. Available as `client.auth`.
 *
 * While authentication is enabled, managing it requires a user with the `root` role, or the in-process client of the
 * program that runs the cluster. Methods reject with {@link EtcdError} if the request fails, and with `TypeError` for
 * an invalid argument.
 *
 * @example
 * await client.user.add('root', 'secret');
 * await client.user.grantRole('root', 'root');
 * await client.auth.enable(); // from now on, every call needs a user
 */
export class Auth {
  readonly #channel: Channel;

  /** @internal */
  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /**
   * Enables authentication.
   *
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} unless a user `root` with the role `root` exists.
   */
  enable(options?: CallOptions): Promise<void> {
    return call(this.#channel, Method.AuthEnable, options, { encode: encodeEmpty, decode: ignoreResponse });
  }

  /**
   * Disables authentication.
   *
   * @param options - Abort signal and timeout.
   */
  disable(options?: CallOptions): Promise<void> {
    return call(this.#channel, Method.AuthDisable, options, { encode: encodeEmpty, decode: ignoreResponse });
  }

  /**
   * Reads the authentication status.
   *
   * @param options - Abort signal and timeout.
   * @returns Whether authentication is enabled, and the auth revision.
   */
  status(options?: CallOptions): Promise<AuthStatus> {
    return call(this.#channel, Method.AuthStatus, options, {
      encode: encodeEmpty,
      decode: response => {
        const { enabled, authRevision } = decode('etcdserverpb.AuthStatusResponse', response);
        return { enabled, revision: Number(authRevision) };
      },
    });
  }

  /**
   * Exchanges a user name and password for a token. `connect({ username, password })` does this automatically.
   *
   * @param name - The user name.
   * @param password - The user's password.
   * @param options - Abort signal and timeout.
   * @returns The token, to be sent as the gRPC metadata `token`.
   * @throws {@link EtcdError} if the credentials are invalid or authentication is disabled.
   */
  authenticate(name: string, password: string, options?: CallOptions): Promise<string> {
    return call(this.#channel, Method.Authenticate, options, {
      encode: () => encode('etcdserverpb.AuthenticateRequest', checkStrings({ name, password })),
      decode: response => decode('etcdserverpb.AuthenticateResponse', response).token,
    });
  }
}

/**
 * Manages users. Available as `client.user`. See {@link Auth} for the required role and the errors.
 *
 * @example
 * await client.user.add('ann', 'wonder');
 * await client.user.grantRole('ann', 'readers');
 */
export class Users {
  readonly #channel: Channel;

  /** @internal */
  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /**
   * Creates a user.
   *
   * @param name - The user name.
   * @param password - The password. If undefined, the user can authenticate only with a client certificate whose common
   *   name is `name`.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the user already exists.
   */
  add(name: string, password: string | undefined, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserAdd, options, () => {
      const withPassword = password === undefined ? { options: { no_password: true } } : checkStrings({ password });
      return encode('etcdserverpb.AuthUserAddRequest', { options: {}, ...checkStrings({ name }), ...withPassword });
    });
  }

  /**
   * Reads a user's roles.
   *
   * @param name - The user name.
   * @param options - Abort signal and timeout.
   * @returns The names of the roles, sorted.
   * @throws {@link EtcdError} if the user does not exist.
   */
  get(name: string, options?: CallOptions): Promise<string[]> {
    return call(this.#channel, Method.UserGet, options, {
      encode: () => encode('etcdserverpb.AuthUserGetRequest', checkStrings({ name })),
      decode: response => decode('etcdserverpb.AuthUserGetResponse', response).roles,
    });
  }

  /**
   * Lists all users.
   *
   * @param options - Abort signal and timeout.
   * @returns The user names, sorted.
   */
  list(options?: CallOptions): Promise<string[]> {
    return call(this.#channel, Method.UserList, options, {
      encode: encodeEmpty,
      decode: response => decode('etcdserverpb.AuthUserListResponse', response).users,
    });
  }

  /**
   * Deletes a user.
   *
   * @param name - The user name.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the user does not exist.
   */
  delete(name: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserDelete, options, () =>
      encode('etcdserverpb.AuthUserDeleteRequest', checkStrings({ name })),
    );
  }

  /**
   * Changes a user's password, which invalidates the user's tokens.
   *
   * @param name - The user name.
   * @param password - The new password.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the user does not exist.
   */
  changePassword(name: string, password: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserChangePassword, options, () =>
      encode('etcdserverpb.AuthUserChangePasswordRequest', checkStrings({ name, password })),
    );
  }

  /**
   * Grants a role to a user.
   *
   * @param user - The user name.
   * @param role - The role name.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the user or the role does not exist.
   */
  grantRole(user: string, role: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserGrantRole, options, () =>
      encode('etcdserverpb.AuthUserGrantRoleRequest', checkStrings({ user, role })),
    );
  }

  /**
   * Revokes a role from a user.
   *
   * @param user - The user name.
   * @param role - The role name.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the user does not exist or does not have the role.
   */
  revokeRole(user: string, role: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserRevokeRole, options, () => {
      const { user: name, role: revoked } = checkStrings({ user, role });
      return encode('etcdserverpb.AuthUserRevokeRoleRequest', { name, role: revoked });
    });
  }

  #change(method: Method, options: CallOptions | undefined, encode: () => Uint8Array): Promise<void> {
    return call(this.#channel, method, options, { encode, decode: ignoreResponse });
  }
}

/**
 * Manages roles and their permissions. Available as `client.role`. See {@link Auth} for the required role and the
 * errors.
 *
 * @example
 * await client.role.add('readers');
 * await client.role.grantPermission('readers', { prefix: 'public/' }, 'read');
 */
export class Roles {
  readonly #channel: Channel;

  /** @internal */
  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /**
   * Creates a role without permissions.
   *
   * @param name - The role name.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the role already exists.
   */
  add(name: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleAdd, options, () =>
      encode('etcdserverpb.AuthRoleAddRequest', checkStrings({ name })),
    );
  }

  /**
   * Reads a role's permissions.
   *
   * @param role - The role name.
   * @param options - Abort signal and timeout.
   * @returns The permissions that were granted to the role.
   * @throws {@link EtcdError} if the role does not exist.
   */
  get(role: string, options?: CallOptions): Promise<Permission[]> {
    return call(this.#channel, Method.RoleGet, options, {
      encode: () => encode('etcdserverpb.AuthRoleGetRequest', checkStrings({ role })),
      decode: response => decode('etcdserverpb.AuthRoleGetResponse', response).perm.map(toPermission),
    });
  }

  /**
   * Lists all roles.
   *
   * @param options - Abort signal and timeout.
   * @returns The role names, sorted.
   */
  list(options?: CallOptions): Promise<string[]> {
    return call(this.#channel, Method.RoleList, options, {
      encode: encodeEmpty,
      decode: response => decode('etcdserverpb.AuthRoleListResponse', response).roles,
    });
  }

  /**
   * Deletes a role and revokes it from all users.
   *
   * @param role - The role name.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the role does not exist.
   */
  delete(role: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleDelete, options, () =>
      encode('etcdserverpb.AuthRoleDeleteRequest', checkStrings({ role })),
    );
  }

  /**
   * Grants a role access to a key or range. Granting the same range again replaces its permission type.
   *
   * @param name - The role name.
   * @param range - The key or range.
   * @param type - The kind of access.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the role does not exist.
   */
  grantPermission(name: string, range: Range, type: PermissionType, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleGrantPermission, options, () => {
      const { key, rangeEnd } = parseRange(range);
      const permType = PERMISSION_TYPES.indexOf(checkArgument(type, 'type', oneOf(PERMISSION_TYPES)));
      const perm = { permType, key, range_end: rangeEnd };
      return encode('etcdserverpb.AuthRoleGrantPermissionRequest', { ...checkStrings({ name }), perm });
    });
  }

  /**
   * Revokes a permission from a role.
   *
   * @param role - The role name.
   * @param range - The key or range, exactly as it was granted.
   * @param options - Abort signal and timeout.
   * @throws {@link EtcdError} if the role does not exist or has no permission for this range.
   */
  revokePermission(role: string, range: Range, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleRevokePermission, options, () => {
      const { key, rangeEnd } = parseRange(range);
      return encode('etcdserverpb.AuthRoleRevokePermissionRequest', {
        ...checkStrings({ role }),
        key,
        range_end: rangeEnd,
      });
    });
  }

  #change(method: Method, options: CallOptions | undefined, encode: () => Uint8Array): Promise<void> {
    return call(this.#channel, method, options, { encode, decode: ignoreResponse });
  }
}

function toPermission({ permType, key, range_end }: Message<'authpb.Permission'>): Permission {
  return withText({ type: PERMISSION_TYPES[permType] ?? 'read', keyBytes: key, rangeEndBytes: range_end });
}

/** Returns `names` unchanged. Throws a TypeError if one of its values is not valid text. */
function checkStrings<Names extends Readonly<Record<string, string>>>(names: Names): Names {
  for (const [argument, value] of Object.entries(names)) checkText(checkArgument(value, argument, STRING), argument);
  return names;
}
