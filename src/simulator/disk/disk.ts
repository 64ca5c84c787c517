/**
 * An in-memory disk that tracks what is synced: file contents, file names, and environments as trees (tree.ts).
 *
 *     write ──> visible ──datasync──> survives a power cut (file.ts)
 *     create, rename, remove ──> visible ──directory sync──> survives; otherwise only a prefix of the changes does
 *     commit of an environment ──> visible; its pages are writes to a file (data-file.ts)
 *
 * As on macOS, a `batched` sync only reaches the drive's cache. The next full sync flushes that cache.
 *
 * Faults can be injected in any call: a power cut before, during or after a write, an I/O error, ignored syncs, a full
 * disk, a flipped bit, or a damaged page of an environment (page-damage.ts).
 */
import * as path from 'node:path';
import { concatBytes } from '../../base/bytes.js';
import { crc32c } from '../../base/crc32c.js';
import type { Prng } from '../../base/prng.js';
import { WAL_RECORD_HEADER_BYTES, WAL_RECORDS_START } from '../../member/log/wal-file.js';
import type { Disk, Environment, EnvironmentOptions } from '../../member/store/disk.js';
import { MetaPages } from '../../member/store/durable-meta.js';
import type { Files } from '../../member/store/files.js';
import { viewOf } from '../../member/store/numbers.js';
import { SpacePolicy } from '../../member/store/space-policy.js';
import { StorageError, StorageErrorKind } from '../../member/store/storage-error.js';
import type { SyncMode } from '../../runtime/file-sync.js';
import { SimulatedTree } from './data-file.js';
import { SimulatedEnvironment } from './environment.js';
import { PAGE_BYTES, SimulatedFile } from './file.js';
import { damagePage, damageValue, type PageDamage, validate } from './page-damage.js';
import type { TreeRoot } from './tree.js';

/** The power failed during this call. The member must not catch this error and continue. */
export class PowerCut extends Error {
  override readonly name = 'PowerCut';
}

/** The process was killed during this call. */
export class ProcessKill extends Error {
  override readonly name = 'ProcessKill';
}

/**
 * How a full disk behaves. A `quota` is not part of the reported free space. A disk that is `copy-on-write` also hides its
 * limit, and needs free space to overwrite a file.
 */
export type FullDiskKind = 'reported' | 'quota' | 'copy-on-write';

/** The space policy's unit. Runs write little, so it is smaller than on a real disk. */
const SPACE_UNIT_BYTES = 64 << 10;
/** The most polls after which a sync in the background ends on average. */
const SYNC_POLLS_MAX = 4;
/** The name of a complete index snapshot ends with its checksum (member/store/index-snapshot-file.ts). */
const INDEX_SNAPSHOT = /index-([0-9a-f]{8})$/;
const UNFINISHED_INDEX_SNAPSHOT = 'index-new';

type Content = SimulatedFile | SimulatedTree;

/** One change of directory entries. */
interface NameChange {
  readonly directory: string;
  readonly remove: string | undefined;
  readonly set: readonly [string, Content] | undefined;
}

