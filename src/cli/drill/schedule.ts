/** Runs the trials of a drill, one or several at a time. */
import type { IncidentName } from '../../base/incidents.js';
import { showProgress } from '../terminal/progress.js';
import { formatRow } from './lines.js';
import type { TrialResult } from './outcome.js';
import type { DrillResult } from './report.js';

type RunTrial = (name: IncidentName, onProgress: (text: string) => void) => Promise<TrialResult>;

/** After an error, the running trials finish and no further one starts. Never rejects. */
export async function runTrials(names: readonly IncidentName[], parallel: number, run: RunTrial): Promise<DrillResult> {
  const results: (TrialResult | undefined)[] = [];
  const waiting = names.entries();
  const rows = new Map<number, string>();
  let stopped: DrillResult['stopped'];
  const work = async (): Promise<void> => {
    for (const [at, name] of waiting) {
      if (stopped !== undefined) return;
      try {
        results[at] = await run(name, text => showOldest(rows.set(at, formatRow(name, text))));
      } catch (error) {
        stopped ??= { name, error: error as Error };
      }
      rows.delete(at);
    }
  };
  await Promise.all(names.slice(0, parallel).map(work));
  return { results: results.filter(each => each !== undefined), stopped };
}

function showOldest(rows: ReadonlyMap<number, string>): void {
  const [oldest = ''] = rows.values();
  showProgress(oldest, rows.size > 1 ? `(and ${rows.size - 1} more)` : '');
}
