/**
 * Generates random KV requests.
 *
 * The linearizability search (checkers/search.ts) only handles single keys, so range deletions and transactions write
 * to other keys.
 */
import type { Prng } from '../../src/base/prng.js';
import type { Message } from '../support/messages.js';
import { type Call, latin } from './history.js';

/** Comparison targets, in the order of etcd's enum. */
const TARGETS = ['version', 'create_revision', 'mod_revision', 'value', 'lease'] as const;
const LARGE_VALUE_BYTES = 3_000;

export class Requests {
  readonly #prng: Prng;
  readonly #keys: number;
  /** The last value that a generated transaction tried to write to each key. */
  readonly #values = new Map<string, string>();
  #valueCount = 0;

  constructor(prng: Prng, keys: number) {
    this.#prng = prng;
    this.#keys = keys;
  }

  /** Returns a random request. `revision` is approximately the current revision. */
  next(revision: bigint): { method: Call['method']; request: Message } {
    const roll = this.#prng.nextBelow(100);
    if (roll < 45) return this.put();
    if (roll < 65) return this.get();
    if (roll < 70) return { method: 'Range', request: this.#range(revision) };
    if (roll < 82) return { method: 'DeleteRange', request: { key: this.#key(), prev_kv: true } };
    return { method: 'Txn', request: this.#txn(revision) };
  }

  put(): { method: 'Put'; request: Message } {
    return { method: 'Put', request: { key: this.#key(), value: this.#value(), prev_kv: true } };
  }

  get(): { method: 'Range'; request: Message } {
    return { method: 'Range', request: { key: this.#key(), serializable: this.#prng.nextBelow(8) === 0 } };
  }

  /** Returns a unique value. */
  #value(): Buffer {
    this.#valueCount += 1;
    return Buffer.from(`${this.#valueCount}`.padEnd(this.#prng.nextBelow(20) === 0 ? LARGE_VALUE_BYTES : 1, '.'));
  }

  #key(prefix = ''): Buffer {
    return Buffer.from(`${prefix}key-${this.#prng.nextBelow(this.#keys)}`);
  }

  /** Returns a range request for the current or a recent revision. */
  #range(revision: bigint): Message {
    const prng = this.#prng;
    const at = revision - BigInt(prng.nextBelow(12));
    return {
      key: Buffer.from('key-'),
      range_end: Buffer.from('txn-z'),
      limit: BigInt(prng.nextBelow(4)),
      revision: prng.nextBelow(2) === 0 || at < 1n ? 0n : at,
      count_only: prng.nextBelow(5) === 0,
      sort_order: prng.nextBelow(3),
      sort_target: prng.nextBelow(5),
      keys_only: prng.nextBelow(5) === 0,
    };
  }

  #txn(revision: bigint): Message {
    const prng = this.#prng;
    const [own, value] = [this.#key('txn-'), this.#value()];
    const copy = Buffer.concat([own, Buffer.from('-copy')]);
    const compare = Array.from({ length: 1 + prng.nextBelow(2) }, () => this.#compare(own, revision));
    this.#values.set(latin(own), latin(value));
    const success = [{ request_put: { key: own, value } }, { request_put: { key: copy, value, prev_kv: true } }];
    const end = prng.nextBelow(2) === 0 ? Buffer.from('txn-z') : Buffer.alloc(0);
    const deletion = { key: copy, range_end: end, prev_kv: true };
    return { compare, success, failure: [{ request_range: { key: own } }, { request_delete_range: deletion }] };
  }

  /** Returns a comparison with a value close to the actual one, so that both outcomes are common. */
  #compare(own: Buffer, revision: bigint): Message {
    const prng = this.#prng;
    const key = prng.nextBelow(3) === 0 ? this.#key() : own;
    const target = prng.nextBelow(TARGETS.length);
    const result = prng.nextBelow(4);
    const name = TARGETS[target]!;
    if (name === 'value') {
      const known = this.#values.get(latin(key)) ?? '';
      const value = prng.nextBelow(2) === 0 ? known : `${prng.nextBelow(this.#valueCount + 9)}`;
      return { key, target, result, value: Buffer.from(value, 'latin1') };
    }
    const near = name === 'version' || name === 'lease' ? prng.nextBelow(4) : Number(revision) - prng.nextBelow(20);
    return { key, target, result, [name]: BigInt(Math.max(0, near)) };
  }
}
