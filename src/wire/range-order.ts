/** The filters and the sort order of a RangeRequest, for reads from a member's store and from a snapshot file. */
import { compareBytes } from '../base/bytes.js';
import { decodeKeyValue, type KeyValue, type RangeRequest, SortOrder, SortTarget } from './kv.js';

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

interface Candidate {
  readonly record: Uint8Array;
  readonly kv: KeyValue;
}

/** Filters and sorts records that are in key order. */
export function arrange(request: RangeRequest, records: readonly Uint8Array[]): Uint8Array[] {
  const candidates = records.map(record => ({ record, kv: decodeKeyValue(record) }));
  const kept = candidates.filter(({ kv }) => passes(request, kv));
  const compare = comparison(request.sortTarget);
  if (request.sortOrder === SortOrder.Descend) kept.sort((left, right) => compare(right.kv, left.kv));
  else kept.sort((left, right) => compare(left.kv, right.kv));
  if (kept.length > STABLE_KEYS_MAX && request.sortTarget !== SortTarget.Key) rotateTies(kept, compare);
  return kept.map(({ record }) => record);
}

/**
 * Moves the first key of each group of ties to the group's end. In etcd their order is unspecified, so a program that
 * expects ascending or descending key order must not pass its tests.
 */
function rotateTies(sorted: Candidate[], compare: (left: KeyValue, right: KeyValue) => number): void {
  for (let at = 1; at < sorted.length; at++) {
    const previous = sorted[at - 1]!;
    if (compare(previous.kv, sorted[at]!.kv) !== 0) continue;
    sorted[at - 1] = sorted[at]!;
    sorted[at] = previous;
  }
}

function passes(request: RangeRequest, kv: KeyValue): boolean {
  const { maxModRevision, minModRevision, maxCreateRevision, minCreateRevision } = request;
  if (maxModRevision !== 0 && kv.modRevision > maxModRevision) return false;
  if (minModRevision !== 0 && kv.modRevision < minModRevision) return false;
  if (maxCreateRevision !== 0 && kv.createRevision > maxCreateRevision) return false;
  return minCreateRevision === 0 || kv.createRevision >= minCreateRevision;
}

function comparison(target: number): (left: KeyValue, right: KeyValue) => number {
  if (target === SortTarget.Version) return (left, right) => left.version - right.version;
  if (target === SortTarget.Create) return (left, right) => left.createRevision - right.createRevision;
  if (target === SortTarget.Mod) return (left, right) => left.modRevision - right.modRevision;
  if (target === SortTarget.Value) return (left, right) => compareBytes(left.value, right.value);
  return (left, right) => compareBytes(left.key, right.key);
}
