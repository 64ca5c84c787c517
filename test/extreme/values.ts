/** Generates the fields of extreme requests: lengths around internal thresholds, any bytes, and the ends of ranges. */
import { Prng } from '../../src/base/prng.js';

/** Varints, hashed keys, fillers, LMDB's longest key, overflow pages, shared checksums, bbolt's longest key, slabs. */
const THRESHOLDS = [2, 64, 128, 180, 242, 256, 900, 1024, 1978, 2048, 4096, 8192, 16_384, 32_768, 65_536];
/** A WAL file and a snapshot's frame, a deferred append, a turn, and the largest request. */
const LARGE_THRESHOLDS = [256 << 10, 512 << 10, 1 << 20, 1536 << 10];
/** A threshold may apply to the field together with the headers around it. */
const HEADER_BYTES_MAX = 80;

const TEXTS = [
  'a',
  '\ufeff',
  '\ufeffa',
  '\0',
  '\ufffd',
  '\uffff',
  '\u{10ffff}',
  'é',
  'e\u0301',
  '\u2028',
  '\r\n',
  ' ',
  '"\\',
  '<&%',
  '__proto__',
  '"id":1',
];
const INVALID_UTF8 = ['ff', 'c080', 'eda080', 'e282'];
const INTEGERS = [0n, 1n, -1n, 2n ** 31n, 2n ** 32n, 9_000_000_000n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)];

export class Values {
  readonly #prng: Prng;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
  }

  below(end: number): number {
    return this.#prng.nextBelow(end);
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!;
  }

  shuffle<Item>(items: readonly Item[]): Item[] {
    const rest = [...items];
    return items.flatMap(() => rest.splice(this.below(rest.length), 1));
  }

  integer(): bigint {
    return this.pick(INTEGERS);
  }

  length(): number {
    const threshold = this.pick(this.oneIn(20) ? LARGE_THRESHOLDS : THRESHOLDS);
    return Math.max(0, threshold + 1 - this.below(this.oneIn(2) ? 3 : HEADER_BYTES_MAX));
  }

  bytes(length = this.length()): Buffer {
    const pattern = Array.from({ length: 1 + this.below(5) }, () => this.pick([0, 0xff, this.below(256)]));
    return Buffer.alloc(length, Buffer.from(pattern));
  }

  /** Returns the bytes of a string field, which are usually valid UTF-8. */
  text(length = this.oneIn(3) ? 0 : this.length()): Buffer {
    const start = Buffer.from(this.pick(TEXTS));
    const end = this.oneIn(20) ? Buffer.from(this.pick(INVALID_UTF8), 'hex') : Buffer.from(this.pick(['', ...TEXTS]));
    return Buffer.concat([start, Buffer.alloc(Math.max(0, length - start.length - end.length), 'x'), end]);
  }
}

/** Returns `count` results of `create`. */
export function times<Item>(count: number, create: (at: number) => Item): Item[] {
  return Array.from({ length: count }, (_, at) => create(at));
}
