/**
 * The disk on which a member keeps its data: files, and environments, which are sorted maps with transactions.
 *
 *   lmdb-disk.ts     the real one: the file system and LMDB
 *   src/simulator/   one in memory that knows what is synced, and that can lose power and fail by seed
 *
 * A member uses only the disk that it is given. All calls are synchronous: a turn waits for the sync of its WAL, and
 * what arrives meanwhile is the next batch. Other syncs run in the background, and later turns poll them.
 */
import { join } from 'node:path';
import type { CommitSync, EnvironmentDisk } from './commit-sync.js';
import type { Files } from './files.js';

/** Returns the path of the data file of the environment in `directory`. */
export function dataFileIn(directory: string): string {
  return join(directory, 'data.mdb');
}

/** A file that the member's next start needs. */
export interface RequiredFile {
  readonly path: string;
  /** Whether the member keeps the file open. A copy at its path would then miss the later writes. */
  readonly isOpen: boolean;
  /** Minimum size of the file. By default, it only must not be empty. */
  readonly bytesMin?: number;
}

export interface Disk extends EnvironmentDisk {
  /**
   * Throws StorageError: `corrupt` if the environment is damaged, `inconsistent` if it must exist and does not,
   * `noSpace` if a new one does not fit, and `io` if it cannot be opened for another reason.
   */
  open(options: EnvironmentOptions): Environment;
  /** Tells a disk that shares its flushes that `members`, including this one, are about to sync their WALs. */
  announceAppends?(members: number): void;
}

export interface EnvironmentOptions {
  readonly what: 'log' | 'state';
  /** The directory, which is created if it does not exist. */
  readonly directory: string;
  /** If true, a missing or empty environment is an error instead of a new environment. */
  readonly mustExist?: boolean | undefined;
  /** The size to which the map may grow. A file that is already larger than half of this may double. */
  readonly mapSizeBytes: number;
  /**
   * The page size of the environment that this one replaces. In other pages the same content could exceed the quota.
   */
  readonly pageBytes?: number | undefined;
  /** Whether the open environment may still change files by their path (owned-disk.ts). By default it may. */
  readonly ownsPath?: (() => boolean) | undefined;
  /** The calls that sync the environment, if a disk that wraps this one has replaced them (faulty-disk.ts). */
  readonly files?: Files | undefined;
}

/** Returns false to stop the scan. The visitor may keep the key; the value is only valid during the call. */
export type Visitor = (key: Uint8Array, value: Uint8Array) => boolean;

/** The changes of a commit. Keys and values are copied before the call returns. */
export interface Writer {
  put(key: Uint8Array, value: Uint8Array): void;
  /** Puts a key that must be greater than all existing ones; throws otherwise. Pages are filled completely. */
  append(key: Uint8Array, value: Uint8Array): void;
  /** Returns false if there was no such key. */
  remove(key: Uint8Array): boolean;
}

/** A consistent view of one commit. */
export interface View {
  scan(start: Uint8Array, end: Uint8Array, visit: Visitor): void;
  done(): void;
}

/** A sorted map on disk. After a commit or a sync has failed with `io`, it cannot be used any more. */
export interface Environment {
  /** The directory of its files. */
  readonly directory: string;
  /** The number of open views. */
  readonly heldViews: number;
  readonly failed: boolean;
  /** Makes the commits durable. Its owner must call it, because the next open discards the others. */
  readonly commitSync: CommitSync;
  /** The value, or undefined. It is a view that the next call on any environment of this thread may overwrite. */
  get(key: Uint8Array): Uint8Array | undefined;
  /** A copy of the value that stays valid. */
  getCopy(key: Uint8Array): Uint8Array | undefined;
  /** Entries with start <= key < end in order, until the visitor returns false. */
  scan(start: Uint8Array, end: Uint8Array, visit: Visitor): void;
  /** Keys with start <= key < end in order, at most `limit`. */
  scanKeys(start: Uint8Array, end: Uint8Array, limit: number, visit: (key: Uint8Array) => void): void;
  /** The greatest key with start <= key < end, or undefined. */
  lastKey(start: Uint8Array, end: Uint8Array): Uint8Array | undefined;
  /**
   * Runs one transaction, which is visible on return. `bytesEstimate` is the size of what `changes` will put, keys
   * included, and `removals` the number of entries that it removes. Throws StorageError `mapFull` or `noSpace`, after
   * which nothing has changed although `changes` may have run, or `io`, after which the environment is unusable.
   */
  commit(bytesEstimate: number, changes: (writer: Writer) => void, removals?: number): void;
  /** Reserves the space for the next commit of this size, even if the disk fills up. Throws `mapFull` or `noSpace`. */
  reserve(bytesEstimate: number, removals: number): void;
  /** Opens a view of the last commit. It must be closed with done(). */
  holdView(): View;
  /** The size of the file, which etcd calls dbSize. */
  sizeBytes(): number;
  /** The size of the pages in use, which etcd calls dbSizeInUse. */
  sizeInUseBytes(): number;
  pageBytes(): number;
  /** The number of keys. */
  entries(): number;
  /** Number of bytes that clients may add before this must be called again. Far less than the free space. */
  admissibleBytes(): number;
  /** The reason why a client may not add `bytes`, in one line. */
  explainRejection(bytes: number): string;
  /**
   * Closes the environment without a sync (idempotent). On return the file can be opened again, unless views are
   * open: they stay valid, and the promise resolves after the last.
   */
  close(): Promise<void>;
  /** Closes the environment permanently, and removes its directory when no view is open any more. */
  discard(): void;
}
