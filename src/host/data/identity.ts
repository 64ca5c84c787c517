/**
 * Decides whether a data directory is new, the same as at its last start, moved, or a copy.
 *
 * An identity is a random id with the path at which the directory was last started. At another path, the directory is a
 * copy if the recorded path still has that identity, and otherwise it was moved. Recorded inode numbers would not do:
 * unpacking an archive changes them, and so do some mounts of FUSE.
 */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../runtime/file-errors.js';
import { type FileContent, isSamePath, readJsonFile } from './files.js';

/** Not hidden, so that `rm -r DIR/*` and `mv DIR/* OTHER` treat it like the data. */
export const IDENTITY_FILE = 'kvorum-directory.id';
/** The scheduled backups that the cluster has saved (backup-list.ts). File watchers ignore this extension. */
export const BACKUP_LIST_FILE = 'kvorum-backups.list';

/** An id becomes part of a file name. */
const ID = /^[0-9a-f-]{36}$/;

export type Origin = 'new' | 'same' | 'moved' | 'copied';

export interface Identity {
  /** Undefined in some files of earlier releases. */
  readonly id: string | undefined;
  /** A real path. */
  readonly dataDir: string;
}

/** Returns the origin of the directory at `path`, in which `identity` was found. */
export function findOrigin(path: string, identity: Identity | undefined): Origin {
  if (identity === undefined) return 'new';
  if (isSamePath(identity.dataDir, path)) return 'same';
  try {
    const other = readIdentity(identity.dataDir) ?? readLegacyIdentity(identity.dataDir, BACKUP_LIST_FILE);
    return other?.id === identity.id && other?.dataDir === identity.dataDir ? 'copied' : 'moved';
  } catch {
    // The original may be there, and a copy keeps nothing that belongs to it.
    return 'copied';
  }
}

/** Returns undefined if the directory has none. Throws if its file is not readable or not JSON. */
export function readIdentity(path: string): Identity | undefined {
  return parseIdentity(readJsonFile(join(path, IDENTITY_FILE)));
}

/** Returns the identity that 0.7.0 or an earlier release has recorded in each saved file. Throws like `readIdentity`. */
export function readLegacyIdentity(path: string, file: string): Identity | undefined {
  const content = readJsonFile(join(path, file));
  if (content?.inodes === undefined) return parseIdentity(content);
  // The list of 0.6.0 has the inodes of the directory and of itself.
  const inodes = attempt(() => [path, join(path, file)].map(each => statSync(each, { bigint: true }).ino).join(':'));
  return inodes === content.inodes ? parseIdentity({ ...content, dataDir: path }) : undefined;
}

function parseIdentity({ id, dataDir }: FileContent = {}): Identity | undefined {
  if (typeof dataDir !== 'string') return undefined;
  return { id: typeof id === 'string' && ID.test(id) ? id : undefined, dataDir };
}
