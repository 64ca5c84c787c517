/**
 * etcd's files in a data directory. kvorum only reads them.
 *
 *     member/snap/db    the database
 *     member/wal/       the write-ahead log, unless --wal-dir names another directory
 *
 * The output of `etcdctl snapshot restore` can be imported (restore.ts). A directory that an etcd has run on cannot: its
 * log may hold writes that the database lacks, and the user may have named it by mistake.
 */

import { createHash } from 'node:crypto';
import { closeSync, existsSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { isMissingPath, pathExists } from '../../runtime/file-errors.js';
import { peekDescription } from './description.js';
import { DESCRIPTION_FILE } from './description-file.js';
import { type EtcdIdentity, parseRestoredWal } from './etcd-wal.js';
import { describeFileError, shellQuote } from './files.js';
import { isLockedElsewhere } from './lock.js';

const FIRST_WAL_FILE = '0000000000000000-0000000000000000.wal';
/** A restore writes about 100 bytes for each member. */
const WAL_HEAD_BYTES = 64 << 10;
/** Covers both meta pages of bbolt, which change with every commit, at any page size. */
const DATABASE_HEAD_BYTES = 128 << 10;

/** Returns the path of etcd's database in a data directory. */
export function etcdDatabasePath(dataDir: string): string {
  return join(dataDir, 'member', 'snap', 'db');
}

/**
 * Returns the cluster of a directory that etcd's restore has written and that kvorum has not imported yet; undefined for
 * any other directory. Throws StartError if etcd's files are not readable.
 */
export function pendingEtcdRestore(dataDir: string, walDir?: string): EtcdIdentity | undefined {
  return hasCluster(dataDir) ? undefined : readEtcdRestore(dataDir, walDir);
}

/** Whether the restore ran without `--name` and `--initial-cluster`, so that its member is etcd's placeholder. */
export function hasDefaultMembership({ members }: EtcdIdentity): boolean {
  return members.map(({ name, peerUrls }) => `${name}=${peerUrls}`).join() === 'default=http://localhost:2380';
}

/**
 * Returns the number of members for a directory that comes from etcd's restore, before or after the import. Returns
 * undefined for any other directory, and if the restore did not name any member.
 */
export function restoredMemberCount(dataDir: string): number | undefined {
  const pending = pendingEtcdRestore(dataDir);
  if (pending !== undefined) return hasDefaultMembership(pending) ? undefined : pending.members.length;
  const description = peekDescription(dataDir);
  return description?.imported === undefined ? undefined : description.members.length;
}

/** Returns a digest of etcd's database that changes with every commit, and the file's modification time. */
export function fingerprintEtcdDatabase(dataDir: string): { readonly digest: string; readonly modifiedMs: number } {
  const path = etcdDatabasePath(dataDir);
  const digest = createHash('sha1').update(readHead(path, DATABASE_HEAD_BYTES)).digest('hex');
  return { digest, modifiedMs: Math.floor(statSync(path).mtimeMs) };
}

/**
 * Throws StartError if a start would ignore etcd's data in the directory.
 *
 * @param members - The size of the cluster in the suggested command, if it is not the default.
 * @returns A warning if the imported database was replaced by an equal one.
 */
export function checkEtcdFiles(dataDir: string, members?: number): string | undefined {
  if (!hasDatabase(dataDir)) return undefined;
  if (!hasCluster(dataDir)) {
    throw mismatchError(`${dataDir} belongs to an etcd${importAdvice(dataDir, members)}`);
  }
  const description = peekDescription(dataDir);
  // The caller reports a damaged description.
  if (description === undefined) return undefined;
  const { imported } = description;
  const folder = join(dataDir, 'member');
  const toRestore = `to start from the restored data, move everything but ${folder} out of ${dataDir}`;
  const toContinue = `to continue with kvorum's data, move ${folder} away`;
  const { digest, modifiedMs } = fingerprintEtcdDatabase(dataDir);
  if (digest === imported?.digest) {
    // A copy of the directory has another time, too, so this is not an error.
    if (Math.abs(modifiedMs - imported.modifiedMs) < 1_000) return undefined;
    return `${folder} was imported before and is not imported again; ${toRestore}`;
  }
  if (readEtcdRestore(dataDir) !== undefined) {
    throw mismatchError(`${dataDir} holds both a kvorum cluster and a restore of etcd; ${toRestore}; ${toContinue}`);
  }
  if (imported === undefined) return undefined;
  throw mismatchError(
    `${dataDir} was imported, but has since been used by an etcd${importAdvice(dataDir, members)}; ${toContinue}`,
  );
}

/** Whether the directory has a kvorum cluster. A missing `cluster.json` is restored from its copy. */
function hasCluster(dataDir: string): boolean {
  return existsSync(join(dataDir, DESCRIPTION_FILE)) || peekDescription(dataDir) !== undefined;
}

function readEtcdRestore(dataDir: string, walDir = join(dataDir, 'member', 'wal')): EtcdIdentity | undefined {
  const wal = join(walDir, FIRST_WAL_FILE);
  if (!hasDatabase(dataDir) || !pathExists(wal)) return undefined;
  const identity = parseRestoredWal(readHead(wal, WAL_HEAD_BYTES));
  if (identity === undefined || isRunning(dataDir)) return undefined;
  // A running etcd preallocates its next file as N.tmp.
  return readdirSync(walDir).filter(name => /\.(wal|tmp)$/.test(name)).length === 1 ? identity : undefined;
}

/** Returns the end of a message, with the commands that import etcd's data into another directory. */
function importAdvice(dataDir: string, members: number | undefined): string {
  const target = `${dataDir.replace(/[\\/]+$/, '')}.kvorum`;
  const flags = `--data-dir ${shellQuote(target)}${members === undefined ? '' : ` --members ${members}`}`;
  const restore = (file: string): string => `kvorum snapshot restore ${file} ${flags}`;
  // The database of a running etcd changes while it is read.
  return isRunning(dataDir)
    ? ` that is running; to import its data: kvorum snapshot save etcd.db --endpoints HOST:PORT && ${restore('etcd.db')}`
    : `; to import its data: ${restore(shellQuote(etcdDatabasePath(dataDir)))} --skip-hash-check`;
}

/** A database that this user cannot see is an error: a start would otherwise create an empty cluster next to it. */
function hasDatabase(dataDir: string): boolean {
  if (!existsSync(join(dataDir, 'member'))) return false;
  const path = etcdDatabasePath(dataDir);
  try {
    return statSync(path).isFile();
  } catch (error) {
    if (isMissingPath(error) || existsSync(join(dataDir, DESCRIPTION_FILE))) return false;
    throw unreadableError(path, error);
  }
}

function isRunning(dataDir: string): boolean {
  const path = etcdDatabasePath(dataDir);
  try {
    return isLockedElsewhere(path);
  } catch (error) {
    throw unreadableError(path, error);
  }
}

function readHead(path: string, length: number): Buffer {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, 'r');
    const bytes = Buffer.alloc(length);
    return bytes.subarray(0, readSync(descriptor, bytes, 0, length, 0));
  } catch (error) {
    throw unreadableError(path, error);
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

function unreadableError(path: string, cause: unknown): StartError {
  const remedy = "make this user the owner of etcd's files (chown -R)";
  return new StartError('KVORUM_FILE_ACCESS', `cannot read ${path}: ${describeFileError(cause)}`, { cause, remedy });
}

function mismatchError(message: string): StartError {
  return new StartError('KVORUM_DATA_DIR_MISMATCH', message);
}
