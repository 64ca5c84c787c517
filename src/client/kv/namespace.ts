/**
 * Maps the keys of a namespace to those of the store, and back.
 *
 * The empty key stays empty, so that the server rejects it as it does outside a namespace. The store's key that equals
 * the prefix therefore has no name in the namespace, and no range contains it.
 *
 * A namespace is applied where requests are encoded, not by a channel that rewrites them. Its watches and leases
 * therefore use the streams of its parent.
 */
import { concatBytes, EMPTY_BYTES, equalBytes, isOpenEnded } from '../../base/bytes.js';
import { prefixEnd } from '../../base/key-ranges.js';
import type { Bounds } from './ranges.js';

export class Namespace {
  /** The entire store. */
  static readonly ROOT = new Namespace(EMPTY_BYTES);
  readonly prefix: Uint8Array;

  private constructor(prefix: Uint8Array) {
    this.prefix = prefix;
  }

  get isRoot(): boolean {
    return this.prefix.length === 0;
  }

  nest(prefix: Uint8Array): Namespace {
    return new Namespace(concatBytes(this.prefix, prefix));
  }

  toStoreKey(key: Uint8Array): Uint8Array {
    return this.isRoot || key.length === 0 ? key : concatBytes(this.prefix, key);
  }

  toStoreBounds(bounds: Bounds): Bounds {
    if (this.isRoot) return bounds;
    const { key, rangeEnd } = bounds;
    return {
      key: this.toStoreKey(key),
      rangeEnd: isOpenEnded(rangeEnd) ? prefixEnd(this.prefix) : this.toStoreKey(rangeEnd),
    };
  }

  contains(storeKey: Uint8Array): boolean {
    return storeKey.length > this.prefix.length && equalBytes(storeKey.subarray(0, this.prefix.length), this.prefix);
  }

  /** Returns a view of a store's key without the prefix. */
  toLocalKey(storeKey: Uint8Array): Uint8Array {
    return this.isRoot ? storeKey : storeKey.subarray(this.prefix.length);
  }
}
