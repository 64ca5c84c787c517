/** Formats the ranges of watches and permissions. */
import { formatList } from '../../base/prose.js';
import type { KeyRange } from '../../lab/responses.js';
import { formatField, formatKey } from './names.js';
import { formatCount } from './numbers.js';

const LISTED_MAX = 5;

export function formatRange(range: KeyRange): string {
  const { key, key64, prefix, prefix64, from, from64, to, to64 } = range;
  if (key !== undefined || key64 !== undefined) return formatKey(range);
  if (prefix === '') return 'all keys';
  if (prefix !== undefined || prefix64 !== undefined) return `${formatField(prefix, prefix64)}…`;
  const end = to === undefined && to64 === undefined ? 'on' : `to ${formatField(to, to64)}`;
  return `from ${formatField(from, from64)} ${end}`;
}

/** Formats the first ranges for a sentence, and counts the others. */
export function formatRanges(ranges: readonly KeyRange[]): string {
  const listed = ranges.slice(0, LISTED_MAX).map(range => `“${formatRange(range)}”`);
  return formatList(
    ranges.length > LISTED_MAX ? [...listed, `${formatCount(ranges.length - LISTED_MAX)} more`] : listed,
  );
}
