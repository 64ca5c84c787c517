/**
 * Checks a history with checkpoint restores, one epoch (timeline.ts) at a time.
 *
 *     epoch 0   2 3 4 5 6
 *     epoch 1       └ 5 6 7      restored to revision 4: checked as if revisions 5 and 6 of epoch 0 had never existed
 */
import type { ModelChange } from '../../support/kv-model.js';
import { Broken, type Call, type History, type Leased, revisionOf, textOf } from '../history.js';
import { commonRevision } from '../timeline.js';
import { judgeAnswers } from './answers.js';
import { judgeWatches, truthOf } from './events.js';
import { judgeLeases } from './leases.js';
import { judgeLocks } from './locks.js';
import { judgeRealTime } from './real-time.js';
import { judgeBySearch } from './search.js';
import { judgeSnapshots } from './snapshots.js';

/** The history of all epochs of a run. */
export interface RunHistory extends Omit<History, 'leases'> {
  /** The leases with the deadlines that applied in each epoch. */
  readonly leases: readonly (readonly Leased[])[];
  /** Element `n` is the revision at which epoch `n + 1` started. */
  readonly restoredRevisions: readonly bigint[];
}

/**
 * Runs all checkers. `lastRevision` is the last revision to check in the final epoch. Returns false if a compaction
 * removed events before any watcher received them, so that some responses could not be checked.
 */
export function judgeEpochs(run: RunHistory, lastRevision: bigint): boolean {
  const { restoredRevisions } = run;
  judgeEpochOrder(run);
  let isWhole = true;
  let inherited: readonly ModelChange[] = [];
  for (let epoch = 0; epoch <= restoredRevisions.length; epoch += 1) {
    const history = historyOf(run, epoch);
    const nextStart = restoredRevisions[epoch];
    judgeRealTime(history);
    judgeBySearch(history);
    judgeLeases(history, restoredRevisions[epoch - 1]);
    judgeLocks(history);
    const truth = truthOf(history, nextStart === undefined ? lastRevision : undefined, inherited);
    inherited = truth.changes.filter(({ main }) => main <= (nextStart ?? 0n));
    isWhole &&= truth.isWhole;
    if (!truth.isWhole) continue;
    // A restore cancels watchers, so the last revisions before it may have reached none of them.
    const known = truth.changes.at(-1)?.main ?? 1n;
    const isKnown = ({ answer }: Call): boolean => answer === undefined || revisionOf(answer.response) <= known;
    judgeWatches(history, truth);
    judgeAnswers(nextStart === undefined ? history : { ...history, calls: history.calls.filter(isKnown) }, truth);
    judgeSnapshots(history, truth);
  }
  return isWhole;
}

/** Each acknowledged restore is applied exactly once, and later linearizable calls see it. */
function judgeEpochOrder({ calls, restoredRevisions }: RunHistory): void {
  for (const call of calls) {
    if (call.answer === undefined) continue;
    const { epoch } = call.answer;
    const isStale = epoch < call.epochMin && call.request.serializable !== true;
    if (isStale || epoch > restoredRevisions.length) {
      throw new Broken('checkpoints', `response from the wrong epoch: ${textOf(call)}`);
    }
  }
}

/** Returns what happened in an epoch, and the calls of earlier epochs that its restores did not undo. */
function historyOf(run: RunHistory, epoch: number): History {
  const isOfEpoch = (item: { readonly epoch: number }): boolean => item.epoch === epoch;
  const calls = run.calls.filter(({ answer, epochMin }) => {
    if (answer === undefined) return epochMin <= epoch;
    if (answer.epoch >= epoch) return isOfEpoch(answer);
    return revisionOf(answer.response) <= commonRevision(run.restoredRevisions, answer.epoch, epoch)!;
  });
  return {
    calls,
    leases: run.leases[epoch]!,
    watched: run.watched.filter(isOfEpoch),
    held: run.held.filter(isOfEpoch),
    snapshots: run.snapshots.filter(isOfEpoch),
  };
}
