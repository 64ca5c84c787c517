/**
 * Creates the data directory of a new cluster from a snapshot file of kvorum or etcd.
 *
 *     DIR.restoring: locked, emptied -> stores made (in a task thread) -> cluster.json -> renamed to DIR -> unlocked
 *
 * Only the rename is visible. If the process is killed before it, DIR does not exist, and the next restore starts again
 * in DIR.restoring. After it, DIR has a complete cluster with the state of the snapshot.
 */
import { readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { MessageChannel } from 'node:worker_threads';
import type { RestoredSnapshot, RestoreProgress, RestoreTask } from '../../transport/tasks.js';
import { bootstrapIds } from '../../wire/ids.js';
import { prepareStoreThreads } from '../process.js';
import { StartError } from '../start-error.js';
import { runTask } from '../tasks.js';
import { DataDirectory } from './directory.js';

export interface RestoreOptions {
  /** The snapshot file. */
  readonly file: string;
  /** Must not exist or must be empty. */
  readonly dataDir: string;
  readonly members: readonly { readonly name: string; readonly peerUrls: readonly string[] }[];
  readonly token: string;
  readonly skipHashCheck?: boolean;
  /** Raises the revision by this number and marks all earlier revisions as compacted; default 0. */
  readonly bumpRevision?: number;
  /** Whether the data are synced to disk; default true. */
  readonly durable?: boolean;
  /** --quota-backend-bytes of the new cluster. */
  readonly quotaBackendBytes?: number;
  readonly onProgress?: (progress: RestoreProgress) => void;
}

export type { RestoredSnapshot, RestoreProgress };

/** Rejects with StartError, one line. There is then no data directory. */
export async function restoreSnapshot(options: RestoreOptions): Promise<RestoredSnapshot> {
  const dataDir = resolve(options.dataDir);
  refuseExisting(dataDir);
  const { clusterId, memberIds } = bootstrapIds(
    options.members.map(member => member.peerUrls),
    options.token,
  );
  const members = options.members.map((member, at) => ({ ...member, id: memberIds[at] as bigint }));
  const directory = DataDirectory.open(`${dataDir}.restoring`, { ephemeral: true });
  try {
    directory.clear();
    const restored = await makeStores(options, directory.path, clusterId, members);
    directory.record({
      clusterId: clusterId.toString(16),
      token: options.token,
      members: members.map(({ id, name, peerUrls }) => ({ id: id.toString(16), name, peerUrls })),
      complete: true,
    });
    publish(directory, dataDir);
    return restored;
  } finally {
    directory.close();
  }
}

async function makeStores(
  options: RestoreOptions,
  directory: string,
  clusterId: bigint,
  members: RestoreTask['members'],
): Promise<RestoredSnapshot> {
  prepareStoreThreads();
  const { port1: progress, port2: port } = new MessageChannel();
  progress.on('message', (message: RestoreProgress) => options.onProgress?.(message));
  try {
    return await runTask('restoreSnapshot', {
      path: options.file,
      directory,
      clusterId,
      members,
      skipHashCheck: options.skipHashCheck ?? false,
      bumpRevision: options.bumpRevision ?? 0,
      durable: options.durable ?? true,
      quotaBackendBytes: options.quotaBackendBytes ?? 0,
      port,
    } satisfies RestoreTask);
  } finally {
    progress.close();
  }
}

/**
 * The lock moves with the directory and is released last, so that no process can use the directory before the rename.
 */
function publish(directory: DataDirectory, dataDir: string): void {
  const from = directory.path;
  try {
    directory.publish(dataDir);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOTEMPTY' || code === 'EEXIST' || code === 'ENOTDIR') refuseExisting(dataDir);
    throw new StartError('KVORUM_FILE_ACCESS', `cannot rename ${from} to ${dataDir}: ${code}`);
  }
}

/** etcd's text, and what to do. */
function refuseExisting(dataDir: string): void {
  let names: string[] | undefined;
  try {
    names = readdirSync(dataDir);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
  }
  if (names?.length === 0) return;
  throw new StartError(
    'KVORUM_DATA_DIR_MISMATCH',
    `data-dir "${dataDir}" not empty or could not be read; a restore makes a new one`,
  );
}
