/**
 * The data file of a simulated environment. The content of a commit is a tree in memory (tree.ts), but whether a start can
 * open it depends on a file, whose unsynced sectors a power cut loses at random:
 *
 *     two meta pages    in LMDB's layout, so that member/store/durable-meta.ts runs on them unchanged
 *     data pages        one sector for each commit, with its ID; reused unless that commit is the last one or pinned
 */
import { META_OFFSET, META_PAGES } from '../../member/store/lmdb-meta.js';
import { getUint64, setUint64, viewOf } from '../../member/store/numbers.js';
import { damagedFile } from '../../member/store/storage-error.js';
import { PAGE_BYTES, SECTOR_BYTES, SimulatedFile } from './file.js';
import type { DamageableTree } from './page-damage.js';
import { EMPTY_ROOT, type TreeRoot } from './tree.js';

interface Commit {
  /** Unlike a transaction id, an ID is not used again after a crash. */
  readonly id: number;
  readonly dataPage: number;
  readonly root: TreeRoot;
  readonly previousRoot: TreeRoot;
}

/** The meta page has the ID in place of the number of the last page. */
const ID_OFFSET = META_OFFSET.lastPage;
const FIRST_COMMIT: Commit = { id: 0, dataPage: -1, root: EMPTY_ROOT, previousRoot: EMPTY_ROOT };

export class SimulatedTree implements DamageableTree {
  file = new SimulatedFile();
  unreadable: DamageableTree['unreadable'];
  /** The largest size that the environment has ever had. */
  pages = 0;
  /** The size of its file, including the blocks that were allocated in advance. */
  fileBytes = 0;
  /** The commits whose data pages were not reused, oldest first. */
  #commits = [FIRST_COMMIT];
  #last = FIRST_COMMIT;
  #nextId = 1;
  #transaction = 0;
  #pins = new Set<{ readonly id: number }>();

  constructor() {
    for (let page = 0; page < META_PAGES; page += 1) this.#writeMeta(page);
  }

  /** Whether a power cut has lost the first meta page, which LMDB writes without a sync. */
  get isUninitialized(): boolean {
    return this.#readNumber(META_OFFSET.freeList) !== PAGE_BYTES;
  }

  /** Returns the tree of the newer meta page, as LMDB does. Throws StorageError `corrupt` if its page is missing. */
  open(name: string): TreeRoot {
    const [even, odd] = [0, PAGE_BYTES].map(start => this.#readNumber(start + META_OFFSET.transaction));
    const id = this.#readNumber((odd! > even! ? PAGE_BYTES : 0) + ID_OFFSET);
    const commit = this.#commits.find(each => each.id === id);
    if (commit === undefined || (id > 0 && this.#readNumber(positionOf(commit.dataPage)) !== id)) {
      throw damagedFile(name, 'a page of its last commit is missing');
    }
    this.#transaction = Math.max(even!, odd!);
    this.#last = commit;
    this.#pins.clear();
    return commit.root;
  }

  /** Keeps the data page of the last commit from being reused, until the returned function is called. */
  pinLast(): () => void {
    const pin = { id: this.#last.id };
    this.#pins.add(pin);
    return () => void this.#pins.delete(pin);
  }

  /** Writes a data page and then a meta page, without a sync. */
  commit(root: TreeRoot): void {
    const keptIds = [this.#last, ...this.#pins].map(({ id }) => id);
    const keptPages = this.#commits.filter(({ id }) => keptIds.includes(id)).map(({ dataPage }) => dataPage);
    let dataPage = 0;
    while (keptPages.includes(dataPage)) dataPage += 1;
    this.#last = { id: this.#nextId++, dataPage, root, previousRoot: this.#last.root };
    this.#commits = [...this.#commits.filter(commit => commit.dataPage !== dataPage), this.#last];
    this.#transaction += 1;
    const page = new Uint8Array(8);
    setUint64(viewOf(page), 0, this.#last.id);
    this.file.write(page, page.length, positionOf(dataPage));
    this.#writeMeta(this.#transaction % 2);
  }

  /** Replaces the content of every commit that a start could open. */
  damage(change: (root: TreeRoot, previousRoot: TreeRoot) => TreeRoot): void {
    this.#commits = this.#commits.map(commit => ({ ...commit, root: change(commit.root, commit.previousRoot) }));
  }

  /** Returns a fully synced file with the same content. */
  copy(): SimulatedTree {
    const copy = Object.assign(new SimulatedTree(), this, { file: this.file.copy() });
    copy.#commits = this.#commits;
    copy.#nextId = this.#nextId;
    return copy;
  }

  #writeMeta(page: number): void {
    const meta = new Uint8Array(META_OFFSET.transaction + 8);
    const view = viewOf(meta);
    setUint64(view, META_OFFSET.freeList, PAGE_BYTES);
    setUint64(view, ID_OFFSET, this.#last.id);
    setUint64(view, META_OFFSET.transaction, this.#transaction);
    this.file.write(meta, meta.length, page * PAGE_BYTES);
  }

  #readNumber(position: number): number {
    return getUint64(viewOf(this.file.readAt(position, 8)), 0);
  }
}

function positionOf(dataPage: number): number {
  return META_PAGES * PAGE_BYTES + dataPage * SECTOR_BYTES;
}
