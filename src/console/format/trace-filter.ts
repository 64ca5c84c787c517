/** The filters of the Requests view. The lab applies them to new records, and this file to those that the page has. */
import { utf8Encode } from '../../base/bytes.js';
import { overlaps, prefixEnd } from '../../base/key-ranges.js';
import { fromRequestJson, type TraceRecordJson } from '../../base/trace-json.js';
import { isFailure } from '../../base/trace-record.js';

/** The parameters of the trace that are set. */
export type Filters = Readonly<Record<string, string>>;

export function matchesFilters(record: TraceRecordJson, filters: Filters): boolean {
  const { prefix, proxy, failuresOnly, watchEvents, keepAlives } = filters;
  const kinds = { request: 'true', event: watchEvents, 'keep-alive': keepAlives };
  const isWanted = isFailure(record.method, record.code) || (failuresOnly !== 'true' && kinds[record.kind] === 'true');
  if (!isWanted || (proxy !== undefined && record.proxy !== proxy)) return false;
  if (prefix === undefined) return true;
  const key = utf8Encode(prefix);
  return fromRequestJson(record).keys.some(span => overlaps(span, { key, rangeEnd: prefixEnd(key) }));
}
