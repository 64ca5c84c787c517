/**
 * The known terms of the log's entries, so that no entry has to be read to learn its term.
 *
 *     index   5 .. 90    ?    97 .. 120        Terms never decrease along a log, so the entries of one term are together:
 *     term       2       ?        3            there is one run for each term, and everything within a run is known.
 *
 * Appended entries are known. Those in the log when it was opened become known when they are read.
 */
import { assert } from '../../base/assert.js';

interface Run {
  readonly term: number;
  first: number;
  last: number;
}

export class TermRuns {
  /** Ascending by term and by index. */
  #runs: Run[] = [];

  /** The term of the entry at `index`; undefined if unknown. */
  at(index: number): number | undefined {
    const run = this.#runs[this.#position(index)];
    return run !== undefined && run.first <= index ? run.term : undefined;
  }

  /** Records the term of the entry at `index`. */
  learn(index: number, term: number): void {
    const newest = this.#runs[this.#runs.length - 1];
    if (newest !== undefined && newest.term === term && newest.last === index - 1) {
      newest.last = index;
      return;
    }
    const at = this.#position(index);
    const [before, after] = [this.#runs[at - 1], this.#runs[at]];
    if (after?.term === term) after.first = Math.min(after.first, index);
    else if (before?.term === term) before.last = index;
    else {
      const fits = (before?.term ?? 0) < term && (after === undefined || (index < after.first && term < after.term));
      assert(fits, 'terms never decrease along a log', { index, term, before: before?.term, after: after?.term });
      this.#runs.splice(at, 0, { term, first: index, last: index });
    }
  }

  /** Drops the terms from `index` on, after those entries were replaced or removed. */
  truncate(index: number): void {
    while (this.#runs.length > 0 && this.#runs[this.#runs.length - 1]!.first >= index) this.#runs.pop();
    const newest = this.#runs[this.#runs.length - 1];
    if (newest !== undefined) newest.last = Math.min(newest.last, index - 1);
  }

  /** Drops the terms before `index`, after those entries were compacted. */
  dropBefore(index: number): void {
    this.#runs.splice(0, this.#position(index));
    const oldest = this.#runs[0];
    if (oldest !== undefined) oldest.first = Math.max(oldest.first, index);
  }

  /** The position of the first run that ends at or after `index`. */
  #position(index: number): number {
    let low = 0;
    let high = this.#runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#runs[middle]!.last < index) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
