/**
 * Reads a bbolt database in passes: buckets in name order, and each bucket's leaves in key order.
 *
 * Buckets are elements of the root page's tree. Their value is {root u64, sequence u64}, followed by the bucket's only
 * leaf if root is 0. A pass may reach each page only once across all buckets, so it can read each bucket only once.
 * Everything that a pass yields has been checked (tree.ts), and it holds at most one path of pages in memory.
 */
import {
  BboltError,
  BUCKET_HEADER_BYTES,
  type ByteSource,
  getUint64,
  type Meta,
  type Metas,
  readMetas,
  viewOf,
} from './format.js';
import { PageClaims, Pages } from './pages.js';
import { inlineLeaf, type Leaf, type Problems, treeLeaves } from './tree.js';

export class Database {
  readonly meta: Meta;
  /** The problem with the inactive meta page, if any. */
  readonly otherMetaProblem: string | undefined;
  readonly #pages: Pages;

  private constructor(source: ByteSource, { current, otherProblem }: Metas) {
    this.meta = current;
    this.otherMetaProblem = otherProblem;
    this.#pages = new Pages(source, current);
  }

  /** Opens a database. Throws BboltError if it is invalid or truncated. */
  static open(source: ByteSource): Database {
    return new Database(source, readMetas(source));
  }

  /** The size of the pages in use, which etcd reports as the size of a snapshot. */
  get sizeBytes(): number {
    return this.meta.highWater * this.meta.pageSize;
  }

  /** Yields the buckets in a new pass. Throws BboltError. */
  buckets(): Generator<Bucket> {
    return rootBuckets(this.pass());
  }

  /** Starts a pass whose claimed pages the caller can inspect. With `problems`, errors are collected and skipped. */
  pass(problems?: Problems): Pass {
    return { pages: this.#pages, claims: new PageClaims(this.meta.highWater), problems };
  }
}

export interface Pass {
  readonly pages: Pages;
  readonly claims: PageClaims;
  readonly problems: Problems | undefined;
}

/** A bucket in a pass over its database. */
export class Bucket {
  readonly name: Uint8Array;
  readonly #pass: Pass;
  /** The element's value: the bucket's header and, for an inline bucket, its leaf. */
  readonly #value: Uint8Array;

  constructor(pass: Pass, name: Uint8Array, value: Uint8Array) {
    this.#pass = pass;
    this.name = name;
    this.#value = value;
  }

  /** Yields the leaves. Call it only once. Throws BboltError unless the pass collects problems. */
  *leaves(): Generator<Leaf> {
    const { pages, claims, problems } = this.#pass;
    const root = getUint64(viewOf(this.#value), 0);
    if (root !== 0) {
      yield* treeLeaves(pages, root, claims, problems);
      return;
    }
    let leaf: Leaf | undefined;
    try {
      leaf = inlineLeaf(this.#value.subarray(BUCKET_HEADER_BYTES), `bucket ${escapeName(this.name)}`);
    } catch (error) {
      if (problems === undefined) throw error;
      problems.addError(error);
    }
    if (leaf !== undefined) yield leaf;
  }

  /** Yields views of the keys and values. A nested bucket has an empty value. Call it only once. */
  *entries(): Generator<[key: Uint8Array, value: Uint8Array]> {
    for (const leaf of this.leaves()) {
      for (let at = 0; at < leaf.count; at += 1) {
        yield [leaf.key(at), leaf.isBucket(at) ? leaf.value(at).subarray(0, 0) : leaf.value(at)];
      }
    }
  }
}

/** Yields the top-level buckets. The root's tree must contain nothing else. */
export function* rootBuckets(pass: Pass): Generator<Bucket> {
  for (const leaf of treeLeaves(pass.pages, pass.pages.meta.root, pass.claims, pass.problems)) {
    for (let at = 0; at < leaf.count; at += 1) {
      try {
        if (!leaf.isBucket(at)) throw new BboltError(`${leaf.where}: ${escapeName(leaf.key(at))} is not a bucket`);
        yield bucketAt(pass, leaf, at);
      } catch (error) {
        if (pass.problems === undefined) throw error;
        pass.problems.addError(error);
      }
    }
  }
}

/** Returns the bucket in a leaf element. Throws BboltError if its value is too short. */
export function bucketAt(pass: Pass, leaf: Leaf, at: number): Bucket {
  const value = leaf.value(at);
  if (value.length < BUCKET_HEADER_BYTES) {
    throw new BboltError(`${leaf.where}: the bucket ${escapeName(leaf.key(at))} has a header of ${value.length} bytes`);
  }
  return new Bucket(pass, leaf.key(at), value);
}

/** Escapes and truncates arbitrary bytes for use in a one-line message. */
export function escapeName(name: Uint8Array): string {
  let text = '';
  for (const byte of name.subarray(0, 40)) {
    const plain = byte > 0x20 && byte < 0x7f && byte !== 0x5c;
    text += plain ? String.fromCharCode(byte) : `\\x${byte.toString(16).padStart(2, '0')}`;
  }
  return name.length > 40 ? `${text}…` : text;
}
