/**
 * Checks an entire database in one pass: the meta pages, every page, the position of every key, and that each page
 * below the high-water mark is exactly one of meta, freelist, reachable once, or free.
 *
 * A visitor can read the data in the same pass. Everything it receives has been checked, except for pages that are both
 * free and reachable, which are detected only at the end. Memory use: one bit per page, one path of pages, and one
 * slice of the freelist.
 */
import { type Bucket, bucketAt, Database, type Pass, rootBuckets } from './database.js';
import {
  BboltError,
  type ByteSource,
  COUNT_MAX,
  getUint64,
  type Meta,
  PAGE_HEADER_BYTES,
  PageKind,
  viewOf,
} from './format.js';
import { type Leaf, Problems } from './tree.js';

/** Maximum depth of nested buckets. etcd does not nest them. */
const NESTING_MAX = 16;
const FREELIST_SLICE_BYTES = 64 << 10;
const PROBLEMS_MAX = 100;

export interface CheckVisitor {
  /** Called at the start of each top-level bucket. The leaves that follow belong to it. */
  bucket(name: Uint8Array): void;
  /** Called for each leaf of the current bucket. The leaf is valid only during the call. */
  leaf(leaf: Leaf): void;
}

interface CheckResult {
  /** Undefined if the file is not a bbolt database. */
  readonly meta: Meta | undefined;
  /** One line per problem, at most 100. Empty if the database is valid. */
  readonly problems: readonly string[];
}

/** Checks a database. Problems are returned, not thrown. Other errors from the visitor propagate. */
export function checkDatabase(source: ByteSource, visitor?: CheckVisitor): CheckResult {
  const problems = new Problems(PROBLEMS_MAX);
  let database: Database;
  try {
    database = Database.open(source);
  } catch (error) {
    problems.addError(error);
    return { meta: undefined, problems: problems.lines };
  }
  if (database.otherMetaProblem !== undefined) problems.add(database.otherMetaProblem);
  const pass = database.pass(problems);
  for (const bucket of rootBuckets(pass)) {
    visitor?.bucket(bucket.name);
    collectProblems(problems, () => checkBucket(pass, bucket, 1, visitor));
    if (problems.full) break;
  }
  // An unreadable page makes its descendants unreachable. Reporting those as well would add nothing.
  const complete = problems.lines.length === (database.otherMetaProblem === undefined ? 0 : 1);
  collectProblems(problems, () => checkFreelist(pass, complete));
  return { meta: database.meta, problems: problems.lines };
}

function collectProblems(problems: Problems, check: () => void): void {
  try {
    check();
  } catch (error) {
    problems.addError(error);
  }
}

function checkBucket(pass: Pass, bucket: Bucket, nesting: number, visitor: CheckVisitor | undefined): void {
  for (const leaf of bucket.leaves()) {
    visitor?.leaf(leaf);
    for (let at = 0; at < leaf.count; at += 1) {
      if (!leaf.isBucket(at)) continue;
      if (nesting === NESTING_MAX) throw new BboltError(`${leaf.where}: more than ${NESTING_MAX} nested buckets`);
      checkBucket(pass, bucketAt(pass, leaf, at), nesting + 1, undefined);
    }
    if (pass.problems?.full === true) return;
  }
}

/** Claims the freelist and the free pages. If the tree walk was `complete`, no page may remain unclaimed. */
function checkFreelist(pass: Pass, complete: boolean): void {
  const { pages, claims } = pass;
  const { freelist, highWater } = pages.meta;
  if (freelist === undefined) return;
  let last = 1;
  for (const page of freePages(pass, freelist)) {
    if (page <= last) throw new BboltError(`page ${freelist}: the free pages ${last} and ${page} are out of order`);
    if (page >= highWater) throw new BboltError(`page ${freelist}: the free page ${page} is beyond ${highWater} pages`);
    if (!claims.claim(page)) throw new BboltError(`page ${page} is free and in use`);
    last = page;
  }
  const { count, first } = claims.unclaimed();
  if (count > 0 && complete) {
    const others = count === 1 ? '' : ` (and ${count - 1} more)`;
    throw new BboltError(`page ${first} is neither free nor reachable${others}`);
  }
}

/** Yields the page ids in the freelist. It is read in slices, because it may be as large as the file. */
function* freePages({ pages, claims }: Pass, page: number): Generator<number> {
  const header = pages.claimBlock(page, claims);
  if (header.flags !== PageKind.Freelist) {
    throw new BboltError(`page ${page}: flags ${header.flags}, expected a freelist`);
  }
  const blockBytes = (header.overflow + 1) * pages.meta.pageSize;
  let start = PAGE_HEADER_BYTES;
  let count = header.count;
  if (count === COUNT_MAX) {
    count = getUint64(viewOf(pages.readWithin(page, start, 8)), 0);
    start += 8;
  }
  if (count > (blockBytes - start) / 8) throw new BboltError(`page ${page}: ${count} free pages do not fit into it`);
  for (let done = 0; done < count; ) {
    const inSlice = Math.min(count - done, FREELIST_SLICE_BYTES / 8);
    const view = viewOf(pages.readWithin(page, start + done * 8, inSlice * 8));
    for (let at = 0; at < inSlice; at += 1) yield getUint64(view, at * 8);
    done += inSlice;
  }
}
