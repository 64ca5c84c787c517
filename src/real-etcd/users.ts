/**
 * Saves and restores the users and roles of a real etcd. Its API reveals no password, so a user can be added again only
 * if the password has passed through the cluster's own clients (admin.ts).
 */
import { type EtcdClient, EtcdError, GrpcCode, type Permission, type Range } from '../client/client.js';
import { hasEtcdMessage } from '../client/errors.js';
import { forEachConcurrently } from '../runtime/concurrency.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { createUnsupportedError } from './unsupported.js';

interface SavedUser {
  readonly name: string;
  readonly roles: readonly string[];
  /** Undefined if it is unknown. `text` is undefined for a user without a password. */
  readonly password: { readonly text: string | undefined } | undefined;
}

export interface SavedUsers {
  readonly isEnabled: boolean;
  readonly users: readonly SavedUser[];
  readonly roles: readonly { readonly name: string; readonly permissions: readonly Permission[] }[];
}

/** Returns a text that changes with any user, role or password. Resolves with undefined on etcd 3.4, which has none. */
export async function readAuthVersion(client: EtcdClient): Promise<string | undefined> {
  try {
    const { enabled, revision } = await client.auth.status();
    return `${enabled} ${revision}`;
  } catch (error) {
    if (error instanceof EtcdError && error.code === GrpcCode.Unimplemented) return undefined;
    throw error;
  }
}

export async function saveUsers(
  client: EtcdClient,
  passwords: ReadonlyMap<string, string | undefined>,
): Promise<SavedUsers> {
  const isEnabled = (await tryLogIn(client, '', '')) !== 'disabled';
  const saveUser = async (name: string): Promise<SavedUser> => {
    const text = passwords.get(name);
    // Another client may have changed the password since.
    const isKnown = passwords.has(name) && (text === undefined || (await tryLogIn(client, name, text)) !== 'failed');
    return { name, roles: await client.user.get(name), password: isKnown ? { text } : undefined };
  };
  const saveRole = async (name: string) => ({ name, permissions: name === 'root' ? [] : await client.role.get(name) });
  const users = await Promise.all((await client.user.list()).map(saveUser));
  return { isEnabled, users, roles: await Promise.all((await client.role.list()).map(saveRole)) };
}

/** Replaces all users and roles. Rejects with StartError, before any change, if a password is unknown. */
export async function restoreUsers(client: EtcdClient, { isEnabled, users, roles }: SavedUsers): Promise<void> {
  const unknown = users.find(({ password }) => password === undefined);
  if (unknown !== undefined) {
    const feature = `a reset of the user "${unknown.name}", whose password another client has set,`;
    throw createUnsupportedError(feature, "add the user with the fixture's client, or in setup");
  }
  const [oldUsers, oldRoles] = await Promise.all([client.user.list(), client.role.list()]);
  if (oldUsers.length > 0) await client.auth.disable();
  await forEachConcurrently(oldUsers, name => client.user.delete(name));
  await forEachConcurrently(oldRoles, name => client.role.delete(name));
  await forEachConcurrently(roles, async ({ name, permissions }) => {
    await client.role.add(name);
    for (const permission of permissions) await client.role.grantPermission(name, rangeOf(permission), permission.type);
  });
  await forEachConcurrently(users, async ({ name, password, roles: granted }) => {
    await client.user.add(name, password?.text);
    for (const role of granted) await client.user.grantRole(name, role);
  });
  if (isEnabled) await client.auth.enable();
}

function rangeOf({ keyBytes, rangeEndBytes }: Permission): Range {
  return rangeEndBytes.length === 0 ? keyBytes : { from: keyBytes, to: rangeEndBytes };
}

async function tryLogIn(client: EtcdClient, name: string, password: string): Promise<'passed' | 'failed' | 'disabled'> {
  try {
    await client.auth.authenticate(name, password);
    return 'passed';
  } catch (error) {
    if (hasEtcdMessage(error, EtcdErrorCode.AuthNotEnabled)) return 'disabled';
    if (hasEtcdMessage(error, EtcdErrorCode.AuthFailed)) return 'failed';
    throw error;
  }
}
