/** The checks that concern several records of a snapshot. `snapshot check` and a restore share them. */
import { utf8Decode } from '../base/bytes.js';
import { RevisionGaps } from '../base/revision-gaps.js';
import { decodeRecordKey, MetaKey, type RecordRevision } from './buckets.js';

export class RecordOrder {
  /** The revision of the last record. */
  last = { main: 0, sub: -1 };
  /** The highest revision that a compaction has begun at; 0 if there was none. */
  compactRevision = 0;
  readonly #gaps = new RevisionGaps();

  /** Adds the next record of the bucket `key`, and returns its problem, if it has one. */
  addRecord({ main, sub }: RecordRevision, value: Uint8Array): string | undefined {
    if (main === this.last.main && sub === this.last.sub) return 'a put and a tombstone have the same revision';
    this.#gaps.add(this.last.main, main, value);
    this.last = { main, sub };
    return undefined;
  }

  /** Adds an entry of the bucket `meta`. */
  addMeta(key: Uint8Array, value: Uint8Array): void {
    const name = utf8Decode(key);
    if (name !== MetaKey.ScheduledCompact && name !== MetaKey.FinishedCompact) return;
    this.compactRevision = Math.max(this.compactRevision, decodeRecordKey(value)?.main ?? 0);
  }

  /** Returns a problem that shows only after all buckets were added, and that would keep a member from starting. */
  findProblem(): string | undefined {
    const gap = this.#gaps.findProblem(this.compactRevision);
    return gap && `bucket key: ${gap}`;
  }
}
