/** Converts the words that several subcommands have: ranges and lease IDs. */
import { parseRange } from '../../client/kv/ranges.js';
import { ControlError, ExitCode } from './errors.js';

interface RangeFlags {
  readonly prefix: boolean;
  readonly 'from-key': boolean;
}

/** Converts KEY [RANGE_END], --prefix and --from-key to the fields of a request. Throws ControlError. */
export function toRange(subcommand: string, values: RangeFlags, words: readonly Uint8Array[]) {
  const [key, end, ...others] = words;
  if (key === undefined || others.length > 0) {
    throw new ControlError(
      ExitCode.BadArguments,
      `${subcommand} command needs one argument as key and an optional argument as range_end`,
    );
  }
  const { prefix: isPrefix, 'from-key': isFrom } = values;
  if (isPrefix && isFrom) throw conflictError('--prefix', '--from-key');
  if (!isPrefix && !isFrom) return { key, range_end: end ?? new Uint8Array(0) };
  if (end !== undefined) {
    throw new ControlError(
      ExitCode.BadArguments,
      'too many arguments, only accept one argument when `--prefix` or `--from-key` is set',
    );
  }
  const bounds = parseRange(isPrefix ? { prefix: key } : { from: key });
  return { key: bounds.key, range_end: bounds.rangeEnd };
}

/** Parses a hexadecimal lease ID. It may be signed, or unsigned as the subcommands print it. Throws ControlError. */
export function parseLeaseId(text: string, exitCode = ExitCode.BadArguments): bigint {
  const [, sign, digits] = /^([+-]?)0*([0-9a-f]{1,16})$/i.exec(text) ?? [];
  const id = digits === undefined ? undefined : BigInt(`0x${digits}`) * (sign === '-' ? -1n : 1n);
  if (id !== undefined && id >= -(2n ** 63n)) return BigInt.asIntN(64, id);
  throw new ControlError(exitCode, `bad lease ID (${text}), expecting ID in Hex`);
}

/** Parses the value of --consistency. Throws ControlError. */
export function isSerializable(consistency = 'l'): boolean {
  if (consistency === 'l' || consistency === 's') return consistency === 's';
  throw new ControlError(ExitCode.BadFeature, `unknown consistency flag "${consistency}"`);
}

export function conflictError(one: string, other: string): ControlError {
  return new ControlError(
    ExitCode.BadArguments,
    `\`${one}\` and \`${other}\` cannot be set at the same time, choose one`,
  );
}

/** Returns the bytes of command-line arguments. */
export function encodeWords(words: readonly string[]): Uint8Array[] {
  return words.map(word => Buffer.from(word));
}
