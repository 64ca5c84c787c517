/**
 * Creates the data of a new cluster from a snapshot file of kvorum or etcd, or from the output of etcd's own restore.
 *
 * A task thread builds the stores in a staging directory (staging.ts), while this thread checks the file's digest. If the
 * process is killed, the data directory has either no cluster or a complete one, and the restore can be repeated.
 */

import { existsSync, lstatSync, readdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { MessageChannel } from 'node:worker_threads';
import { STAMP_FILE } from '../../base/format.js';
import { StartError } from '../../base/start-error.js';
import { isNoSpaceError } from '../../runtime/file-errors.js';
import { bootstrapIds } from '../../transport/derived-ids.js';
import type { RestoredSnapshot, RestoreProgress, RestoreTask } from '../../transport/tasks.js';
import { idToHex } from '../../wire/ids.js';
import { compareDigest } from '../output/snapshot-digest.js';
import { prepareStoreThreads } from '../process.js';
import { runTask } from '../tasks.js';
import { type ClusterDescription, memberFolderName } from './description.js';
import { DESCRIPTION_FILE } from './description-file.js';
import { etcdDatabasePath, fingerprintEtcdDatabase } from './etcd-files.js';
import { describeFileError } from './files.js';
import { setAwaitsInitialKeys } from './initial-keys-marker.js';
import { findMemberFile } from './member-directory.js';
import { type Staging, stageInEmptyDirectory, stageInside } from './staging.js';
import { storeFolders } from './unfinished-restore.js';

export interface RestoreOptions {
  /** The snapshot file, or a function that writes it to the given path. */
  readonly file: string | ((path: string) => Promise<void>);
  /** Must not exist or must be empty; `lost+found` does not count. */
  readonly dataDir: string;
  readonly members: readonly { readonly name: string; readonly peerUrls: readonly string[] }[];
  /** The only member whose store is created. */
  readonly standsFor?: string | undefined;
  readonly token: string;
  readonly skipHashCheck?: boolean;
  /** Raises the revision by this number and marks all earlier revisions as compacted; default 0. */
  readonly bumpRevision?: number;
  /** Whether the data are synced to disk; default true. */
  readonly durable?: boolean;
  /** --quota-backend-bytes of the new cluster. */
  readonly quotaBackendBytes?: number;
  /** Marks the new cluster as one that has yet to load its initial keys. */
  readonly awaitsInitialKeys?: boolean;
  readonly onProgress?: (progress: RestoreProgress) => void;
}

/** The identity of a new cluster. With `standsFor`, only that member's store is created. */
export type NewCluster = Pick<ClusterDescription, 'clusterId' | 'token' | 'members' | 'standsFor'>;

type StoreOptions = Omit<RestoreOptions, 'file' | 'dataDir' | 'members' | 'token'>;

/** Restores a snapshot as a new cluster. Rejects with StartError; the data directory is then unchanged. */
export async function restoreSnapshot(options: RestoreOptions): Promise<RestoredSnapshot> {
  const { file, token, standsFor, durable = true } = options;
  const ids = bootstrapIds(
    options.members.map(member => member.peerUrls),
    token,
  );
  const members = options.members.map(({ name, peerUrls }, at) => ({
    id: idToHex(ids.memberIds[at] as bigint),
    name,
    peerUrls,
  }));
  const cluster = { clusterId: idToHex(ids.clusterId), token, members, ...(standsFor !== undefined && { standsFor }) };
  const stage = (path: string): Staging => stageInEmptyDirectory(path, durable);
  return await withStaging(resolve(options.dataDir), stage, async staging => {
    // No member's folder begins with a dot.
    const download = join(staging.path, '.snapshot.db');
    if (typeof file !== 'string') await file(download);
    const restored = await createStores(typeof file === 'string' ? file : download, staging.path, cluster, options);
    rmSync(download, { force: true });
    const { revision, records } = restored;
    setAwaitsInitialKeys(staging.root, options.awaitsInitialKeys === true, durable);
    staging.publish({ ...cluster, complete: true, restored: { revision, records } });
    return restored;
  });
}

/**
 * Imports, in place, a directory for which `pendingEtcdRestore` has returned a cluster. etcd's files stay unchanged.
 * Rejects with StartError.
 */
export function importEtcdRestore(
  dataDir: string,
  cluster: NewCluster,
  options: Pick<RestoreOptions, 'durable' | 'quotaBackendBytes'>,
): Promise<RestoredSnapshot> {
  const stage = (path: string): Staging =>
    stageInside(path, options.durable ?? true, () => checkImportTarget(path, cluster));
  return withStaging(resolve(dataDir), stage, async staging => {
    const fingerprint = fingerprintEtcdDatabase(dataDir);
    // etcd's restore has checked the digest and removed it.
    const storeOptions = { ...options, skipHashCheck: true };
    const restored = await createStores(etcdDatabasePath(dataDir), staging.path, cluster, storeOptions);
    const { revision, records } = restored;
    staging.publish({ ...cluster, complete: true, imported: { revision, records, ...fingerprint } });
    return restored;
  });
}

function checkImportTarget(dataDir: string, cluster: NewCluster): void {
  if (existsSync(join(dataDir, DESCRIPTION_FILE))) {
    throw new StartError('KVORUM_DATA_DIR_IN_USE', `another process has just imported ${dataDir}; start again`);
  }
  // A store under any name shows an earlier import, whose later writes a new one would hide.
  const stores = readdirSync(dataDir).filter(name => existsSync(findMemberFile(join(dataDir, name), STAMP_FILE)));
  for (const folder of [...storeFolders(cluster), ...stores]) {
    const path = join(dataDir, folder);
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) continue;
    throw new StartError(
      'KVORUM_FILE_EXISTS',
      `cannot import the restore of etcd in ${dataDir}: ${path} exists; if it is the store of an earlier import, put ` +
        'its cluster.json back; otherwise move it away, or restore with another --name',
    );
  }
}