export class SimulatedDisk implements Disk {
  readonly durable = true;
  readonly #prng: Prng;
  readonly #names = new Map<string, Content>();
  readonly #durableNames = new Map<string, Content>();
  #changes: NameChange[] = [];
  /** The syncs in the drive's cache. Each function makes one of them durable. */
  readonly #cache = new Set<() => void>();
  readonly #handles = new Map<number, { readonly name: string; readonly file: SimulatedFile }>();
  #nextHandle = 1;
  /** Total number of calls that modified the disk. */
  calls = 0;
  /** Number of index snapshots that were completed, and that were read back exactly as they were written. */
  readonly indexSnapshots = { written: 0, read: 0 };
  /** The numbers of the call in which the power fails and of the call that fails with EIO. */
  #cutAtCall = Number.POSITIVE_INFINITY;
  #failAtCall = Number.POSITIVE_INFINITY;
  #tearsNextRecord = false;
  #killsInLargeRecord = false;
  /** If false, a power cut keeps all of a file's unsynced writes or none. */
  mayTear = true;
  /** If true, syncs report success without persisting anything. */
  ignoresSyncs = false;
  /** Whether corruption was injected. */
  isCorrupted = false;
  #capacityBytes = Number.POSITIVE_INFINITY;
  #fullKind: FullDiskKind = 'reported';
  #spareBytes = 0;
  /** The policy of the current run of the member. */
  space = this.#createPolicy();
  /** Called for each successful fsync, with the name of its file. */
  onSync: (name: string) => void = () => {};
  /** Called when an fsync begins in the background. Returns a function that tells whether it may end. */
  scheduleSync = (_name: string): (() => boolean) => {
    const endChance = 1 / (1 + this.#prng.nextBelow(SYNC_POLLS_MAX));
    return () => this.#prng.nextFloat() < endChance;
  };

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  /** The spare file, of which only the size matters. */
  readonly spare = {
    extend: (bytes: number): boolean => {
      if (bytes - this.#spareBytes > this.#freeBytes()) return false;
      this.#spareBytes = Math.max(this.#spareBytes, bytes);
      return true;
    },
    free: (): void => {
      this.#spareBytes = 0;
    },
  };

  readonly files: Files = {
    open: (file, create) => {
      let found = this.#names.get(file);
      if (create) {
        this.#call();
        found = new SimulatedFile();
        this.#change({ directory: path.dirname(file), remove: undefined, set: [file, found] });
      }
      if (found === undefined) throw systemError('ENOENT', `no such file, open '${file}'`);
      const handle = this.#nextHandle++;
      this.#handles.set(handle, { name: path.basename(file), file: fileIn(found) });
      return handle;
    },
    write: (handle, bytes, length, position) => {
      this.#write(handle, bytes, length, position);
      // The last write of a WAL record begins with its header. A completion mark has no payload.
      const isTorn = this.#tearsNextRecord && this.mayTear && this.#isWalRecord(handle, bytes, position);
      const payloadBytes = isTorn ? viewOf(bytes).getUint32(4, true) : 0;
      if (payloadBytes > 0) {
        this.#fileOf(handle).syncOnly(position, WAL_RECORD_HEADER_BYTES + this.#prng.nextBelow(payloadBytes));
        throw new PowerCut('in the middle of a WAL record');
      }
      return length;
    },
    writeChunks: (handle, pieces, position) => {
      const bytes = concatBytes(...pieces);
      this.#write(handle, bytes, bytes.length, position);
      return bytes.length;
    },
    truncate: (handle, length) => {
      const file = this.#fileOf(handle);
      this.#call();
      file.truncate(length);
    },
    datasync: (handle, mode) => {
      const file = this.#fileOf(handle);
      this.#endSync(file, file.prepareSync(), mode);
      this.onSync(this.#handles.get(handle)!.name);
    },
    beginDatasync: (handle, mode) => {
      const file = this.#fileOf(handle);
      // Later writes are not included.
      const persist = file.prepareSync();
      const isDue = this.scheduleSync(this.#handles.get(handle)!.name);
      let hasEnded = false;
      return () => {
        if (hasEnded || !isDue()) return hasEnded;
        this.#endSync(file, persist, mode);
        hasEnded = true;
        return true;
      };
    },
    readAt: (handle, position, length) => this.#fileOf(handle).readAt(position, length),
    close: handle => {
      this.#handles.delete(handle);
    },
    read: file => {
      const found = this.#names.get(file);
      if (!(found instanceof SimulatedFile)) return undefined;
      const bytes = found.read();
      const [, checksum] = INDEX_SNAPSHOT.exec(file) ?? [];
      if (checksum !== undefined && Number.parseInt(checksum, 16) === crc32c(bytes)) this.indexSnapshots.read += 1;
      return bytes;
    },
    rename: (from, to) => {
      this.#call();
      const content = this.#names.get(from);
      if (content !== undefined) {
        if (INDEX_SNAPSHOT.test(to)) this.indexSnapshots.written += 1;
        this.#change({ directory: path.dirname(to), remove: from, set: [to, content] });
        return;
      }
      const inside = [...this.#names].filter(([name]) => name.startsWith(from + path.sep));
      if (inside.length === 0) throw systemError('ENOENT', `no such file or directory, rename '${from}'`);
      for (const [name, moved] of inside) {
        this.#change({ directory: path.dirname(to), remove: name, set: [to + name.slice(from.length), moved] });
      }
    },
    syncDirectory: (directory, mode) => {
      this.#call();
      this.onSync(directory);
      const last = this.#changes.findLast(change => change.directory === directory);
      this.#sync(() => {
        // The journal is ordered, so all changes before this directory's last one are persisted too.
        const count = last === undefined ? 0 : this.#changes.lastIndexOf(last) + 1;
        for (const change of this.#changes.splice(0, count)) apply(this.#durableNames, change);
      }, mode);
    },
    makeDirectory: () => {},
    list: directory => {
      const inside = [...this.#names.keys()].filter(name => name.startsWith(directory + path.sep));
      return [...new Set(inside.map(name => name.slice(directory.length + 1).split(path.sep)[0]!))];
    },
    remove: target => {
      for (const name of [...this.#names.keys()]) {
        if (name !== target && !name.startsWith(target + path.sep)) continue;
        this.#call();
        this.#change({ directory: path.dirname(name), remove: name, set: undefined });
      }
    },
  };

  open(options: EnvironmentOptions): Environment {
    const { directory } = options;
    const name = path.join(directory, 'data.mdb');
    let tree = this.#names.get(name);
    if (!(tree instanceof SimulatedTree) || tree.isUninitialized) {
      if (options.mustExist === true) throw new StorageError(StorageErrorKind.Inconsistent, `${name} is missing`);
      this.space.requireSpace(directory, 0, 'file');
      this.#call();
      tree = new SimulatedTree();
      this.#change({ directory, remove: undefined, set: [name, tree] });
    }
    const handle = this.files.open(name, false);
    new MetaPages(this.files, handle).restore();
    this.files.close(handle);
    if (this.isCorrupted) validate(tree, tree.open(name), name);
    return new SimulatedEnvironment(this, tree, options);
  }

  /** Whether the free space is limited. */
  get isFilled(): boolean {
    return this.#capacityBytes !== Number.POSITIVE_INFINITY;
  }

  get hasSpare(): boolean {
    return this.#spareBytes > 0;
  }

  /** Throws ENOSPC unless a write of `bytes` fits, of which `addedBytes` extend its file. */
  requireBlocks(bytes: number, addedBytes: number): void {
    const neededBytes = this.#fullKind === 'copy-on-write' ? bytes : addedBytes;
    if (neededBytes > 0 && neededBytes > this.#freeBytes())
      throw systemError('ENOSPC', 'no space left on device, write');
  }

  get isWritingIndexSnapshot(): boolean {
    return [...this.#handles.values()].some(({ name }) => name === UNFINISHED_INDEX_SNAPSHOT);
  }

  /** Writes a commit of an environment. */
  commit(tree: SimulatedTree, root: TreeRoot): void {
    const isCut = this.#countCall();
    tree.commit(root);
    if (isCut) throw new PowerCut('in a commit');
  }

  /** Begins a flush of the drive's cache. Returns a function that ends it. Syncs in between stay in the cache. */
  beginFlush(): () => void {
    const syncs = [...this.#cache];
    return () => {
      for (const persist of syncs) if (this.#cache.delete(persist)) persist();
    };
  }

  /** Lets `calls` more calls succeed and cuts the power during the next one. */
  cutAfter(calls: number): void {
    this.#cutAtCall = this.calls + calls + 1;
  }

  /** The power fails when only the beginning of the next WAL record is on disk. */
  tearNextRecord(): void {
    this.#tearsNextRecord = true;
  }

  /** The process is killed between two pages of the next WAL record that is larger than a page. */
  killInLargeRecord(): void {
    this.#killsInLargeRecord = true;
  }

  /** Lets `calls` more calls succeed and fails the next one with EIO. */
  failAfter(calls: number): void {
    this.#failAtCall = this.calls + calls + 1;
  }

  /** Limits the free space to `bytes`. */
  fill(bytes: number, kind: FullDiskKind = 'reported'): void {
    this.#capacityBytes = this.#usedBytes() + bytes;
    this.#fullKind = kind;
  }

  /** Cancels scheduled power cuts and failures, ignored syncs and the space limit. */
  heal(): void {
    this.#cutAtCall = Number.POSITIVE_INFINITY;
    this.#failAtCall = Number.POSITIVE_INFINITY;
    this.#tearsNextRecord = false;
    this.#killsInLargeRecord = false;
    this.ignoresSyncs = false;
    this.#capacityBytes = Number.POSITIVE_INFINITY;
  }

  /** Simulates a process crash: closes all files and keeps all writes. */
  abandon(): void {
    this.#handles.clear();
    this.spare.free();
    this.space = this.#createPolicy();
  }

  /** Simulates a power cut and a reboot. Open file handles become invalid. */
  cutPower(): void {
    this.#cutAtCall = Number.POSITIVE_INFINITY;
    this.#tearsNextRecord = false;
    this.#cache.clear();
    const through = this.#prng.nextBelow(this.#changes.length + 1);
    for (const change of this.#changes.splice(0).slice(0, through)) apply(this.#durableNames, change);
    this.#names.clear();
    for (const [name, content] of this.#durableNames) this.#names.set(name, content);
    for (const content of new Set(this.#names.values())) fileIn(content).cutPower(this.#prng, this.mayTear);
    this.abandon();
  }

  /** Returns a copy in which all visible data is synced. Environments share their trees; files are copied. */
  fork(): SimulatedDisk {
    const fork = new SimulatedDisk(this.#prng);
    for (const [name, content] of this.#names) {
      const copy = content.copy();
      fork.#names.set(name, copy);
      fork.#durableNames.set(name, copy);
    }
    return fork;
  }

  /** Flips a random bit of the stored data. Returns a description of its location. */
  flipRandomBit(): string {
    this.isCorrupted = true;
    const name = [...this.#names.keys()][this.#prng.nextBelow(this.#names.size)]!;
    const content = this.#names.get(name)!;
    const mask = 1 << this.#prng.nextBelow(8);
    if (content instanceof SimulatedFile) {
      const position = this.#prng.nextBelow(Math.max(1, Math.min(content.length, 64 << 10)));
      content.flipBits(position, mask);
      return `${name}, byte ${position}`;
    }
    damageValue(content, mask, this.#prng);
    return `${name}, a value`;
  }

  /** Flips the bits of `mask` in one byte of a file. */
  flipBits(name: string, position: number, mask: number): void {
    const file = this.#names.get(name);
    if (!(file instanceof SimulatedFile)) throw systemError('ENOENT', `no such file, open '${name}'`);
    file.flipBits(position, mask);
  }

  /** Damages a page of one of the environments, and returns the name of its file. */
  damagePage(damage: PageDamage): string {
    this.isCorrupted = true;
    const trees = [...this.#names].filter(
      (entry): entry is [string, SimulatedTree] => entry[1] instanceof SimulatedTree,
    );
    const [name, tree] = trees[this.#prng.nextBelow(trees.length)]!;
    damagePage(tree, damage, this.#prng);
    return name;
  }

  #endSync(file: SimulatedFile, persist: () => void, mode: SyncMode | undefined): void {
    try {
      this.#call();
    } catch (error) {
      if (!(error instanceof PowerCut)) file.failSync();
      throw error;
    }
    this.#sync(persist, mode);
  }

  #sync(persist: () => void, mode: SyncMode = 'full'): void {
    if (this.ignoresSyncs) return;
    this.#cache.add(persist);
    if (mode === 'full') this.beginFlush()();
  }

  #write(handle: number, bytes: Uint8Array, length: number, position: number): void {
    const file = this.#fileOf(handle);
    if (this.#killsInLargeRecord && length > PAGE_BYTES && this.#isWalRecord(handle, bytes, position)) {
      this.#killsInLargeRecord = false;
      file.write(bytes, PAGE_BYTES - (position % PAGE_BYTES), position);
      throw new ProcessKill('killed in the middle of a WAL record');
    }
    // An index snapshot is written in hundreds of chunks and never synced. Only the first takes time and can fail.
    const isCut =
      (this.#handles.get(handle)!.name !== UNFINISHED_INDEX_SNAPSHOT || position === 0) && this.#countCall();
    this.requireBlocks(length, position + length - file.length);
    file.write(bytes, length, position);
    if (isCut) throw new PowerCut('in a write');
  }

  /** Distinguishes a record from the file's header and from the zeros that extend the file. */
  #isWalRecord(handle: number, bytes: Uint8Array, position: number): boolean {
    const hasContent = bytes.subarray(0, WAL_RECORD_HEADER_BYTES).some(byte => byte !== 0);
    return this.#handles.get(handle)!.name.startsWith('wal-') && position >= WAL_RECORDS_START && hasContent;
  }

  #createPolicy(): SpacePolicy {
    const readFreeBytes = (): number => (this.#fullKind === 'reported' ? this.#freeBytes() : Number.POSITIVE_INFINITY);
    return new SpacePolicy({ readFreeBytes, unitBytes: SPACE_UNIT_BYTES });
  }

  #freeBytes(): number {
    return this.isFilled ? this.#capacityBytes - this.#usedBytes() : Number.POSITIVE_INFINITY;
  }

  #usedBytes(): number {
    let bytes = this.#spareBytes;
    for (const content of this.#names.values()) {
      bytes += content instanceof SimulatedFile ? content.length : content.fileBytes;
    }
    return bytes;
  }

  #fileOf(handle: number): SimulatedFile {
    const file = this.#handles.get(handle)?.file;
    if (file === undefined) throw systemError('EBADF', 'bad file descriptor');
    return file;
  }

  #change(change: NameChange): void {
    apply(this.#names, change);
    this.#changes.push(change);
  }

  #call(): void {
    if (this.#countCall()) throw new PowerCut('in a call');
  }

  /** Counts a call. Returns true if the power fails during it, and throws if it fails with EIO. */
  #countCall(): boolean {
    this.calls += 1;
    if (this.calls === this.#failAtCall) throw systemError('EIO', 'i/o error');
    return this.calls >= this.#cutAtCall;
  }
}

function fileIn(content: Content): SimulatedFile {
  return content instanceof SimulatedFile ? content : content.file;
}

function apply(names: Map<string, Content>, { remove, set }: NameChange): void {
  if (remove !== undefined) names.delete(remove);
  if (set !== undefined) names.set(set[0], set[1]);
}

function systemError(code: string, text: string): Error {
  return Object.assign(new Error(`${code}: ${text}`), { code, syscall: text });
}
