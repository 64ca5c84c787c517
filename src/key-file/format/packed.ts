/** The entries of a key file as they pass between threads. Cloning an array for each key would block the receiver. */
import type { KeyEntry, KeyFile } from './entries.js';
import type { KeyFileFormat } from './write.js';

/** The key's length, the value's length, and the line or 0. */
const NUMBERS_PER_ENTRY = 3;

export interface PackedEntries {
  /** Each key, followed by its value. */
  readonly bytes: Uint8Array;
  readonly numbers: Uint32Array;
}

export interface PackedKeyFile extends Omit<KeyFile, 'entries'> {
  readonly entries: PackedEntries;
}

/** Parses the contents of the key file `name`. */
export interface ParseKeyFileTask {
  readonly contents: Uint8Array;
  readonly name: string;
}

/** Returns the contents of a key file. */
export interface FormatKeyFileTask {
  readonly entries: PackedEntries;
  readonly format: KeyFileFormat;
}

export function packEntries(entries: readonly KeyEntry[]): PackedEntries {
  const bytes = new Uint8Array(entries.reduce((sum, { key, value }) => sum + key.length + value.length, 0));
  const numbers = new Uint32Array(NUMBERS_PER_ENTRY * entries.length);
  let offset = 0;
  let at = 0;
  for (const { key, value, line = 0 } of entries) {
    bytes.set(key, offset);
    bytes.set(value, offset + key.length);
    offset += key.length + value.length;
    numbers[at++] = key.length;
    numbers[at++] = value.length;
    numbers[at++] = line;
  }
  return { bytes, numbers };
}

/** Yields the entries as views of the packed bytes. */
export function* unpackEntries({ bytes, numbers }: PackedEntries): Generator<KeyEntry, void> {
  let offset = 0;
  const take = (length = 0): Uint8Array => {
    offset += length;
    return bytes.subarray(offset - length, offset);
  };
  for (let at = 0; at < numbers.length; at += NUMBERS_PER_ENTRY) {
    yield { key: take(numbers[at]), value: take(numbers[at + 1]), line: numbers[at + 2] || undefined };
  }
}
