/**
 * The effects of a damaged LMDB page on an environment in memory. The real environment validates the structure of its
 * file at open (member/store/lmdb-check.ts), and `validate` models that. Real pages are tested on real files.
 */
import { compareBytes, EMPTY_BYTES } from '../../base/bytes.js';
import type { Prng } from '../../base/prng.js';
import { StorageError, StorageErrorKind } from '../../member/store/storage-error.js';
import { type TreeRoot, TreeWriter, treeGet, treeScan } from './tree.js';

/**
 * - `missing entries`: a page has lost some of its entries, while the total in the meta page still includes them.
 * - `unreadable page`: every read that reaches the page fails, and so does the next open.
 * - `lost commit`: the meta pages are replaced by older versions, so an earlier commit is opened. The structure is valid.
 */
export type PageDamage = 'missing entries' | 'unreadable page' | 'lost commit';

/** The part of an environment on disk that page damage affects. */
export interface DamageableTree {
  damage(change: (root: TreeRoot, previousRoot: TreeRoot) => TreeRoot): void;
  /** The first and the last key of an unreadable page. */
  unreadable: readonly [first: Uint8Array, last: Uint8Array] | undefined;
}

const PAGE_ENTRIES_MAX = 16;
const END_KEY = new Uint8Array([0xff, 0xff]);

export function damagePage(tree: DamageableTree, damage: PageDamage, prng: Prng): void {
  tree.damage((root, previousRoot) => {
    if (damage === 'lost commit') return previousRoot;
    const keys = listKeys(root);
    if (keys.length === 0) return root;
    const start = prng.nextBelow(keys.length);
    const page = keys.slice(start, start + 1 + prng.nextBelow(PAGE_ENTRIES_MAX));
    if (damage === 'unreadable page') {
      tree.unreadable = [page[0]!, page.at(-1)!];
      return root;
    }
    const writer = new TreeWriter(root);
    for (const key of page) writer.remove(key);
    return { ...root, node: writer.finish().node };
  });
}

/** Flips the bits of `mask` in a random byte of a value. */
export function damageValue(tree: DamageableTree, mask: number, prng: Prng): void {
  tree.damage(root => {
    const key = listKeys(root)[prng.nextBelow(Math.max(1, root.entries))];
    const value = key && treeGet(root, key)?.slice();
    if (key === undefined || value === undefined || value.length === 0) return root;
    value[prng.nextBelow(value.length)]! ^= mask;
    const writer = new TreeWriter(root);
    writer.put(key, value);
    return writer.finish();
  });
}

/** Throws StorageError `corrupt` if the structure of the tree is damaged. */
export function validate(tree: DamageableTree, root: TreeRoot, file: string): void {
  if (tree.unreadable !== undefined || listKeys(root).length !== root.entries) throw damaged(file);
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
