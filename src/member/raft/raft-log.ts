/**
 * The core's view of the log: the storage, plus an unstable tail in memory that is not persisted yet.
 *
 *     storage: firstIndex ........ persisted end
 *     unstable:                 offset ........ lastIndex        entries[i] has index offset + i
 *                  applied <= committed <= lastIndex
 *
 * From `offset` on, the unstable part takes precedence: after a conflict it overlays entries that the storage still
 * holds and will truncate at the next append. A received snapshot supersedes the storage: until advance() reports that
 * it is installed, the log consists only of the snapshot and the unstable tail, and nothing is applied.
 */
import { assert } from '../../base/assert.js';
import { type Entry, entryBytes, type LogStorage, type Proposal, type SnapshotMetadata } from './types.js';

export class LogView {
  readonly storage: LogStorage;
  committed: number;
  applied: number;
  #entries: Entry[] = [];
  #offset: number;
  #snapshot: SnapshotMetadata | undefined = undefined;

  constructor(storage: LogStorage, committed: number, applied: number) {
    const first = storage.firstIndex();
    const last = storage.lastIndex();
    assert(first >= 1 && last >= first - 1, 'invalid first or last log index', { first, last });
    assert(applied >= first - 1, 'I8: applied must cover the compacted part of the log', { applied, first });
    assert(applied <= committed && committed <= last, 'I8: applied <= committed <= last: was the log lost?', {
      applied,
      committed,
      last,
    });
    this.storage = storage;
    this.committed = committed;
    this.applied = applied;
    this.#offset = last + 1;
  }

  firstIndex(): number {
    return this.#snapshot === undefined ? this.storage.firstIndex() : this.#snapshot.index + 1;
  }

  lastIndex(): number {
    return this.#offset + this.#entries.length - 1;
  }

  /** Returns the last index that is persisted and not overlaid by the unstable part. */
  stableIndex(): number {
    return this.#offset - 1;
  }

  lastTerm(): number {
    const term = this.term(this.lastIndex());
    assert(term !== undefined, 'last entry must have a term', { lastIndex: this.lastIndex() });
    return term;
  }

