/**
 * An LMDB environment, and the rules for its safe use.
 *
 *   - LMDB syncs nothing: a commit is visible at once, and durable later (commit-sync.ts).
 *   - synchronous transactions only, all through commit(): one place that writes, fails and is measured. No
 *     asynchronous puts: they keep pointers to their values.
 *   - one unnamed tree, binary keys and values; tables are key prefixes (schema of the owner). One tree means one path
 *     of dirty pages per commit and an exact count of the pages in use.
 *   - the map starts small, and LMDB doubles it when the file outgrows it. Earlier maps stay valid for open views. LMDB
 *     crashes if it cannot grow the map, so a commit that might not fit is rejected before it begins.
 *   - likewise for the disk: LMDB never writes unless there is enough free space (space-policy.ts).
 *   - the only writable map is that of the lock file, which is therefore kept off the disk (lock-file.ts).
 *   - LMDB crashes on a damaged file, so every existing file is validated before it is opened (lmdb-check.ts).
 *   - LMDB can split a page into halves that do not fit, so some puts are preceded by a larger one (page-split.ts).
 *   - on macOS, a transaction may have to wait for a semaphore (semaphores.ts).
 *   - LMDB opens the data file without O_CLOEXEC (ITS#8579). The flag is added, because a child process would keep the
 *     space of a removed file in use.
 *
 * Invariants:
 *   - After a failed commit the environment rejects every use. The exception is a lack of space, if the last commit is
 *     still the same. No commit then refers to the pages of the failed one, and the next one writes all of its own.
 *   - A process has one LmdbEnvironment for each file, and awaits close() before it opens the file again.
 *   - A thread is never terminated inside lmdb (transport/store-gate.ts, transport/termination-lock.ts).
 */
import { closeSync, existsSync, fstatSync, ftruncateSync, mkdirSync, openSync, rmSync, statSync } from 'node:fs';
import { allDbs, type RootDatabaseOptionsWithPath, type Transaction } from 'lmdb';
import { assert } from '../../base/assert.js';
import { compareBytes, plainBytes } from '../../base/bytes.js';
import { hasBackgroundSyncs, waitForBackgroundSyncs } from '../../runtime/background-sync.js';
import { attempt, findErrorCode, isNoSpaceError } from '../../runtime/file-errors.js';
import { readFreeBytes } from '../../runtime/file-systems.js';
import { platform } from '../../runtime/platform.js';
import { setCloseOnExec } from '../../runtime/system-calls.js';
import { addressSpaceLimit, addressSpaceShortage } from '../../transport/address-space.js';
import { CommitSync, type EnvironmentDisk } from './commit-sync.js';
import { dataFileIn, type Environment, type EnvironmentOptions, type View, type Visitor, type Writer } from './disk.js';
import { MetaPages, transactionOf } from './durable-meta.js';
import { fillWithZeros, nodeFiles } from './files.js';
import { checkLmdbFile } from './lmdb-check.js';
import { hasCommit, META_PAGES } from './lmdb-meta.js';
import { lockFileIn, withLockFile } from './lock-file.js';
import { createFiller, needsFiller, SAFE_KEY_BYTES_MAX } from './page-split.js';
import { removePath } from './remove.js';
import { beginRead, type Database, openDatabase } from './semaphores.js';
import { initialMapBytes, pageBytesFor } from './sizes.js';
import { CommitSpace, RejectedWriteError, type SpacePolicy } from './space-policy.js';
import { SpareFile } from './spare-file.js';
import { asStorageError, StorageError, StorageErrorKind } from './storage-error.js';

declare module 'lmdb' {
  /** The last store that was opened under each directory name. lmdb itself never reads it. */
  export const allDbs: Map<string, unknown>;
}

