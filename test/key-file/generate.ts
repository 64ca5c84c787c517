/** Generates keys and values that YAML or JSON could misread. */

import { isUtf8 } from 'node:buffer';
import type { Prng } from '../../src/base/prng.js';
import type { EventCounts } from '../support/required-events.js';

const FRAGMENTS = [
  ...'\0\t\n\r \x1b\x7f\x85\xa0\u2028\u2029\u202e\u3000\ufeff\ufffd\uffff\u{e0001}é😀ab01#:-?\'"\\|>&*!%@`{}[],~=./',
  ...['\u3164', '\u200d', '\ufe0f', '0b1', '0_x1', '_', '1:30', '2024-01-02'],
  ...['\n', '\n', '\n\n', '\r\n', '\n ', ': ', ' #', '- ', '---', '...', '<<', '__proto__', 'constructor', 'word'],
  ...['007', '1.10', '1e3', '-0', 'No', 'null', 'true', '!!binary ', 'header', 'kvs', '{"revision":1}', '\\n'],
].map(text => Buffer.from(text));
const INVALID_UTF8 = ['ff', 'c3', 'c080', 'eda080', 'f4908080'].map(hex => Buffer.from(hex, 'hex'));

export function pick<Item>(prng: Prng, items: readonly Item[]): Item {
  return items[prng.nextBelow(items.length)] as Item;
}

export function generateBytes(prng: Prng): Buffer {
  const parts = Array.from({ length: prng.nextBelow(7) }, () =>
    pick(prng, prng.nextBelow(40) === 0 ? INVALID_UTF8 : FRAGMENTS),
  );
  // Around the length at which YAML needs an explicit key.
  const repeats = prng.nextBelow(30) === 0 ? 100 + prng.nextBelow(1_000) : 1;
  const unit = Buffer.concat(parts);
  return Buffer.alloc(repeats * unit.length, unit);
}

/** Returns up to `count` entries with distinct keys, in key order. */
export function generateEntries(prng: Prng, count: number): { key: Buffer; value: Buffer }[] {
  const keys = Array.from({ length: count }, () => generateBytes(prng)).sort(Buffer.compare);
  return keys
    .filter((key, at) => key.length > 0 && !keys[at - 1]?.equals(key))
    .map(key => ({ key, value: generateBytes(prng) }));
}

/** The kinds of values that a key file writes in different ways. */
export const VALUE_KINDS = ['binary values', 'values of several lines', 'values of one line'] as const;

export function countValueKinds(events: EventCounts, entries: readonly { value: Buffer }[]): void {
  for (const { value } of entries) {
    if (!isUtf8(value)) events.count('binary values');
    else events.count(value.includes('\n') ? 'values of several lines' : 'values of one line');
  }
}

/** Returns entries in a form that `deepEqual` compares and prints well. */
export function toHex(entries: readonly { key: Uint8Array; value: Uint8Array }[]): string[] {
  return entries.map(({ key, value }) => `${Buffer.from(key).toString('hex')}=${Buffer.from(value).toString('hex')}`);
}
