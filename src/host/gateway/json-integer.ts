/**
 * Parses the integers in JSON numbers digit by digit: 9007199254740993 is not rounded, 1e3 and 1.0 are integers, 1.5 is
 * not.
 */

/** No 64-bit integer needs more characters. Longer numbers are rejected at once. */
const LENGTH_MAX = 100;
/** The decimal digits of the largest unsigned 64-bit integer. */
const DIGITS_MAX = 20;

const NUMBER_PATTERN = /^(-?)(0|[1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/;

const RANGES = {
  int64: [-(2n ** 63n), 2n ** 63n - 1n],
  uint64: [0n, 2n ** 64n - 1n],
  int32: [-(2n ** 31n), 2n ** 31n - 1n],
  uint32: [0n, 2n ** 32n - 1n],
} as const;
export type IntegerKind = keyof typeof RANGES;

/** The integer value of a JSON number; undefined if it is not an integer of this kind. */
export function readInteger(text: string, kind: IntegerKind): bigint | undefined {
  if (text.length > LENGTH_MAX) return undefined;
  const match = NUMBER_PATTERN.exec(text);
  if (match === null) return undefined;
  const [, sign, whole = '', fraction = '', exponent = '0'] = match;
  const magnitude = shifted(whole, fraction, Number(exponent));
  if (magnitude === undefined) return undefined;
  const value = sign === '-' ? -magnitude : magnitude;
  const [low, high] = RANGES[kind];
  return value >= low && value <= high ? value : undefined;
}

/** whole.fraction × 10^exponent; undefined if that is not an integer with at most DIGITS_MAX digits. */
function shifted(whole: string, fraction: string, exponent: number): bigint | undefined {
  const digits = (whole + fraction).replace(/^0+/, '');
  if (digits === '') return 0n;
  // etcd counts digits before it drops the leading zeros of the fraction, and so rejects 0.001e21.
  if (exponent > DIGITS_MAX) return undefined;
  const significant = digits.replace(/0+$/, '');
  const power = exponent - fraction.length + (digits.length - significant.length);
  if (power < 0 || significant.length + power > DIGITS_MAX) return undefined;
  return BigInt(significant + '0'.repeat(power));
}
