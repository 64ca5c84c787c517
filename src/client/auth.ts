/**
 * Users, roles and what they may do.
 *
 *     await client.user.add('root', 'secret');
 *     await client.user.grantRole('root', 'root');
 *     await client.role.add('readers');
 *     await client.role.grantPermission('readers', { prefix: 'public/' }, 'read');
 *     await client.user.add('ann', 'wonder');
 *     await client.user.grantRole('ann', 'readers');
 *     await client.auth.enable();                      // from here on every call needs a user
 *
 * Who may do this with auth on is a user with the role root, or the program that runs the cluster.
 */

import { Method } from '../wire/methods.js';
import { decode, encode, type Message } from '../wire/schema.js';
import { checkArgument } from './arguments.js';
import { call, noRequest, nothing } from './call.js';
import type { CallOptions, Channel } from './channel.js';
import { withText } from './display.js';
import { boundsOf, type Range } from './ranges.js';
import { oneOf, STRING } from './rules.js';

export type PermissionType = 'read' | 'write' | 'readwrite';

const permissionTypes: readonly PermissionType[] = ['read', 'write', 'readwrite'];

/** What a role may do, with which keys. */
export interface Permission {
  readonly type: PermissionType;
  readonly keyBytes: Uint8Array;
  /** Empty: the one key; a zero byte: every key from there on; otherwise the first key behind the range. */
  readonly rangeEndBytes: Uint8Array;
}

export interface AuthStatus {
  readonly enabled: boolean;
  /** Raised by every change of users, roles and permissions. */
  readonly revision: number;
}

/** Auth as a whole. */
export class Auth {
  readonly #channel: Channel;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** Refused until there is a user `root` with the role `root`. */
  enable(options?: CallOptions): Promise<void> {
    return call(this.#channel, Method.AuthEnable, options, { encode: noRequest, decode: nothing });
  }

  disable(options?: CallOptions): Promise<void> {
    return call(this.#channel, Method.AuthDisable, options, { encode: noRequest, decode: nothing });
  }

  status(options?: CallOptions): Promise<AuthStatus> {
    return call(this.#channel, Method.AuthStatus, options, {
      encode: noRequest,
      decode: response => {
        const { enabled, authRevision } = decode('etcdserverpb.AuthStatusResponse', response);
        return { enabled, revision: Number(authRevision) };
      },
    });
  }

  /** A token for a user, to be sent as metadata `token`; `connect({ username, password })` does this by itself. */
  authenticate(name: string, password: string, options?: CallOptions): Promise<string> {
    return call(this.#channel, Method.Authenticate, options, {
      encode: () => encode('etcdserverpb.AuthenticateRequest', texts({ name, password })),
      decode: response => decode('etcdserverpb.AuthenticateResponse', response).token,
    });
  }
}

export class Users {
  readonly #channel: Channel;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** Without a password the user can only come with a client certificate of that name. */
  add(name: string, password: string | undefined, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserAdd, options, () => {
      const withPassword = password === undefined ? { options: { no_password: true } } : texts({ password });
      return encode('etcdserverpb.AuthUserAddRequest', { options: {}, ...texts({ name }), ...withPassword });
    });
  }

  /** The user's roles, sorted. */
  get(name: string, options?: CallOptions): Promise<string[]> {
    return call(this.#channel, Method.UserGet, options, {
      encode: () => encode('etcdserverpb.AuthUserGetRequest', texts({ name })),
      decode: response => decode('etcdserverpb.AuthUserGetResponse', response).roles,
    });
  }

  /** Names, sorted. */
  list(options?: CallOptions): Promise<string[]> {
    return call(this.#channel, Method.UserList, options, {
      encode: noRequest,
      decode: response => decode('etcdserverpb.AuthUserListResponse', response).users,
    });
  }

  delete(name: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserDelete, options, () =>
      encode('etcdserverpb.AuthUserDeleteRequest', texts({ name })),
    );
  }

  /** The user's tokens end with it. */
  changePassword(name: string, password: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserChangePassword, options, () =>
      encode('etcdserverpb.AuthUserChangePasswordRequest', texts({ name, password })),
    );
  }

  grantRole(user: string, role: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserGrantRole, options, () =>
      encode('etcdserverpb.AuthUserGrantRoleRequest', texts({ user, role })),
    );
  }

  revokeRole(user: string, role: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.UserRevokeRole, options, () => {
      const { user: name, role: revoked } = texts({ user, role });
      return encode('etcdserverpb.AuthUserRevokeRoleRequest', { name, role: revoked });
    });
  }

  #change(method: Method, options: CallOptions | undefined, encode: () => Uint8Array): Promise<void> {
    return call(this.#channel, method, options, { encode, decode: nothing });
  }
}

export class Roles {
  readonly #channel: Channel;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  add(name: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleAdd, options, () => encode('etcdserverpb.AuthRoleAddRequest', texts({ name })));
  }

  get(role: string, options?: CallOptions): Promise<Permission[]> {
    return call(this.#channel, Method.RoleGet, options, {
      encode: () => encode('etcdserverpb.AuthRoleGetRequest', texts({ role })),
      decode: response => decode('etcdserverpb.AuthRoleGetResponse', response).perm.map(permissionOf),
    });
  }

  /** Names, sorted. */
  list(options?: CallOptions): Promise<string[]> {
    return call(this.#channel, Method.RoleList, options, {
      encode: noRequest,
      decode: response => decode('etcdserverpb.AuthRoleListResponse', response).roles,
    });
  }

  delete(role: string, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleDelete, options, () =>
      encode('etcdserverpb.AuthRoleDeleteRequest', texts({ role })),
    );
  }

  /** The same range granted again takes the new type. */
  grantPermission(name: string, range: Range, type: PermissionType, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleGrantPermission, options, () => {
      const { key, rangeEnd } = boundsOf(range);
      const permType = permissionTypes.indexOf(checkArgument(type, 'type', oneOf(permissionTypes)));
      const perm = { permType, key, range_end: rangeEnd };
      return encode('etcdserverpb.AuthRoleGrantPermissionRequest', { ...texts({ name }), perm });
    });
  }

  /** Takes back what was granted for exactly this range. */
  revokePermission(role: string, range: Range, options?: CallOptions): Promise<void> {
    return this.#change(Method.RoleRevokePermission, options, () => {
      const { key, rangeEnd } = boundsOf(range);
      return encode('etcdserverpb.AuthRoleRevokePermissionRequest', { ...texts({ role }), key, range_end: rangeEnd });
    });
  }

  #change(method: Method, options: CallOptions | undefined, encode: () => Uint8Array): Promise<void> {
    return call(this.#channel, method, options, { encode, decode: nothing });
  }
}

function permissionOf({ permType, key, range_end }: Message<'authpb.Permission'>): Permission {
  return withText({ type: permissionTypes[permType] ?? 'read', keyBytes: key, rangeEndBytes: range_end });
}

/** The same names and passwords; throws TypeError for one that is no text. */
function texts<Names extends Readonly<Record<string, string>>>(names: Names): Names {
  for (const [argument, value] of Object.entries(names)) checkArgument(value, argument, STRING);
  return names;
}
