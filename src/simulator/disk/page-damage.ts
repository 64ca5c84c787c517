/**
 * The effects of a damaged LMDB page on an environment in memory. The real environment validates the structure of its
 * file at open (member/store/lmdb-check.ts), and `validate` models that. Real pages are tested on real files.
 */
import { compareBytes, EMPTY_BYTES } from '../../base/bytes.js';
import type { Prng } from '../../base/prng.js';
import { StorageError, StorageErrorKind } from '../../member/store/storage-error.js';
import { type TreeRoot, TreeWriter, treeScan } from './tree.js';

/**
 * - `missing entries`: a page has lost some of its entries, while the total in the meta page still includes them.
 * - `unreadable page`: every read that reaches the page fails, and so does the next open.
 * - `lost commit`: the newer meta page is lost, so the previous commit is opened. The structure is valid.
 */
export type PageDamage = 'missing entries' | 'unreadable page' | 'lost commit';

/** The part of an environment on disk that page damage affects. */
export interface DamageableTree {
  root: TreeRoot;
  readonly previousRoot: TreeRoot;
  /** The first and the last key of an unreadable page. */
  unreadable: readonly [first: Uint8Array, last: Uint8Array] | undefined;
}

const PAGE_ENTRIES_MAX = 16;
const END_KEY = new Uint8Array([0xff, 0xff]);

export function damagePage(tree: DamageableTree, damage: PageDamage, prng: Prng): void {
  if (damage === 'lost commit') {
    tree.root = tree.previousRoot;
    return;
  }
  const keys = listKeys(tree.root);
  if (keys.length === 0) return;
  const start = prng.nextBelow(keys.length);
  const page = keys.slice(start, start + 1 + prng.nextBelow(PAGE_ENTRIES_MAX));
  if (damage === 'unreadable page') {
    tree.unreadable = [page[0]!, page.at(-1)!];
    return;
  }
  const writer = new TreeWriter(tree.root);
  for (const key of page) writer.remove(key);
  tree.root = { ...tree.root, node: writer.finish().node };
}

/** Throws StorageError `corrupt` if the structure of the tree is damaged. */
export function validate(tree: DamageableTree, file: string): void {
  if (tree.unreadable !== undefined || listKeys(tree.root).length !== tree.root.entries) throw damaged(file);
}

/** Throws StorageError `corrupt` if `key` is on an unreadable page. */
export function checkReadable({ unreadable }: DamageableTree, key: Uint8Array, directory: string): void {
  if (unreadable === undefined) return;
  if (compareBytes(key, unreadable[0]) >= 0 && compareBytes(key, unreadable[1]) <= 0) {
    throw damaged(`${directory}/data.mdb`);
  }
}

function listKeys(root: TreeRoot): Uint8Array[] {
  const keys: Uint8Array[] = [];
  treeScan(root, EMPTY_BYTES, END_KEY, key => keys.push(key) > 0);
  return keys;
}

function damaged(file: string): StorageError {
  return new StorageError(StorageErrorKind.Corrupt, `${file} is damaged: a page is invalid`);
}
