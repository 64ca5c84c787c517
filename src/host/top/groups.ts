/**
 * Names the group of a key or a client. Pure. The id of a key's group is a byte string, which costs less than its label.
 *
 * A prefix ends with the key's last slash, and has an asterisk for each segment with a digit, since ids and times in any
 * format have one. Without a slash, it ends before the first digit. With a depth, it is the key's first segments.
 */
import { fromByteString, toByteString } from '../../base/byte-string.js';
import { EMPTY_BYTES, isOpenEnded } from '../../base/bytes.js';
import { escapeLine } from '../../base/escape.js';
import { formatRange, type RequestKey } from '../../base/trace-record.js';
import type { Origin } from '../intercept/registry.js';

/** Keys that differ only after this many bytes are in the same group. */
const KEY_BYTES_MAX = 128;
const NAME_LENGTH_MAX = 64;
const SEGMENT_WITH_DIGIT = /(?<![^/])[^/\d]*\d[^/]*/g;
/** Separates the ends of a range in an id. It is not a byte. */
const RANGE_SEPARATOR = '\u0100';

/** Returns the id of a key or range. */
export function findKeyId({ key, rangeEnd }: RequestKey): string {
  return rangeEnd.length === 0 ? readHead(key) : readHead(key) + RANGE_SEPARATOR + readHead(rangeEnd);
}

/** Returns the id of the prefix of a key, or of the first key of a range. */
export function findPrefixId(range: RequestKey, depth: number | undefined): string {
  if (depth !== undefined) return findSegmentsId(range, depth);
  const { key, rangeEnd } = range;
  if (isOpenEnded(key) && rangeEnd.length > 0) return '*';
  const text = readHead(key);
  const end = text.lastIndexOf('/') + 1;
  return end === 0 ? text.replace(/\d.*/s, '*') : text.slice(0, end).replace(SEGMENT_WITH_DIGIT, '*');
}

/** Cuts a key after `depth` slashes, not counting a leading one. A key or range with fewer is its own group. */
function findSegmentsId(range: RequestKey, depth: number): string {
  const text = readHead(range.key);
  let slash = 0;
  for (let left = depth; left > 0 && slash !== -1; left--) slash = text.indexOf('/', slash + 1);
  return slash === -1 ? findKeyId(range) : text.slice(0, slash + 1);
}

/** Returns the label of a key's or a prefix's id, which is safe to print. */
export function formatKeyId(id: string): string {
  const [key = EMPTY_BYTES, rangeEnd = EMPTY_BYTES] = id.split(RANGE_SEPARATOR).map(fromByteString);
  return formatRange({ operation: 'get', key, rangeEnd });
}

/** Returns the name, address, proxy and user of a client. The address tells replicas with the same name apart. */
export function formatClient({
  client: address = 'in process',
  clientName,
  proxy,
  user,
}: Omit<Origin, 'member'>): string {
  const client = clientName === undefined ? address : `${clientName} ${address}`;
  if (proxy === undefined && user === undefined) return client;
  const names = [proxy, user].flatMap(name => name?.slice(0, NAME_LENGTH_MAX) ?? []);
  return escapeLine([client, ...names].join(' '));
}

function readHead(bytes: Uint8Array): string {
  return toByteString(bytes.length > KEY_BYTES_MAX ? bytes.subarray(0, KEY_BYTES_MAX) : bytes);
}