const APPEND = { append: true };
const PAGE_RESERVE = 1024;
/** The pages of any commit: the path to the root, the list of free pages, and what the estimate leaves out. */
const PAGES_OF_ANY_COMMIT = 16;
/** Under a limit on the address space, a map grows only if this many could: members reach a size at the same time. */
const MAPS_GROWING_TOGETHER = 3;
/** While this much of the current map is unused, the address space for the next one is not checked. */
const MAP_HEADROOM_BYTES = 128 << 20;
/** A disk that has just caused a short write has less space than this, even if seven members have freed their spares. */
const SHORT_WRITE_PROBE_BYTES = 48 << 20;
/** The increment by which the file is extended in advance. */
const PREALLOCATION_STEP_BYTES = 128 << 10;
/** Free space that a new environment needs. */
const NEW_ENVIRONMENT_BYTES = 128 << 10;
/** Keys are used as they are. Keys that were read are Uint8Arrays with their own memory, not Buffers. */
const PLAIN_KEYS = {
  writeKey: (key: Uint8Array, target: Uint8Array, start: number): number => {
    target.set(key, start);
    return start + key.length;
  },
  readKey: (source: Uint8Array, start: number, end: number): Uint8Array => {
    const key = new Uint8Array(end - start);
    for (let at = start; at < end; at += 1) key[at - start] = source[at]!;
    return key;
  },
};
/**
 * Values are used as they are: a put takes the caller's bytes, and a scan shows the library's buffer, whose `length` is
 * that of the value.
 */
const NO_COPIES = {
  encode: (value: Uint8Array): Uint8Array => value,
  decode: (bytes: Uint8Array, length = bytes.length): Uint8Array =>
    new Uint8Array(bytes.buffer, bytes.byteOffset, length),
};

/**
 * Validates an existing file, and returns it to its last durable commit. Without one, the environment is removed unless it
 * must exist: LMDB crashes with a segmentation fault if a power cut has lost the first two pages.
 */
function recoverFile({ directory, mustExist }: EnvironmentOptions): void {
  const file = dataFileIn(directory);
  if (!existsSync(file)) return;
  // LMDB's own error for a denied access would have neither the code nor the path.
  const descriptor = openSync(file, 'r+');
  try {
    const pages = new MetaPages(nodeFiles, descriptor);
    const durable = pages.readDurable();
    if (mustExist === true || (durable === undefined ? hasCommit(descriptor) : transactionOf(durable) > 0)) {
      checkLmdbFile(file, durable);
      pages.restore();
      return;
    }
  } finally {
    closeSync(descriptor);
  }
  rmSync(file);
  rmSync(lockFileIn(directory), { force: true });
}

export class LmdbEnvironment implements Environment {
  /** The directory of its files. */
  readonly directory: string;
  readonly commitSync: CommitSync;
  readonly #options: Omit<RootDatabaseOptionsWithPath, 'path'>;
  #database: Database;
  readonly #what: 'log' | 'state';
  /** The size to which the map may grow, and its current size. */
  readonly #mapSizeBytes: number;
  #mappedBytes: number;
  readonly #writer: Writer;
  readonly #ownsPath: () => boolean;
  readonly #policy: SpacePolicy;
  readonly #space: CommitSpace;
  #state: 'open' | 'writing' | 'failed' | 'closed' = 'open';
  #pageBytes = 4096;
  /** Created by the first commit, because its size depends on that of a page. */
  #filler: Uint8Array | undefined;
  #pagesAllocated = 0;
  #pagesInUse = 0;
  #treePages = 0;
  #entries = 0;
  #lastCommit = 0;
  #statsAreCurrent = false;
  /** The data file, once it was extended in advance, and the size that it had then. */
  #preallocated: { readonly descriptor: number; bytes: number } | undefined;
  /** The number of open views. The file is closed after the last of them. */
  #views = 0;
  #closed: Promise<void> | undefined;
  #lastViewDone: () => void = () => {};

