/** Runs the groups of a comparison, each on clusters of its own. A failure costs only the results of its scenario. */
import { StartError } from '../../../base/start-error.js';
import type { Command } from '../../../host/data/watchdog.js';
import { escapeLine } from '../../terminal/escape.js';
import type { Figure } from '../figures.js';
import type { Outcome } from '../measure.js';
import { type MeasuredCell, type Results, type RunContext, runProgram } from '../runner.js';
import type { ClusterInfo } from '../target.js';
import type { Group } from './groups.js';

export interface GroupResult {
  readonly name: string;
  readonly sides: readonly string[];
  /** For each side, the command lines of its processes in one of the clusters, and in one with TLS if there is any. */
  readonly commands: readonly (readonly Command[])[];
  /** The duration or the size of its measurements, in words. */
  readonly conditions: string;
  /** The time that the whole group took. */
  readonly seconds: number;
  readonly figures: readonly Figure[];
  /** The reason why the group cannot run on this machine. */
  readonly skipped?: string | undefined;
  readonly failures: readonly { readonly row: string; readonly message: string }[];
}

interface GroupResults extends Results {
  readonly groups: readonly GroupResult[];
}

/** Calls `save` with the results so far after each group but the last. Rejects if there are failures and no results. */
export async function runGroups(
  groups: readonly Group[],
  context: RunContext,
  save: (results: GroupResults) => Promise<void>,
): Promise<GroupResults> {
  const all = {
    clusters: [] as ClusterInfo[],
    warmUps: context.sides.map((): Outcome[] => []),
    cells: [] as MeasuredCell[],
    groups: [] as GroupResult[],
  };
  const errors: Error[] = [];
  const runFromMs = performance.now();
  for (const [at, group] of groups.entries()) {
    const fromMs = performance.now();
    context.view.log(`${formatClock(fromMs - runFromMs)}  group ${at + 1} of ${groups.length}: ${group.name}`);
    const failures: GroupResult['failures'][number][] = [];
    const onFailure = (row: string, error: Error): void => {
      context.options.signal?.throwIfAborted();
      // The arguments are wrong, so the other groups would fail too.
      if (error instanceof StartError && error.code === 'KVORUM_INVALID_OPTION' && at === 0) throw error;
      errors.push(error);
      failures.push({ row, message: error.message });
      if (groups.length > 1) context.view.log(`  failed: ${row}: ${escapeLine(error.message)}`);
    };
    const skipped = await group.findObstacle?.();
    const sides = context.sides.with(0, group.target ?? context.sides[0]!);
    const results =
      skipped === undefined
        ? await runProgram(group, { ...context, sides, onFailure }).catch(error => onFailure('setup', error))
        : context.view.log(`  skipped: ${escapeLine(skipped)}`);
    const { clusters = [], warmUps = [], cells = [], figures = [], commands = [] } = results ?? {};
    // A cold scenario that fails may have described only one side.
    const names = clusters.flatMap(({ name }) => name);
    if (all.clusters.length === 0 && names.length === sides.length) all.clusters.push(...clusters);
    for (const [side, outcomes] of warmUps.entries()) all.warmUps[side]?.push(...outcomes);
    all.cells.push(...cells);
    all.groups.push({
      name: group.name,
      sides: names,
      commands,
      conditions: group.conditions,
      seconds: (performance.now() - fromMs) / 1_000,
      figures,
      skipped,
      failures,
    });
    if (at < groups.length - 1) await save(all);
  }
  if (errors.length > 0 && all.groups.every(({ figures }) => figures.length === 0)) throw errors[0];
  context.view.log(`${formatClock(performance.now() - runFromMs)}  done\n`);
  return all;
}

function formatClock(ms: number): string {
  const seconds = Math.round(ms / 1_000);
  return `${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}`;
}
