/**
 * An in-memory log storage that models crashes: synced appends are durable, and a hard state written without a sync may
 * be lost.
 */
import { assert } from '../../../../src/base/assert.js';
import { EMPTY_CONF_STATE } from '../../../../src/member/raft/conf-change.js';
import {
  type ConfState,
  type Entry,
  entryBytes,
  type HardState,
  type LogStorage,
  NO_MEMBER,
  type Proposal,
  type SnapshotMetadata,
} from '../../../../src/member/raft/types.js';

export class MemoryLog implements LogStorage {
  /** Simulates a full disk, which accepts only entries without data. */
  isFull = false;
  /** The stored value of `Raft.uncertainTerm`. */
  uncertainTerm = 0;
  /** The log before the last synced append, unless a later write has followed it. */
  #beforeLastRecord: { entries: Entry[]; commit: number } | undefined;
  #snapshot: SnapshotMetadata = { index: 0, term: 0, confState: EMPTY_CONF_STATE };
  #entries: Entry[] = [];
  #hardState: HardState = { term: 0, vote: NO_MEMBER, commit: 0 };
  #syncedHardState: HardState = this.#hardState;
  #confState: ConfState = EMPTY_CONF_STATE;

  /** Initializes the log of a new cluster's member with committed `entries` and the resulting configuration. */
  bootstrap(entries: readonly Entry[], hardState: HardState, confState: ConfState): void {
    this.#entries = [...entries];
    this.#hardState = hardState;
    this.#syncedHardState = hardState;
    this.#confState = confState;
  }

  initialState(): { hardState: HardState; confState: ConfState } {
    return { hardState: this.#hardState, confState: this.#confState };
  }

  firstIndex(): number {
    return this.#snapshot.index + 1;
  }

  lastIndex(): number {
    return this.#snapshot.index + this.#entries.length;
  }

  term(index: number): number | undefined {
    if (index === this.#snapshot.index) return this.#snapshot.term;
    return this.#entries[index - this.firstIndex()]?.term;
  }

  entries(lo: number, hi: number, bytesMax: number, atLeast: 0 | 1 = 1): readonly Entry[] {
    assert(this.firstIndex() <= lo && lo < hi && hi <= this.lastIndex() + 1, 'range must be within the log', {
      lo,
      hi,
    });
    const range = this.#entries.slice(lo - this.firstIndex(), hi - this.firstIndex());
    let bytes = 0;
    for (let i = 0; i < range.length; i++) {
      bytes += entryBytes(range[i]!);
      if (bytes > bytesMax && i >= atLeast) return range.slice(0, i);
    }
    return range;
  }

  snapshotMetadata(): SnapshotMetadata {
    return this.#snapshot;
  }

  countAppendable(_pending: readonly Proposal[], entries: readonly Proposal[]): number {
    if (!this.isFull) return entries.length;
    const end = entries.findIndex(({ data }) => data.length > 0);
    return end === -1 ? entries.length : end;
  }

  append(entries: readonly Entry[], hardState: HardState | undefined, mustSync: boolean): void {
    if (mustSync) this.#beforeLastRecord = { entries: [...this.#entries], commit: this.#syncedHardState.commit };
    const first = entries[0];
    if (first !== undefined) {
      const retained = first.index - this.firstIndex();
      assert(retained >= 0 && retained <= this.#entries.length, 'append must not leave a gap', { first: first.index });
      this.#entries.length = retained;
      this.#entries.push(...entries);
    }
    if (hardState !== undefined) this.#hardState = hardState;
    if (mustSync) this.#syncedHardState = this.#hardState;
  }

  setConfState(confState: ConfState): void {
    this.#beforeLastRecord = undefined;
    this.#confState = confState;
  }

  /** Drops entries up to `index`, which the state covers; `confState` is the configuration there. */
  compact(index: number, confState: ConfState): void {
    const term = this.term(index);
    assert(term !== undefined && index >= this.#snapshot.index, 'compaction index must be in the log', { index });
    this.#beforeLastRecord = undefined;
    this.#entries = this.#entries.slice(index - this.#snapshot.index);
    this.#snapshot = { index, term, confState };
  }

  installSnapshot(snapshot: SnapshotMetadata): void {
    this.#beforeLastRecord = undefined;
    this.#snapshot = snapshot;
    this.#entries = [];
    this.#confState = snapshot.confState;
  }

  /** Simulates a crash, which loses everything that was written without a sync. */
  loseUnsynced(): void {
    this.#hardState = this.#syncedHardState;
  }

  /**
   * Undoes the last synced append, except for its term and vote, which the real log writes twice. Returns false, and
   * changes nothing, if a later write has followed it or if it wrote the entry at `appliedIndex`.
   */
  loseLastRecord(appliedIndex: number): boolean {
    const before = this.#beforeLastRecord;
    const at = appliedIndex - this.firstIndex();
    if (before === undefined || before.entries[at] !== this.#entries[at]) return false;
    this.#beforeLastRecord = undefined;
    this.#entries = before.entries;
    this.#syncedHardState = { ...this.#syncedHardState, commit: before.commit };
    return true;
  }

  /** Does what the real log does when its last record is unreadable. */
  markUncertain(): void {
    this.uncertainTerm = Math.max(this.#syncedHardState.term, this.#snapshot.term);
  }

  /** All entries, for checkers. */
  allEntries(): readonly Entry[] {
    return this.#entries;
  }
}