  /** Validates and opens an environment, or creates it. Throws StorageError as Disk.open describes. */
  static open(options: EnvironmentOptions, disk: EnvironmentDisk): LmdbEnvironment {
    const { what, directory, mapSizeBytes } = options;
    try {
      const path = dataFileIn(directory);
      recoverFile(options);
      const file = statSync(path, { throwIfNoEntry: false });
      if (file === undefined && options.mustExist === true)
        throw new StorageError(StorageErrorKind.Inconsistent, `${path} is missing`);
      const doubledBytes = 2 * (file?.size ?? 0);
      const mappedBytes = Math.max(Math.min(mapSizeBytes, initialMapBytes(addressSpaceLimit())), doubledBytes);
      const mapProblem = addressSpaceShortage(mappedBytes);
      if (mapProblem !== undefined)
        throw new StorageError(StorageErrorKind.MapFull, `cannot map ${path}: ${mapProblem}`);
      // Validating a large file takes seconds.
      if (options.ownsPath?.() === false) throw new StorageError(StorageErrorKind.Inconsistent, `${path} is missing`);
      if (file === undefined) mkdirSync(directory, { recursive: true, mode: 0o700 });
      if (file === undefined) disk.space.requireSpace(directory, NEW_ENVIRONMENT_BYTES, 'file');
      return new LmdbEnvironment({ ...options, mapSizeBytes: Math.max(mapSizeBytes, doubledBytes) }, disk, mappedBytes);
    } catch (error) {
      throw asStorageError(error, `cannot open the ${what} environment ${directory}`);
    }
  }

