/**
 * The committed records that the next commit deletes. A rollback may delete a million of one revision, so a record is
 * only a number in the list of its revision:
 *
 *     main ─> marks, ascending        mark = sub * 2 + (1 for a tombstone)
 */
export class RecordDeletions {
  readonly #marks = new Map<number, number[]>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** Adds a record, unless it is already listed. */
  add(main: number, sub: number, tombstone: boolean): void {
    const mark = sub * 2 + (tombstone ? 1 : 0);
    const marks = this.#marks.get(main);
    if (marks === undefined) this.#marks.set(main, [mark]);
    else if (mark > marks.at(-1)!) marks.push(mark);
    else if (this.has(main, sub)) return;
    else marks.splice(findPosition(marks, sub), 0, mark);
    this.#size += 1;
  }

  has(main: number, sub: number): boolean {
    const marks = this.#size === 0 ? undefined : this.#marks.get(main);
    const mark = marks?.[findPosition(marks, sub)];
    return mark !== undefined && Math.floor(mark / 2) === sub;
  }

  /** Visits the records in the order of their revisions. */
  visit(visitor: (main: number, sub: number, tombstone: boolean) => void): void {
    for (const main of [...this.#marks.keys()].sort((left, right) => left - right)) {
      for (const mark of this.#marks.get(main)!) visitor(main, Math.floor(mark / 2), mark % 2 === 1);
    }
  }

  clear(): void {
    this.#marks.clear();
    this.#size = 0;
  }
}

/** Returns the position of the first mark at or after `sub`. */
function findPosition(marks: readonly number[], sub: number): number {
  let low = 0;
  let high = marks.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (marks[middle]! < sub * 2) low = middle + 1;
    else high = middle;
  }
  return low;
}
