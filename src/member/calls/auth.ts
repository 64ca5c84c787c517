/**
 * The Auth service inside a member. As in etcd, all its requests go through the log, even read-only ones. Both the
 * response and the permission check therefore reflect the state when the entry is applied.
 *
 *     AuthPassword  ─> confirmed read ─> the data that the host needs to verify a password        host only
 *     Authenticate  ─> entry ─> token; rejected if the users have changed since
 *     all others    ─> entry with the principal's identity ─> response
 */
import { encodePasswordInfo, splitRevision, withRevision } from '../../transport/authentication.js';
import { type Principal, SERVER_PRINCIPAL } from '../../transport/principal.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { InternalField } from '../../wire/internal.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, type MessageName } from '../../wire/schema.js';
import { NAME_BYTES_MAX } from '../../wire/stored-keys.js';
import type { Reply } from '../apply/reply.js';
import type { AuthStore } from '../auth/auth-store.js';

/** The log entry for a call. */
interface AuthProposal {
  readonly field: InternalField;
  readonly body: Uint8Array;
  /** Only for a login: the auth revision at which the password was compared. */
  readonly authRevision?: number;
}

const AUTH_REQUESTS: ReadonlyMap<number, readonly [InternalField, MessageName]> = new Map<
  number,
  readonly [InternalField, MessageName]
>([
  [Method.AuthEnable, [InternalField.AuthEnable, 'etcdserverpb.AuthEnableRequest']],
  [Method.AuthDisable, [InternalField.AuthDisable, 'etcdserverpb.AuthDisableRequest']],
  [Method.AuthStatus, [InternalField.AuthStatus, 'etcdserverpb.AuthStatusRequest']],
  [Method.UserAdd, [InternalField.AuthUserAdd, 'etcdserverpb.AuthUserAddRequest']],
  [Method.UserGet, [InternalField.AuthUserGet, 'etcdserverpb.AuthUserGetRequest']],
  [Method.UserList, [InternalField.AuthUserList, 'etcdserverpb.AuthUserListRequest']],
  [Method.UserDelete, [InternalField.AuthUserDelete, 'etcdserverpb.AuthUserDeleteRequest']],
  [Method.UserChangePassword, [InternalField.AuthUserChangePassword, 'etcdserverpb.AuthUserChangePasswordRequest']],
  [Method.UserGrantRole, [InternalField.AuthUserGrantRole, 'etcdserverpb.AuthUserGrantRoleRequest']],
  [Method.UserRevokeRole, [InternalField.AuthUserRevokeRole, 'etcdserverpb.AuthUserRevokeRoleRequest']],
  [Method.RoleAdd, [InternalField.AuthRoleAdd, 'etcdserverpb.AuthRoleAddRequest']],
  [Method.RoleGet, [InternalField.AuthRoleGet, 'etcdserverpb.AuthRoleGetRequest']],
  [Method.RoleList, [InternalField.AuthRoleList, 'etcdserverpb.AuthRoleListRequest']],
  [Method.RoleDelete, [InternalField.AuthRoleDelete, 'etcdserverpb.AuthRoleDeleteRequest']],
  [Method.RoleGrantPermission, [InternalField.AuthRoleGrantPermission, 'etcdserverpb.AuthRoleGrantPermissionRequest']],
  [
    Method.RoleRevokePermission,
    [InternalField.AuthRoleRevokePermission, 'etcdserverpb.AuthRoleRevokePermissionRequest'],
  ],
]);

/**
 * Returns the log entry for a call of the Auth service, or an error. Throws ProtoError if the request cannot be
 * decoded, because every member must be able to read the entry.
 */
export function createAuthProposal(
  method: number,
  payload: Uint8Array,
  principal: Principal | undefined,
): AuthProposal | EtcdErrorCode {
  if (method === Method.Authenticate) {
    if (principal !== SERVER_PRINCIPAL) return EtcdErrorCode.UnknownMethod;
    const { revision, message } = splitRevision(payload);
    decode('etcdserverpb.InternalAuthenticateRequest', message);
    return { field: InternalField.Authenticate, body: message, authRevision: revision };
  }
  const entry = AUTH_REQUESTS.get(method);
  if (entry === undefined) return EtcdErrorCode.UnknownMethod;
  const [field, message] = entry;
  const request = decode(message, payload);
  // Other requests accept a longer name, so that a user or role from an earlier release can be deleted.
  const addsName = method === Method.UserAdd || method === Method.RoleAdd;
  if (addsName && Buffer.byteLength((request as { name: string }).name) > NAME_BYTES_MAX)
    return EtcdErrorCode.NameTooLong;
  return { field, body: withoutPassword(method, payload) };
}

/** Makes sure that no plaintext password reaches the log. The host has already replaced the password by a hash. */
function withoutPassword(method: number, payload: Uint8Array): Uint8Array {
  if (method === Method.UserAdd) {
    const request = decode('etcdserverpb.AuthUserAddRequest', payload);
    if (request.password !== '') return encode('etcdserverpb.AuthUserAddRequest', { ...request, password: '' });
  } else if (method === Method.UserChangePassword) {
    const request = decode('etcdserverpb.AuthUserChangePasswordRequest', payload);
    if (request.password !== '')
      return encode('etcdserverpb.AuthUserChangePasswordRequest', { ...request, password: '' });
  }
  return payload;
}

/** Returns the response to a login. The login fails if users have changed since its password was verified. */
export function loginReply(reply: Reply, comparedAt: number, { revision }: AuthStore): Reply {
  if (!('ok' in reply)) return reply;
  if (revision !== comparedAt) return { error: EtcdErrorCode.AuthOldRevision };
  return { ok: withRevision(revision, reply.ok) };
}

/** Encodes the response to AuthPassword. */
export function encodePasswordResponse(userName: string, auth: AuthStore): Uint8Array {
  const user = auth.user(userName);
  return encodePasswordInfo({
    enabled: auth.enabled,
    hash: Buffer.from(user?.password ?? []).toString('utf8'),
    noPassword: user?.options?.no_password ?? false,
    revision: auth.revision,
  });
}
