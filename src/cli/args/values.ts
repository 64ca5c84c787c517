/** Parses the values of flags with the syntax of Go's strconv and time packages. This module is pure. */
import { formatDuration, parseDurationMs } from '../../base/duration.js';
import { parseGoBoolean } from '../../base/go-format.js';
import type { Flag, FlagKind, ValueByKind } from './flag.js';

const INTEGER = /^([+-]?)(0x(?:_?[\da-f])+|0b(?:_?[01])+|0o(?:_?[0-7])+|0(?:_?[0-7])*|[1-9](?:_?\d)*)$/i;
const DECIMAL = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;

const PARSERS: { readonly [Kind in FlagKind]: (text: string) => ValueByKind[Kind] | undefined } = {
  text: text => text,
  list: text => text.split(',').flatMap(item => item.trim() || []),
  boolean: parseGoBoolean,
  integer(text) {
    // Some flags of etcd are unsigned.
    const value = parseInteger(text);
    return value === undefined || value < -(2n ** 63n) || value >= 2n ** 64n ? undefined : Number(value);
  },
  int64: text => toInt64(parseInteger(text)),
  count: text => [PARSERS.integer(text) ?? parseDecimal(text)].find(Number.isSafeInteger),
  number: text => parseDecimal(text) ?? PARSERS.integer(text),
  percent: text => PARSERS.number(text.replace(/%$/, '')),
  duration: parseDurationMs,
};

const DESCRIPTIONS: Readonly<Record<FlagKind, string>> = {
  text: 'text',
  list: 'a list',
  boolean: 'true or false',
  integer: 'an integer',
  int64: 'an integer',
  count: 'an integer',
  number: 'a number',
  percent: 'a percentage',
  duration: 'a duration such as 500ms, 10s or 1m30s',
};

/** Returns the value, or undefined if `text` has the wrong syntax, is out of range or is none of the choices. */
export function parseValue<Kind extends FlagKind>(
  { kind, min, max, choices }: Flag & { readonly kind: Kind },
  text: string,
): ValueByKind[Kind] | undefined {
  if (choices?.includes(text) === false) return undefined;
  const value = PARSERS[kind](text);
  return typeof value === 'number' && (value < (min ?? value) || value > (max ?? value)) ? undefined : value;
}

/** Describes the values that a flag accepts, to follow "must be". */
export function describeValues({ keyword, ...flag }: Flag): string {
  if (keyword !== undefined) return `${describeValues(flag)}, or ${keyword}`;
  const { kind, min, max, choices } = flag;
  if (choices !== undefined) return `one of ${choices.join(', ')}`;
  if (min === undefined) return DESCRIPTIONS[kind];
  const format = kind === 'duration' ? formatDuration : String;
  const range = max === undefined ? `of at least ${format(min)}` : `from ${format(min)} to ${format(max)}`;
  return `${kind === 'duration' ? 'a duration' : DESCRIPTIONS[kind]} ${range}`;
}

export function isTrue(text = ''): boolean {
  return parseGoBoolean(text) === true;
}

/** Parses an integer such as `10_000`, `0x10` or the octal `010`. */
export function parseInteger(text: string): bigint | undefined {
  const [, sign, digits] = INTEGER.exec(text) ?? [];
  if (digits === undefined) return undefined;
  const value = BigInt(digits.replaceAll('_', '').replace(/^0(?=\d)/, '0o'));
  return sign === '-' ? -value : value;
}

/** Parses a decimal 64-bit integer, which may have a sign and leading zeros, as etcdctl's arguments do. */
export function parseDecimalInt64(text: string): bigint | undefined {
  return /^[+-]?\d+$/.test(text) ? toInt64(BigInt(text)) : undefined;
}

function toInt64(value: bigint | undefined): bigint | undefined {
  return value !== undefined && BigInt.asIntN(64, value) === value ? value : undefined;
}

function parseDecimal(text: string): number | undefined {
  return DECIMAL.test(text) && Number.isFinite(Number(text)) ? Number(text) : undefined;
}
