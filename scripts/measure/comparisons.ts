/** Measures the groups of `kvorum bench compare`, and reduces their reports to what the pages show. */
import assert from 'node:assert/strict';
import { basename, isAbsolute } from 'node:path';
import { runBench, waitForIdleMachine } from '../../bench/run-bench.js';
import { parseArguments } from '../../src/cli/args/parse.js';
import { describeBusyMachine, sampleOtherLoad } from '../../src/cli/bench/busy.js';
import type { Figure } from '../../src/cli/bench/figures.js';
import { benchOptions } from '../../src/cli/bench/flags.js';
import { LiveView } from '../../src/cli/bench/live.js';
import { describeMachine } from '../../src/cli/bench/machine.js';
import { countErrors } from '../../src/cli/bench/method.js';
import { createProgram } from '../../src/cli/bench/programs.js';
import { listCaveats } from '../../src/cli/bench/report/caveats.js';
import { createReport, listOutcomes, type MatrixReport, type Report } from '../../src/cli/bench/report/report.js';
import { listProblems } from '../../src/cli/bench/report/summary.js';
import { runProgram } from '../../src/cli/bench/runner.js';
import type { Comparison } from './results.js';

/** etcd is between the two kinds of kvorum cluster, so that it is measured right before or after each of them. */
const SIDE = { oneProcess: 0, etcd: 1, threeProcesses: 2 } as const;

/** Runs `kvorum bench compare` with these arguments, which name one group. */
export async function compareGroup(args: readonly string[], etcd: string): Promise<Comparison> {
  const report = await runBench<MatrixReport>(['compare', ...args, '--vs', etcd]);
  const group = report.groups![0]!;
  const problems = listProblems(group);
  if (problems.length > 0) throw new Error(problems.join('\n'));
  return toComparison(report, group.conditions, group.figures);
}

/**
 * Measures the group `calls` on three sides: kvorum in one process, etcd, and kvorum in three processes. The command
 * takes only two sides, and the speed of a machine drifts between two of its runs.
 */
export async function compareCalls(etcd: string): Promise<Comparison> {
  await waitForIdleMachine();
  const program = createProgram(parseArguments(['--vs', etcd], benchOptions).values, ['compare', 'calls']);
  assert(program.mode === 'compare');
  const group = program.groups[0]!;
  const otherLoad: number[] = [];
  const results = await runProgram(group, {
    sides: ['embedded', etcd, 'processes'],
    options: { monitors: false },
    view: new LiveView({ out() {}, error() {} }),
    sampleMachine: async pids => void otherLoad.push(await sampleOtherLoad(pids)),
  });
  const warning = describeBusyMachine(otherLoad);
  if (warning !== undefined) throw new Error(warning);
  const report = createReport(program, results, describeMachine(0, otherLoad), []);
  return toComparison(report, group.conditions, splitSides(results.figures));
}

/** Turns each figure of three sides into two figures, which have the same measurements of etcd. */
export function splitSides(figures: readonly Figure[]): Figure[] {
  const select = (side: number, suffix: string): Figure[] => {
    const toPairs = (rounds: Figure['pairs']) => rounds.map(round => [round[side]!, round[SIDE.etcd]!]);
    return figures.map(({ row, unit, pairs, p99Ms }) => ({
      row: row + suffix,
      unit,
      pairs: toPairs(pairs),
      p99Ms: toPairs(p99Ms!),
    }));
  };
  return [...select(SIDE.oneProcess, ''), ...select(SIDE.threeProcesses, ', three processes')];
}

function toComparison(report: Report, conditions: string, figures: readonly Figure[]): Comparison {
  return {
    conditions,
    figures,
    failed: listOutcomes({ ...report, warmUps: [] }).reduce((sum, outcome) => sum + countErrors(outcome), 0),
    fsyncMs: report.clusters.map(({ fsync }) => fsync?.meanMs ?? null),
    caveats: [...listCaveats(report), ...report.notes],
    commands: report.clusters.map(({ commands }) => generalizeCommand(commands[0] ?? [])),
  };
}

/** Removes the directories and ports, which differ between runs. */
function generalizeCommand(words: readonly string[]): string {
  return words.map(word => (isAbsolute(word) ? basename(word) : word.replace(/:\d+\b/g, ':PORT'))).join(' ');
}
