/**
 * Compares the users and roles of two clusters.
 *
 * They are not copied, because no call returns a password. For the same reason, passwords are compared only through the
 * auth revision, which a snapshot keeps and every change of a user or role raises by one.
 */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { utf8Decode } from '../../../base/bytes.js';
import { formatList } from '../../../base/prose.js';
import type { AuthStatus } from '../../../client/admin/auth.js';
import { type EtcdClient, EtcdError, GrpcCode } from '../../../client/client.js';
import { DataDirectory } from '../../../host/data/directory.js';
import { temporaryPath } from '../../../host/data/temporary.js';
import { forEachConcurrently } from '../../../runtime/concurrency.js';
import { Database } from '../../../snapshot/bbolt/database.js';
import { SnapshotFile } from '../../../snapshot/file.js';

/** The number of users and roles that a message names. */
const NAMES_MAX = 10;

/** Returns the difference between the users and roles of both clusters, with its remedy; undefined if there is none. */
export async function findAuthDifference(source: EtcdClient, target: EtcdClient): Promise<string | undefined> {
  try {
    return await compare(source, target);
  } catch (error) {
    if (!(error instanceof EtcdError && error.code === GrpcCode.PermissionDenied)) throw error;
    return `cannot compare users and roles: ${error.message}; connect to both clusters as a user with the role root`;
  }
}

async function compare(source: EtcdClient, target: EtcdClient): Promise<string | undefined> {
  const [wanted, found] = await Promise.all([readGrants(source), readGrants(target)]);
  const differences = [...new Set([...wanted.keys(), ...found.keys()])].sort().flatMap(name => {
    if (!found.has(name)) return `${name} is missing at --to`;
    if (!wanted.has(name)) return `${name} exists only at --to`;
    return wanted.get(name) === found.get(name) ? [] : `${name} has other grants at --to`;
  });
  if (differences.length > 0) {
    const more = differences.length > NAMES_MAX ? [`${differences.length - NAMES_MAX} more differ`] : [];
    return `${formatList([...differences.slice(0, NAMES_MAX), ...more])}; repeat the source's changes there with etcdctl`;
  }
  // Without users, there is no password, and authentication cannot be enabled.
  if (![...wanted.keys()].some(name => name.startsWith('user '))) return undefined;
  const [from, to] = await Promise.all([readStatus(source), readStatus(target)]);
  if (from.enabled !== to.enabled) {
    const side = from.enabled ? 'the source' : '--to';
    return `authentication is enabled only at ${side}; run etcdctl auth enable at the other cluster`;
  }
  if (from.revision === to.revision) return undefined;
  return (
    `the users, roles and grants are equal, but a password may differ, because the auth revision is ${from.revision} ` +
    `at the source and ${to.revision} at --to; repeat any change of a password with etcdctl user passwd`
  );
}

/** Returns the roles of each `user "NAME"` and the permissions of each `role "NAME"`, as comparable text. */
async function readGrants(client: EtcdClient): Promise<Map<string, string>> {
  const grants = new Map<string, string>();
  await forEachConcurrently(await client.user.list(), async name => {
    grants.set(`user ${JSON.stringify(name)}`, JSON.stringify((await client.user.get(name)).sort()));
  });
  await forEachConcurrently(await client.role.list(), async name => {
    const permissions = (await client.role.get(name)).map(
      ({ type, keyBytes, rangeEndBytes }) => `${type} [${keyBytes.join()}] [${rangeEndBytes.join()}]`,
    );
    grants.set(`role ${JSON.stringify(name)}`, permissions.sort().join());
  });
  return grants;
}

async function readStatus(client: EtcdClient): Promise<AuthStatus> {
  try {
    return await client.auth.status();
  } catch (error) {
    if (!(error instanceof EtcdError && error.code === GrpcCode.Unimplemented)) throw error;
  }
  // etcd 3.4 has the status only in its snapshot.
  const scratch = DataDirectory.lock(temporaryPath(), { ephemeral: true });
  try {
    const path = join(scratch.path, 'snapshot.db');
    await writeFile(path, readSnapshotBytes(client), { mode: 0o600 });
    return readStoredStatus(path);
  } finally {
    scratch.close();
  }
}

async function* readSnapshotBytes(client: EtcdClient): AsyncGenerator<Uint8Array, void> {
  for await (const { bytes } of client.snapshot()) yield bytes;
}

function readStoredStatus(path: string): AuthStatus {
  const file = SnapshotFile.open(path);
  try {
    const status = { enabled: false, revision: 0 };
    for (const bucket of Database.open(file).buckets()) {
      if (utf8Decode(bucket.name) !== 'auth') continue;
      for (const [key, value] of bucket.entries()) {
        if (utf8Decode(key) === 'authEnabled') status.enabled = value[0] === 1;
        if (utf8Decode(key) === 'authRevision') status.revision = Number(Buffer.from(value).readBigUInt64BE());
      }
    }
    return status;
  } finally {
    file.close();
  }
}