/** Runs `build` in a staging directory, and converts file system errors to StartError. */
async function withStaging<Result>(
  dataDir: string,
  stage: (dataDir: string) => Staging,
  build: (staging: Staging) => Promise<Result>,
): Promise<Result> {
  try {
    const staging = stage(dataDir);
    try {
      return await build(staging);
    } finally {
      staging.close();
    }
  } catch (error) {
    const { syscall, path = dataDir } = error as NodeJS.ErrnoException;
    if (syscall === undefined) throw error;
    throw new StartError(
      isNoSpaceError(error) ? 'KVORUM_NO_SPACE' : 'KVORUM_FILE_ACCESS',
      `cannot restore into ${dataDir}: ${syscall} ${path}: ${describeFileError(error)}`,
      { cause: error, remedy: 'choose a writable directory with free space' },
    );
  }
}

async function createStores(
  file: string,
  directory: string,
  { clusterId, members, standsFor }: NewCluster,
  options: StoreOptions,
): Promise<RestoredSnapshot> {
  prepareStoreThreads();
  const { port1: progress, port2: port } = new MessageChannel();
  progress.on('message', (message: RestoreProgress) => options.onProgress?.(message));
  const stored = members.filter(({ name }) => name === (standsFor ?? name));
  try {
    return await runRestore({
      path: file,
      clusterId: BigInt(`0x${clusterId}`),
      members: members.map(member => ({ ...member, id: BigInt(`0x${member.id}`) })),
      stores: stored.map(({ id, name }) => ({
        id: BigInt(`0x${id}`),
        directory: join(directory, memberFolderName(name)),
      })),
      skipHashCheck: options.skipHashCheck ?? false,
      bumpRevision: options.bumpRevision ?? 0,
      durable: options.durable ?? true,
      quotaBackendBytes: options.quotaBackendBytes ?? 0,
      port,
    });
  } finally {
    progress.close();
  }
}

/** Settles only after the task has ended, because the caller then publishes or removes its files. */
async function runRestore(task: RestoreTask): Promise<RestoredSnapshot> {
  const restoring = runTask('restoreSnapshot', task);
  if (task.skipHashCheck) return await restoring;
  // A task that fails checks the digest itself, unless the file is not a database at all.
  const failed = new AbortController();
  restoring.catch(() => failed.abort());
  const [restored, digest] = await Promise.allSettled([restoring, compareDigest(task.path, failed.signal)]);
  if (restored.status === 'rejected') throw restored.reason;
  if (digest.status === 'rejected') throw digest.reason;
  if (digest.value === 'equal') return restored.value;
  throw new StartError(
    'KVORUM_SNAPSHOT_FAILED',
    `${task.path}: SHA-256 digest mismatch: the file is corrupted or was modified`,
  );
}