  /**
   * Returns the term of an entry, or of the snapshot before the first entry; undefined if compacted or past the end.
   */
  term(index: number): number | undefined {
    if (index >= this.#offset) return this.#entries[index - this.#offset]?.term;
    if (this.#snapshot !== undefined) return index === this.#snapshot.index ? this.#snapshot.term : undefined;
    return this.storage.term(index);
  }

  matches(index: number, term: number): boolean {
    return this.term(index) === term;
  }

  /** Returns whether a log ending in (index, term) is at least as up-to-date as this one (Raft §5.4.1). */
  isUpToDate(index: number, term: number): boolean {
    const lastTerm = this.lastTerm();
    return term > lastTerm || (term === lastTerm && index >= this.lastIndex());
  }

  /**
   * Returns entries [lo, hi), limited to `bytesMax` by entryBytes() but at least `atLeast`. `lo` must not be compacted.
   */
  entries(lo: number, hi: number, bytesMax: number, atLeast: 0 | 1 = 1): readonly Entry[] {
    assert(lo >= this.firstIndex() && lo < hi && hi <= this.lastIndex() + 1, 'range must be within the log', {
      lo,
      hi,
      first: this.firstIndex(),
      last: this.lastIndex(),
    });
    if (lo >= this.#offset) return this.#unstableEntries(lo, hi, bytesMax, atLeast);
    const stableEnd = Math.min(hi, this.#offset);
    const stable = this.storage.entries(lo, stableEnd, bytesMax, atLeast);
    if (hi <= this.#offset || stable.length < stableEnd - lo) return stable;
    let bytesLeft = bytesMax;
    for (const entry of stable) bytesLeft -= entryBytes(entry);
    return stable.concat(this.#unstableEntries(this.#offset, hi, bytesLeft, 0));
  }

  /** Returns how many of the new entries, from the first, the storage has space for. */
  countAppendable(entries: readonly Proposal[]): number {
    return this.storage.countAppendable(this.#entries, entries);
  }

  /** Appends entries after the last one. This is the only way in which a leader changes its log (I2). */
  append(entries: readonly Entry[]): void {
    if (entries.length === 0) return;
    assert(entries[0]!.index === this.lastIndex() + 1, 'I2: a leader must only append', {
      first: entries[0]!.index,
      last: this.lastIndex(),
    });
    for (let i = 0; i < entries.length; i++) this.#entries.push(entries[i]!);
  }

  /**
   * Appends, on a follower, the `entries` that follow (prevIndex, prevTerm), truncating the log at the first conflict.
   * On a full disk, appends only a prefix, possibly empty. Returns the last index known to match, or undefined if
   * (prevIndex, prevTerm) is not in this log (I3).
   */
  maybeAppend(prevIndex: number, prevTerm: number, entries: readonly Entry[]): number | undefined {
    if (!this.matches(prevIndex, prevTerm)) return undefined;
    const conflict = this.#findConflict(entries);
    if (conflict === -1) return prevIndex + entries.length;
    const from = entries[conflict]!.index;
    assert(from > this.committed, 'I4: a committed entry is never overwritten', { from, committed: this.committed });
    const end = conflict + this.countAppendable(conflict === 0 ? entries : entries.slice(conflict));
    if (end > conflict) this.#truncateAndAppend(entries, conflict, end);
    return prevIndex + end;
  }

  /**
   * Finds the largest index <= `index` whose term is at most `term`, so that a conflict is skipped one term at a time.
   * The returned term is undefined if the search ends in the compacted part; the leader then finds the position by
   * probing.
   */
  findConflictByTerm(index: number, term: number): { index: number; term: number | undefined } {
    if (index > this.lastIndex()) return { index, term: undefined };
    // Reading a term may need a disk read. Terms never decrease along a log, so search backward exponentially and then
    // bisect the last step. The search stops at the compacted part.
    const compacted = Math.max(0, this.firstIndex() - 2);
    let low = index;
    let high = index;
    for (let stride = 1; low > compacted && this.term(low)! > term; stride *= 2) {
      high = low - 1;
      low = Math.max(compacted, low - stride);
    }
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.term(middle)! <= term) low = middle;
      else high = middle - 1;
    }
    return { index: low, term: low === 0 ? 0 : this.term(low) };
  }

  /** Advances the commit index. Returns false if it is already at or beyond `index`. */
  commitTo(index: number): boolean {
    if (index <= this.committed) return false;
    assert(index <= this.lastIndex(), 'I8: commit <= last: was the log corrupted, truncated or lost?', {
      index,
      last: this.lastIndex(),
    });
    this.committed = index;
    return true;
  }

  /** Replaces the whole log with a snapshot. */
  restore(snapshot: SnapshotMetadata): void {
    assert(snapshot.index > this.committed, 'a snapshot only moves forward', {
      index: snapshot.index,
      committed: this.committed,
    });
    this.#snapshot = snapshot;
    this.#entries = [];
    this.#offset = snapshot.index + 1;
    this.committed = snapshot.index;
  }

  pendingSnapshot(): SnapshotMetadata | undefined {
    return this.#snapshot;
  }

  hasUnstable(): boolean {
    return this.#entries.length > 0;
  }

  /** Returns a copy of the unstable entries, which the caller can keep while more are appended. */
  unstable(): readonly Entry[] {
    return this.#entries.length === 0 ? NO_ENTRIES : this.#entries.slice();
  }

  /** Marks everything up to (index, term) as persisted. Does nothing if that entry was overwritten in the meantime. */
  stableTo(index: number, term: number): void {
    if (index < this.#offset || this.term(index) !== term) return;
    const count = index + 1 - this.#offset;
    if (count === this.#entries.length) this.#entries = [];
    else this.#entries.splice(0, count);
    this.#offset = index + 1;
  }

  /** Records that the snapshot is installed, so that the storage and the state start at its index. */
  snapshotInstalled(index: number): void {
    if (this.#snapshot === undefined || this.#snapshot.index !== index) return;
    assert(this.storage.firstIndex() === index + 1, 'storage must start after the installed snapshot', {
      first: this.storage.firstIndex(),
      index,
    });
    this.#snapshot = undefined;
    this.applied = index;
  }

  hasCommittedToApply(): boolean {
    return this.committed > this.applied && this.#snapshot === undefined;
  }

  /** Returns the next entries to apply, up to `bytesMax`; none while a snapshot is waiting to be installed. */
  committedToApply(bytesMax: number): readonly Entry[] {
    if (!this.hasCommittedToApply()) return NO_ENTRIES;
    return this.entries(this.applied + 1, this.committed + 1, bytesMax);
  }

  appliedTo(index: number): void {
    assert(index >= this.applied && index <= this.committed, 'I8: applied must not decrease or pass committed', {
      index,
      applied: this.applied,
      committed: this.committed,
    });
    this.applied = index;
  }

  #unstableEntries(lo: number, hi: number, bytesMax: number, atLeast: 0 | 1): readonly Entry[] {
    const start = lo - this.#offset;
    const stop = hi - this.#offset;
    let bytes = 0;
    let end = start;
    while (end < stop) {
      bytes += entryBytes(this.#entries[end]!);
      if (bytes > bytesMax && end - start >= atLeast) break;
      end++;
    }
    return this.#entries.slice(start, end);
  }

  /** Returns the position in `entries` of the first one that is missing from this log or conflicts with it, or -1. */
  #findConflict(entries: readonly Entry[]): number {
    const last = this.lastIndex();
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i]!;
      if (entry.index > last || this.term(entry.index) !== entry.term) return i;
    }
    return -1;
  }

  #truncateAndAppend(entries: readonly Entry[], start: number, end: number): void {
    const from = entries[start]!.index;
    const retained = from - this.#offset;
    if (retained <= 0) {
      this.#entries = [];
      this.#offset = from;
    } else if (retained < this.#entries.length) {
      this.#entries.length = retained;
    }
    for (let i = start; i < end; i++) this.#entries.push(entries[i]!);
  }
}

export const NO_ENTRIES: readonly Entry[] = [];
