/**
 * An in-memory environment with the same contract as LMDB's (member/store/disk.ts).
 *
 * Its file models what a power cut does to LMDB's pages (data-file.ts). Locks and memory maps are covered by tests on real
 * files.
 */
import { assert } from '../../base/assert.js';
import { compareBytes } from '../../base/bytes.js';
import { CommitSync, type EnvironmentDisk } from '../../member/store/commit-sync.js';
import {
  dataFileIn,
  type Environment,
  type EnvironmentOptions,
  type View,
  type Visitor,
  type Writer,
} from '../../member/store/disk.js';
import { CommitSpace, RejectedWriteError } from '../../member/store/space-policy.js';
import { asStorageError, StorageError, StorageErrorKind } from '../../member/store/storage-error.js';
import { isNoSpaceError } from '../../runtime/file-errors.js';
import type { SimulatedTree } from './data-file.js';
import { checkReadable } from './page-damage.js';
import { type TreeRoot, TreeWriter, treeGet, treeLast, treeScan } from './tree.js';

const PAGE_BYTES = 4096;
const FILLED_BYTES = PAGE_BYTES * 0.9;
const ENTRY_OVERHEAD_BYTES = 16;
const META_PAGES = 2;
const SLAB_BYTES = 64 << 10;
/** V8 allocates small arrays cheaply on its heap; longer ones need an off-heap allocation. */
const OWN_BYTES_MAX = 64;

/** The operations that an environment needs from the simulated disk that holds it. */
interface BackingDisk extends EnvironmentDisk {
  requireBlocks(bytes: number, addedBytes: number): void;
  commit(tree: SimulatedTree, root: TreeRoot): void;
}

export class SimulatedEnvironment implements Environment {
  readonly directory: string;
  readonly commitSync: CommitSync;
  readonly #what: EnvironmentOptions['what'];
  readonly #mapSizeBytes: number;
  readonly #disk: BackingDisk;
  readonly #space: CommitSpace;
  readonly #tree: SimulatedTree;
  #root: TreeRoot;
  #state: 'open' | 'writing' | 'failed' | 'closed' = 'open';
  #views = 0;
  #lastViewDone: () => void = () => {};

  constructor(disk: BackingDisk, tree: SimulatedTree, { what, directory, mapSizeBytes }: EnvironmentOptions) {
    this.directory = directory;
    this.#what = what;
    this.#mapSizeBytes = mapSizeBytes;
    this.#disk = disk;
    this.#space = new CommitSpace(disk.space, this);
    this.#tree = tree;
    this.#root = tree.open(dataFileIn(directory));
    this.commitSync = new CommitSync(disk, dataFileIn(directory), () => tree.pinLast());
  }

  get heldViews(): number {
    return this.#views;
  }

  get failed(): boolean {
    return this.#state === 'failed' || this.commitSync.failed;
  }

  get(key: Uint8Array): Uint8Array | undefined {
    this.#check();
    checkReadable(this.#tree, key, this.directory);
    return treeGet(this.#root, key);
  }

  getCopy(key: Uint8Array): Uint8Array | undefined {
    return this.get(key)?.slice();
  }

  scan(start: Uint8Array, end: Uint8Array, visit: Visitor): void {
    this.#check();
    this.#scan(this.#root, start, end, visit);
  }

  scanKeys(start: Uint8Array, end: Uint8Array, limit: number, visit: (key: Uint8Array) => void): void {
    this.#check();
    if (limit <= 0) return;
    let left = limit;
    this.#scan(this.#root, start, end, key => {
      visit(key);
      left -= 1;
      return left > 0;
    });
  }