  private constructor(options: EnvironmentOptions, disk: EnvironmentDisk, mappedBytes: number) {
    this.#what = options.what;
    this.directory = options.directory;
    this.#mapSizeBytes = options.mapSizeBytes;
    this.#mappedBytes = mappedBytes;
    this.#ownsPath = options.ownsPath ?? (() => true);
    this.#policy = disk.space;
    this.#space = new CommitSpace(disk.space, this);
    const pageSize = pageBytesFor(options);
    const lmdbOptions = {
      noSubdir: false,
      ...(pageSize !== undefined && { pageSize }),
      maxDbs: 1,
      permissionsMode: 0o600,
      encoding: 'binary' as const,
      encoder: NO_COPIES,
      keyEncoder: PLAIN_KEYS,
      compression: false,
      cache: false,
      overlappingSync: false,
      noSync: true,
    };
    this.#options = lmdbOptions;
    this.#database = this.#openDatabase();
    this.commitSync = this.#openCommitSync(disk);
    const put = (key: Uint8Array, value: Uint8Array): void => {
      assert(this.#database.putSync(key, value) as unknown as boolean, 'LMDB rejected a put');
    };
    this.#writer = {
      put: (key, value) => {
        assert(key.length <= SAFE_KEY_BYTES_MAX, 'key is too long for a page split');
        if (needsFiller(key, value)) put(key, this.#filler!);
        put(key, value);
      },
      append: (key, value) => {
        const done = this.#database.putSync(key, value, APPEND) as unknown as boolean;
        assert(done, 'appended key is not greater than every key present');
      },
      remove: key => this.#database.removeSync(key),
    };
  }

  /** The value, or undefined. A view into a buffer that the next call on any environment of this thread overwrites. */
  get(key: Uint8Array): Uint8Array | undefined {
    this.#beginRead();
    const found = this.#database.getBinaryFast(key);
    return found && plainBytes(found);
  }

  /** A copy of the value that stays valid. */
  getCopy(key: Uint8Array): Uint8Array | undefined {
    return this.get(key)?.slice();
  }

  /** Entries with start <= key < end in order, until the visitor returns false. */
  scan(start: Uint8Array, end: Uint8Array, visit: Visitor): void {
    this.#beginRead();
    for (const { key, value } of this.#database.getRange({ start, end })) {
      if (!visit(key, value)) return;
    }
  }

  /** Keys with start <= key < end in order, at most `limit`. */
  scanKeys(start: Uint8Array, end: Uint8Array, limit: number, visit: (key: Uint8Array) => void): void {
    this.#beginRead();
    for (const key of this.#database.getKeys({ start, end, limit })) visit(key);
  }

  /** The greatest key with start <= key < end, or undefined. */
  lastKey(start: Uint8Array, end: Uint8Array): Uint8Array | undefined {
    this.#beginRead();
    for (const key of this.#database.getKeys({ start: end, end: start, reverse: true, limit: 2 })) {
      if (compareBytes(key, end) < 0) return compareBytes(key, start) >= 0 ? key : undefined;
    }
    return undefined;
  }

  /**
   * One transaction, visible when this returns. `bytesEstimate` is what `changes` will put, keys included, `removals`
   * how many entries they remove. Throws StorageError `mapFull` or `noSpace` before anything is changed, `io` after
   * which the environment is unusable.
   */
  commit(bytesEstimate: number, changes: (writer: Writer) => void, removals = 0): void {
    if (this.#state !== 'open') this.#throwUnusable();
    this.commitSync.beforeCommit();
    this.#space.commit(bytesEstimate, removals, () => this.#write(changes));
    this.commitSync.afterCommit();
  }

  /** A read transaction that sees the last commit for as long as it is held; release it with done(). */
  holdView(): View {
    if (this.#state !== 'open') this.#throwUnusable();
    const { transaction, done } = this.#beginSnapshot();
    this.#views += 1;
    return {
      scan: (start, end, visit) => {
        for (const { key, value } of this.#database.getRange({ start, end, transaction })) {
          if (!visit(key, value)) return;
        }
      },
      done: () => {
        if (!done()) return;
        this.#views -= 1;
        if (this.#views === 0) this.#lastViewDone();
      },
    };
  }

  /** Bytes of the file that were ever allocated: what etcd calls dbSize. */
  sizeBytes(): number {
    this.#readStats();
    return this.#pagesAllocated * this.#pageBytes;
  }

  /** Bytes of the pages in use: etcd's dbSizeInUse. */
  sizeInUseBytes(): number {
    this.#readStats();
    return this.#pagesInUse * this.#pageBytes;
  }

  pageBytes(): number {
    this.#readStats();
    return this.#pageBytes;
  }

  entries(): number {
    this.#readStats();
    return this.#entries;
  }

  /** Number of open read transactions. */
  get heldViews(): number {
    return this.#views;
  }

  get failed(): boolean {
    return this.#state === 'failed' || this.commitSync.failed;
  }

  close(): Promise<void> {
    if (this.#closed !== undefined) return this.#closed;
    this.#state = 'closed';
    this.commitSync.close();
    const closed =
      this.#views === 0
        ? this.#database.close()
        : new Promise((resolve, reject) => {
            this.#lastViewDone = () => this.#database.close().then(resolve, reject);
          });
    this.#closed = closed.then(waitForBackgroundSyncs);
    if (this.#preallocated !== undefined) closeSync(this.#preallocated.descriptor);
    return this.#closed;
  }

  /** Closes the environment permanently, and removes its directory once no view is open. */
  discard(): void {
    const remove = (): void => {
      if (this.#ownsPath()) removePath(this.directory, dataFileIn(this.directory));
    };
    const closed = this.close();
    // A sync in progress keeps the file open.
    if (this.#views === 0 && (platform.movesOpenFiles || !hasBackgroundSyncs())) remove();
    else void closed.then(remove);
  }

  reserve(bytesEstimate: number, removals: number): void {
    if (this.#state !== 'open') this.#throwUnusable();
    this.#space.reserve(bytesEstimate, removals);
  }

  /** Number of bytes that clients may add before this must be called again. Far less than the free space. */
  admissibleBytes(): number {
    this.#readStats();
    const mapBytes = this.#checkMapGrowth(0) === undefined ? this.#mapSizeBytes : this.#mappedBytes;
    const addressable = mapBytes - (this.#pagesAllocated + PAGE_RESERVE) * this.#pageBytes;
    return Math.min(addressable / 4, this.#policy.admissibleBytes(this.directory));
  }

  /** Why a client may not add `bytes`, in one line. */
  explainRejection(bytes: number): string {
    const full = `the map of the ${this.#what} in ${this.directory} is nearly full`;
    const remedy = this.#checkMapGrowth(0) ?? 'start the member again for a larger one';
    return this.#policy.explainRejection(this.directory, bytes) ?? `${full}; ${remedy}`;
  }

  measureCommit(bytesEstimate: number, removals: number): number {
    this.#readStats();
    this.#requireAddresses(bytesEstimate);
    // Each changed page is written elsewhere; the old page is free for later commits.
    const changed = Math.min(removals, this.#treePages);
    return (Math.ceil((bytesEstimate * 2) / this.#pageBytes) + changed + PAGES_OF_ANY_COMMIT) * this.#pageBytes;
  }

  preallocate(bytes: number): void {
    const end = Math.ceil((this.sizeBytes() + bytes) / PREALLOCATION_STEP_BYTES) * PREALLOCATION_STEP_BYTES;
    // The member's next check of its files reports the loss.
    if (this.#preallocated === undefined && !this.#ownsPath()) return;
    this.#preallocated ??= { descriptor: openSync(dataFileIn(this.directory), 'r+'), bytes: 0 };
    if (end <= this.#preallocated.bytes) return;
    const { descriptor } = this.#preallocated;
    const { size } = fstatSync(descriptor);
    try {
      if (size < end) fillWithZeros(nodeFiles, descriptor, size, end - size);
    } catch (error) {
      attempt(() => ftruncateSync(descriptor, size));
      throw error;
    }
    this.#preallocated.bytes = Math.max(size, end);
  }

  #write(changes: (writer: Writer) => void): void {
    this.#filler ??= createFiller(this.pageBytes());
    this.#readStats();
    this.#state = 'writing';
    try {
      this.#database.transactionSync(() => changes(this.#writer));
    } catch (error) {
      this.#state = 'failed';
      const canRepeat = attempt(() => this.#lacksSpace(error) && this.#recover());
      if (!canRepeat) throw asStorageError(error, `commit of the ${this.#what} failed`);
      this.#state = 'open';
      throw new RejectedWriteError(this.directory);
    }
    this.#state = 'open';
    this.#statsAreCurrent = false;
  }

  /** Returns whether LMDB has failed for lack of space. Any other error may have followed a successful commit. */
  #lacksSpace(error: unknown): boolean {
    if (typeof Object(error).code !== 'number' || !this.#ownsPath()) return false;
    if (findErrorCode(error) !== 'EIO') return isNoSpaceError(error);
    // LMDB reports a short write as EIO.
    const probe = new SpareFile(nodeFiles, this.directory);
    const fits = SHORT_WRITE_PROBE_BYTES <= readFreeBytes(this.directory) && probe.extend(SHORT_WRITE_PROBE_BYTES);
    probe.free();
    return !fits;
  }

  /** Returns whether the environment works, and has the same commit as before the one that has failed. */
  #recover(): boolean {
    const readLastCommit = (): number => {
      this.#database.resetReadTxn();
      beginRead(this.#database);
      this.#database.useReadTransaction().done();
      return (this.#database.getStats() as LmdbStats).lastTxnId;
    };
    // After a failed write of the meta page, LMDB begins no transaction until the file is opened again.
    if (attempt(readLastCommit) === undefined && this.#views === 0) {
      this.commitSync.withoutPins(() => {
        void this.#database.close();
        this.#database = this.#openDatabase();
      });
    }
    return readLastCommit() === this.#lastCommit;
  }

  /** Returns the reason why the map cannot grow, if it has to soon after the file has grown by `bytes`. */
  #checkMapGrowth(bytes: number): string | undefined {
    const endBytes = this.#pagesAllocated * this.#pageBytes + bytes;
    if (endBytes + MAP_HEADROOM_BYTES <= this.#mappedBytes || this.#mappedBytes >= this.#mapSizeBytes) return undefined;
    return addressSpaceShortage(MAPS_GROWING_TOGETHER * 2 * Math.max(endBytes, this.#mappedBytes));
  }

  #requireAddresses(bytesEstimate: number): void {
    // Twice the bytes, for half-filled pages and copies of the path to the root. Free pages do not count, on purpose.
    const pagesNeeded = Math.ceil((bytesEstimate * 2) / this.#pageBytes) + PAGE_RESERVE;
    const problem = this.#checkMapGrowth(pagesNeeded * this.#pageBytes);
    const mapBytes = problem === undefined ? this.#mapSizeBytes : this.#mappedBytes;
    const free = Math.floor(mapBytes / this.#pageBytes) - this.#pagesAllocated;
    // Free pages may be too scattered for a commit. The map then grows, which it must not do without address space.
    const reusable = problem === undefined ? this.#pagesAllocated - this.#pagesInUse : 0;
    if (pagesNeeded <= free + (bytesEstimate < this.#pageBytes * PAGE_RESERVE ? reusable : 0)) return;
    const detail = problem === undefined ? '' : `; ${problem}`;
    throw new StorageError(
      StorageErrorKind.MapFull,
      `the ${this.#what} environment is full: ${bytesEstimate} bytes more do not fit into ${mapBytes} ` +
        `bytes of which ${this.#pagesAllocated * this.#pageBytes} are allocated${detail}`,
    );
  }

  #openDatabase(): Database {
    const options = { ...this.#options, mapSize: this.#mappedBytes };
    const database = withLockFile(this.directory, path => openDatabase({ ...options, path }));
    setCloseOnExec(dataFileIn(this.directory));
    // lmdb would keep the store after its close, under a name that is new for each generation of the state.
    allDbs.clear();
    return database;
  }

  #openCommitSync(disk: EnvironmentDisk): CommitSync {
    try {
      return new CommitSync(disk, dataFileIn(this.directory), () => this.#beginSnapshot().done);
    } catch (error) {
      void this.#database.close();
      throw error;
    }
  }

  /** Begins a read transaction that sees the last commit until the first call of `done`, which returns true. */
  #beginSnapshot(): { readonly transaction: Transaction; readonly done: () => boolean } {
    beginRead(this.#database);
    const transaction = this.#database.useReadTransaction();
    let isHeld = true;
    const done = (): boolean => {
      if (!isHeld) return false;
      isHeld = false;
      transaction.done();
      return true;
    };
    return { transaction, done };
  }

  #readStats(): void {
    if (this.#statsAreCurrent) return;
    this.#beginRead();
    const stats = this.#database.getStats() as LmdbStats;
    this.#pageBytes = stats.pageSize;
    this.#mappedBytes = stats.mapSize;
    this.#pagesAllocated = stats.lastPageNumber + 1;
    this.#entries = stats.entryCount;
    this.#lastCommit = stats.lastTxnId;
    this.#treePages = pagesOf(stats);
    this.#pagesInUse = META_PAGES + this.#treePages + pagesOf(stats.free);
    this.#statsAreCurrent = true;
  }

  #beginRead(): void {
    if (this.#state !== 'open') this.#throwUnusable();
    beginRead(this.#database);
  }

  #throwUnusable(): never {
    assert(this.#state !== 'writing', 'environment used inside its own commit');
    throw new StorageError(
      StorageErrorKind.Unusable,
      this.#state === 'closed'
        ? `the ${this.#what} environment is closed`
        : `the ${this.#what} environment failed earlier and is not used again`,
    );
  }
}

interface LmdbTreeStats {
  readonly pageSize: number;
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

interface LmdbStats extends LmdbTreeStats {
  readonly mapSize: number;
  readonly lastPageNumber: number;
  readonly lastTxnId: number;
  readonly entryCount: number;
  readonly free: LmdbTreeStats;
}

function pagesOf(tree: LmdbTreeStats): number {
  return tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
}
