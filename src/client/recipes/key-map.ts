/** A map of key-value pairs by their key, which may be any bytes. */
import { compareBytes, concatBytes, utf8Decode } from '../../base/bytes.js';
import type { Bytes } from '../kv/ranges.js';
import { type KeyValue, withBytes } from '../kv/results.js';
import { checkText } from '../text.js';

/** A lone surrogate, which no valid UTF-8 decodes to. */
const BINARY_MARK = '\ud800';

export class KeyMap {
  readonly #pairs = new Map<string, KeyValue>();
  #sorted: readonly KeyValue[] | undefined;

  get size(): number {
    return this.#pairs.size;
  }

  get(key: Bytes): KeyValue | undefined {
    return this.#pairs.get(toMapKey(key));
  }

  /** Stores and returns a copy, because the bytes of a pair are views that retain its entire response. */
  set(kv: KeyValue): KeyValue {
    const bytes = concatBytes(kv.keyBytes, kv.valueBytes);
    const copy = withBytes(kv, bytes.subarray(0, kv.keyBytes.length), bytes.subarray(kv.keyBytes.length));
    this.#pairs.set(toMapKey(copy.keyBytes), copy);
    this.#sorted = undefined;
    return copy;
  }

  delete(key: Uint8Array): void {
    this.#pairs.delete(toMapKey(key));
    this.#sorted = undefined;
  }

  /** Iterates over the pairs in no particular order. */
  values(): Iterable<KeyValue> {
    return this.#pairs.values();
  }

  /** Returns the pairs in ascending key order. Later changes do not affect the array. */
  sorted(): readonly KeyValue[] {
    this.#sorted ??= [...this.#pairs.values()].sort((a, b) => compareBytes(a.keyBytes, b.keyBytes));
    return this.#sorted;
  }
}

function toMapKey(key: Bytes): string {
  if (typeof key === 'string') return checkText(key, 'key');
  return utf8Decode(key) ?? BINARY_MARK + Buffer.from(key).toString('latin1');
}
