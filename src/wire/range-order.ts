/** The filters and the sort order of a RangeRequest, for reads from a member's store and from a snapshot file. */
import { compareBytes } from '../base/bytes.js';
import { type KeyValue, type RangeRequest, SortOrder, SortTarget } from './kv.js';

/** Whether the limit can be applied during selection, because no filter or reordering is requested. */
export function isLimited(request: RangeRequest): boolean {
  const { limit, sortOrder, sortTarget } = request;
  const asFound = sortOrder === SortOrder.None || (sortOrder === SortOrder.Ascend && sortTarget === SortTarget.Key);
  return limit > 0 && asFound && !isFiltered(request);
}

/** Whether the request filters by create or mod revision. */
export function isFiltered(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

/** Whether the result differs from the candidates in key order. */
export function isArranged(request: RangeRequest): boolean {
  const { sortOrder, sortTarget } = request;
  return isFiltered(request) || sortTarget !== SortTarget.Key || sortOrder === SortOrder.Descend;
}

/** Up to this many keys, etcd's sort keeps ties in key order. */
const STABLE_KEYS_MAX = 12;

/** Minimum number of candidates that are collected between two sorts, because each sort has a fixed cost. */
const BATCH_MIN = 64;

/** The fields by which a range is filtered and sorted. `value` is only read to sort by value. */
export type SortFields = Pick<KeyValue, 'createRevision' | 'modRevision' | 'version' | 'value'>;

/**
 * Filters, sorts and limits the candidates of a range, which arrive in key order. With a limit, its memory depends
 * only on that limit.
 */
export class RangeOrder<Candidate extends SortFields> {
  readonly #request: RangeRequest;
  /** Undefined for the order of keys, which is the order of arrival. */
  readonly #compare: Comparison | undefined;
  /** The first candidate beyond the limit shows that there are more, and takes part in the order of ties. */
  readonly #neededMax: number;
  #kept: Candidate[] = [];
  /** The last of the needed candidates so far, once any were dropped. */
  #last: Candidate | undefined;
  #passed = 0;

  constructor(request: RangeRequest) {
    const compare = COMPARISONS.get(request.sortTarget);
    const isDescending = request.sortOrder === SortOrder.Descend;
    this.#request = request;
    this.#compare = compare !== undefined && isDescending ? (left, right) => compare(right, left) : compare;
    this.#neededMax = request.limit > 0 ? request.limit + 1 : Number.POSITIVE_INFINITY;
  }

  add(candidate: Candidate): void {
    if (!passes(this.#request, candidate)) return;
    this.#passed += 1;
    if (this.#last !== undefined && this.#compare !== undefined && this.#compare(candidate, this.#last) >= 0) return;
    if (this.#kept.push(candidate) < this.#neededMax + Math.max(this.#neededMax, BATCH_MIN)) return;
    this.#dropUnneeded();
    this.#last = this.#kept.at(-1);
  }

  /** Returns the candidates within the limit, in order, and whether the limit has excluded any. Call it once. */
  finish(): { readonly candidates: Candidate[]; readonly more: boolean } {
    this.#dropUnneeded();
    const candidates = this.#kept;
    if (this.#isReversed) candidates.reverse();
    if (this.#compare !== undefined && this.#passed > STABLE_KEYS_MAX) rotateTies(candidates, this.#compare);
    const more = candidates.length === this.#neededMax;
    if (more) candidates.pop();
    return { candidates, more };
  }

  get #isReversed(): boolean {
    return this.#compare === undefined && this.#request.sortOrder === SortOrder.Descend;
  }

  #dropUnneeded(): void {
    // The sort is stable, so ties stay in key order.
    if (this.#compare !== undefined) this.#kept.sort(this.#compare);
    if (this.#kept.length <= this.#neededMax) return;
    this.#kept = this.#isReversed ? this.#kept.slice(-this.#neededMax) : this.#kept.slice(0, this.#neededMax);
  }
}

type Comparison = (left: SortFields, right: SortFields) => number;

const COMPARISONS = new Map<number, Comparison>([
  [SortTarget.Version, (left, right) => left.version - right.version],
  [SortTarget.Create, (left, right) => left.createRevision - right.createRevision],
  [SortTarget.Mod, (left, right) => left.modRevision - right.modRevision],
  [SortTarget.Value, (left, right) => compareBytes(left.value, right.value)],
]);

/**
 * Moves the first key of each group of ties to the group's end. In etcd their order is unspecified, so a program that
 * expects ascending or descending key order must not pass its tests.
 */
function rotateTies(sorted: SortFields[], compare: Comparison): void {
  for (let at = 1; at < sorted.length; at++) {
    const previous = sorted[at - 1]!;
    if (compare(previous, sorted[at]!) !== 0) continue;
    sorted[at - 1] = sorted[at]!;
    sorted[at] = previous;
  }
}

function passes(request: RangeRequest, kv: SortFields): boolean {
  const { maxModRevision, minModRevision, maxCreateRevision, minCreateRevision } = request;
  if (maxModRevision !== 0 && kv.modRevision > maxModRevision) return false;
  if (minModRevision !== 0 && kv.modRevision < minModRevision) return false;
  if (maxCreateRevision !== 0 && kv.createRevision > maxCreateRevision) return false;
  return minCreateRevision === 0 || kv.createRevision >= minCreateRevision;
}
