/**
 * Joins the remaining parts of a damaged log into the entries that follow a state. This module is pure.
 *
 * A lost part may have replaced entries, so consecutive indexes do not show that two parts belong together. An entry is
 * accepted after its predecessor only in these cases:
 *
 *   - Both are in one part.
 *   - Both have the same term. One leader has then created both (I2, I3).
 *   - It is the empty first entry of a later term, and the predecessor was in the log when it was written: either the
 *     state has applied the predecessor, or no WAL record is missing since the predecessor was accepted.
 */
import type { Entry } from '../raft/types.js';

/** The consecutive entries of a WAL record, or those in LMDB. */
export interface LogPart {
  /** For LMDB, the sequence of the last record that it includes. */
  readonly sequence: number;
  readonly entries: readonly Entry[];
}

/** Returns the entries after `applied` that `parts` verify. The parts ascend by their sequence. */
export function joinLogSuffix(applied: Pick<Entry, 'index' | 'term'>, parts: readonly LogPart[]): Entry[] {
  const suffix: Entry[] = [];
  /** The sequence of the record after which the log is known to have had `suffix`. */
  let verifiedSequence: number | undefined;
  for (const { sequence, entries } of parts) {
    const isNext = verifiedSequence === sequence - 1;
    const [first] = entries;
    if (first === undefined) {
      if (isNext) verifiedSequence = sequence;
      continue;
    }
    const kept = first.index - applied.index - 1;
    if (kept > suffix.length) continue;
    suffix.length = Math.max(0, kept);
    const { index, term } = suffix.at(-1) ?? applied;
    const beginsTerm = first.term > term && first.data.length === 0 && (kept === 0 || isNext);
    const fits =
      kept < 0 ? entries[index - first.index]?.term === term : index === 0 || first.term === term || beginsTerm;
    if (!fits) continue;
    for (const entry of entries) if (entry.index > index) suffix.push(entry);
    verifiedSequence = sequence;
  }
  return suffix;
}
