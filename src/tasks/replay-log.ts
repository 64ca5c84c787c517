/**
 * Applies the whole log of a member that is not running, with the code of a running one.
 *
 * The commit index on disk lags, so any entry may have been acknowledged. But an entry may also be uncommitted, so only
 * a copy of the member's files may be replayed.
 */
import type { OpenMember } from '../member/open.js';
import type { PeerHandler } from '../member/peer-links.js';
import { BACKGROUND_RECORDS_PER_TURN } from '../member/server/background.js';
import { CommittedEntries } from '../member/server/committed.js';
import { Leadership } from '../member/server/leadership.js';
import { createServices } from '../member/server/services.js';
import { classifyMemberError } from '../member/store/damage.js';
import { isCorruption, isOutOfSpace } from '../member/store/storage-error.js';
import { WEIGHT_PER_TURN } from '../member/turn-limits.js';
import { type Failure, isResourceFailure } from '../transport/failure.js';
import type { StoredMember, TaskOutcome } from '../transport/tasks.js';
import { withMember } from './stored-member.js';

/** Applying an entry has thrown. The store's buffer may have a part of its effects. */
export class EntryError extends Error {
  readonly index: number;

  constructor(index: number, cause: Error) {
    super(`log entry ${index} cannot be applied: ${cause.message}`, { cause });
    this.index = index;
  }
}

/** Applies the entries up to `lastIndex`, and calls `afterEntry` after each. Throws EntryError or StorageError. */
export function replayLog(open: OpenMember, lastIndex: number, afterEntry?: () => void): void {
  const services = createServices(open, {
    // Without peers, the handler is never called.
    peerHandler: {} as PeerHandler,
    isLearner: () => false,
    peerGone: () => undefined,
  });
  const committed = new CommittedEntries(services, new Leadership(services));
  const { store } = open.state;
  while (store.appliedIndex < lastIndex) {
    for (const entry of open.log.entries(store.appliedIndex + 1, lastIndex + 1, WEIGHT_PER_TURN)) {
      try {
        committed.beginTurn();
        committed.apply([entry]);
        // Frees the changes that are kept for watchers.
        services.watches.deliver();
      } catch (error) {
        throw isCorruption(error) || isOutOfSpace(error) ? error : new EntryError(entry.index, error as Error);
      }
      afterEntry?.();
    }
  }
}

/**
 * Does the work that follows a start on a copy of a member: applies, compacts and commits, and reads every record.
 * Returns the error that would stop the member, or undefined.
 */
export async function verifyMember(copy: StoredMember): Promise<TaskOutcome<Failure | undefined>> {
  try {
    await withMember(copy, open => {
      const { store } = open.state;
      // No time passes, so only the size of the buffer makes a commit due.
      const commitIfLarge = () => store.commitIfDue(0);
      replayLog(open, open.log.lastIndex(), commitIfLarge);
      while (open.state.applier.background(BACKGROUND_RECORDS_PER_TURN)) commitIfLarge();
      store.commit();
      store.scanRecords({ main: 0, sub: 0 }, () => true);
    });
    return { value: undefined };
  } catch (error) {
    const failure = classifyMemberError(error);
    return isOutOfSpace(error) || isResourceFailure(failure) ? { failure } : { value: failure };
  }
}