  lastKey(start: Uint8Array, end: Uint8Array): Uint8Array | undefined {
    this.#check();
    const key = treeLast(this.#root, end);
    return key !== undefined && compareBytes(key, start) >= 0 ? key : undefined;
  }

  commit(bytesEstimate: number, changes: (writer: Writer) => void, removals = 0): void {
    this.#check();
    this.commitSync.beforeCommit();
    this.#space.commit(bytesEstimate, removals, () => this.#write(bytesEstimate, changes));
    this.commitSync.afterCommit();
  }

  reserve(bytesEstimate: number, removals: number): void {
    this.#check();
    this.#space.reserve(bytesEstimate, removals);
  }

  measureCommit(bytesEstimate: number, removals: number): number {
    const bytes = bytesEstimate * 2 + removals * PAGE_BYTES;
    if (this.sizeBytes() + bytes <= this.#mapSizeBytes) return bytes;
    throw new StorageError(StorageErrorKind.MapFull, `the ${this.#what} environment is full`);
  }

  preallocate(bytes: number): void {
    const addedBytes = Math.max(0, this.sizeBytes() + bytes + PAGE_BYTES - this.#tree.fileBytes);
    this.#disk.requireBlocks(addedBytes, addedBytes);
    this.#tree.fileBytes += addedBytes;
  }

  #write(bytes: number, changes: (writer: Writer) => void): void {
    this.#state = 'writing';
    try {
      const tree = new TreeWriter(this.#root);
      changes({
        put: (key, value) => tree.put(key.slice(), keep(value)),
        append: (key, value) => {
          assert(tree.isAfterAll(key), 'appended key is not greater than every key present');
          tree.put(key.slice(), keep(value));
        },
        remove: key => tree.remove(key),
      });
      const root = tree.finish();
      this.#disk.requireBlocks(bytes, countPages(root) * PAGE_BYTES - this.#tree.fileBytes);
      this.#disk.commit(this.#tree, root);
      this.#root = root;
    } catch (error) {
      this.#state = isNoSpaceError(error) ? 'open' : 'failed';
      if (!this.failed) throw new RejectedWriteError(this.directory);
      throw asStorageError(error, `commit of the ${this.#what} failed`);
    }
    this.#state = 'open';
    this.#tree.pages = Math.max(this.#tree.pages, countPages(this.#root));
    this.#tree.fileBytes = Math.max(this.#tree.fileBytes, this.sizeBytes());
  }

  /** Needs no copy, because the current tree is immutable. */
  holdView(): View {
    this.#check();
    const root = this.#root;
    let held = true;
    this.#views += 1;
    return {
      scan: (start, end, visit) => this.#scan(root, start, end, visit),
      done: () => {
        if (!held) return;
        held = false;
        this.#views -= 1;
        if (this.#views === 0) this.#lastViewDone();
      },
    };
  }

  sizeBytes(): number {
    return Math.max(this.#tree.pages, META_PAGES) * PAGE_BYTES;
  }

  pageBytes(): number {
    return PAGE_BYTES;
  }

  sizeInUseBytes(): number {
    return countPages(this.#root) * PAGE_BYTES;
  }

  entries(): number {
    return this.#root.entries;
  }

  admissibleBytes(): number {
    return Math.min((this.#mapSizeBytes - this.sizeBytes()) / 4, this.#disk.space.admissibleBytes(this.directory));
  }

  explainRejection(bytes: number): string {
    return this.#disk.space.explainRejection(this.directory, bytes) ?? `the ${this.#what} environment is nearly full`;
  }

  close(): Promise<void> {
    if (this.#state !== 'closed') this.commitSync.close();
    this.#state = 'closed';
    if (this.#views === 0) return Promise.resolve();
    return new Promise(resolve => {
      this.#lastViewDone = resolve;
    });
  }

  discard(): void {
    void this.close();
    const remove = () => this.#disk.files.remove(this.directory);
    if (this.#views === 0) remove();
    else this.#lastViewDone = remove;
  }

  #scan(root: TreeRoot, start: Uint8Array, end: Uint8Array, visit: Visitor): void {
    treeScan(root, start, end, (key, value) => {
      checkReadable(this.#tree, key, this.directory);
      return visit(key, value);
    });
  }

  #check(): void {
    if (this.#state === 'open') return;
    assert(this.#state !== 'writing', 'environment used inside its own commit');
    throw new StorageError(
      StorageErrorKind.Unusable,
      this.#state === 'closed'
        ? `the ${this.#what} environment is closed`
        : `the ${this.#what} environment failed earlier and is not used again`,
    );
  }
}

function countPages({ bytes, entries }: TreeRoot): number {
  return META_PAGES + Math.ceil((bytes + entries * ENTRY_OVERHEAD_BYTES) / FILLED_BYTES);
}

let slab = new ArrayBuffer(SLAB_BYTES);
let slabUsed = 0;

function keep(bytes: Uint8Array): Uint8Array {
  const { length } = bytes;
  if (length <= OWN_BYTES_MAX || length > SLAB_BYTES / 4) return bytes.slice();
  if (slabUsed + length > SLAB_BYTES) {
    slab = new ArrayBuffer(SLAB_BYTES);
    slabUsed = 0;
  }
  const copy = new Uint8Array(slab, slabUsed, length);
  copy.set(bytes);
  slabUsed += (length + 7) & ~7;
  return copy;
}
