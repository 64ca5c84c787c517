/**
 * Checks a history with checkpoint restores, one epoch (timeline.ts) at a time.
 *
 *     epoch 0   2 3 4 5 6
 *     epoch 1       └ 5 6 7      restored to revision 4: checked as if revisions 5 and 6 of epoch 0 had never existed
 */
import type { ModelChange } from '../../support/kv-model.js';
import { type Call, formatValue, type History, type LeaseRecord, revisionOf, Violation } from '../history.js';
import { commonRevision } from '../timeline.js';
import { buildEventLog, checkWatches } from './events.js';
import { checkLeases } from './leases.js';
import { checkLocks } from './locks.js';
import { checkRealTime } from './real-time.js';
import { checkResponses } from './responses.js';
import { checkBySearch } from './search.js';
import { checkSnapshots } from './snapshots.js';

/** The history of all epochs of a run. */
interface RunHistory extends Omit<History, 'leases'> {
  /** The leases with the deadlines that applied in each epoch. */
  readonly leases: readonly (readonly LeaseRecord[])[];
  /** Element `n` is the revision at which epoch `n + 1` started. */
  readonly restoredRevisions: readonly bigint[];
}

/**
 * Runs all checkers. `lastRevision` is the last revision to check in the final epoch. Returns false if a compaction
 * removed events before any watcher received them, so that some responses could not be checked.
 */
export function checkEpochs(run: RunHistory, lastRevision: bigint): boolean {
  const { restoredRevisions } = run;
  checkEpochOrder(run);
  let isComplete = true;
  let inherited: readonly ModelChange[] = [];
  for (let epoch = 0; epoch <= restoredRevisions.length; epoch += 1) {
    const history = historyOf(run, epoch);
    const nextStart = restoredRevisions[epoch];
    checkRealTime(history);
    checkBySearch(history);
    checkLeases(history, restoredRevisions[epoch - 1]);
    checkLocks(history);
    const eventLog = buildEventLog(history, nextStart === undefined ? lastRevision : undefined, inherited);
    inherited = eventLog.changes.filter(({ main }) => main <= (nextStart ?? 0n));
    isComplete &&= eventLog.isComplete;
    if (!eventLog.isComplete) continue;
    // A restore cancels watchers, so the last revisions before it may have reached none of them.
    const known = eventLog.changes.at(-1)?.main ?? 1n;
    const isKnown = ({ result }: Call): boolean => result === undefined || revisionOf(result.response) <= known;
    checkWatches(history, eventLog);
    checkResponses(nextStart === undefined ? history : { ...history, calls: history.calls.filter(isKnown) }, eventLog);
    checkSnapshots(history, eventLog);
  }
  return isComplete;
}

/** Each acknowledged restore is applied exactly once, and later linearizable calls see it. */
function checkEpochOrder({ calls, restoredRevisions }: RunHistory): void {
  for (const call of calls) {
    if (call.result === undefined) continue;
    const { epoch } = call.result;
    const isStale = epoch < call.epochMin && call.request.serializable !== true;
    if (isStale || epoch > restoredRevisions.length) {
      throw new Violation('checkpoints', `response from the wrong epoch: ${formatValue(call)}`);
    }
  }
}

/** Returns what happened in an epoch, and the calls of earlier epochs that its restores did not undo. */
function historyOf(run: RunHistory, epoch: number): History {
  const isOfEpoch = (item: { readonly epoch: number }): boolean => item.epoch === epoch;
  const calls = run.calls.filter(({ result, epochMin }) => {
    if (result === undefined) return epochMin <= epoch;
    if (result.epoch >= epoch) return isOfEpoch(result);
    return revisionOf(result.response) <= commonRevision(run.restoredRevisions, result.epoch, epoch)!;
  });
  return {
    calls,
    leases: run.leases[epoch]!,
    watched: run.watched.filter(isOfEpoch),
    held: run.held.filter(isOfEpoch),
    snapshots: run.snapshots.filter(isOfEpoch),
  };
}
