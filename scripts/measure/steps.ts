/** The steps of `npm run measure`. Each is a program in bench/, or a group of `kvorum bench compare`. */
import { basename, isAbsolute, join } from 'node:path';
import { COMMAND_TIMEOUT_MS, runBench, waitForIdleMachine } from '../../bench/run-bench.js';
import { COMPARE_GROUPS } from '../../src/cli/bench/flags.js';
import { countErrors } from '../../src/cli/bench/method.js';
import { listCaveats } from '../../src/cli/bench/report/caveats.js';
import { listOutcomes, type MatrixReport } from '../../src/cli/bench/report/report.js';
import { listProblems } from '../../src/cli/bench/report/summary.js';
import { readOutput } from '../../test/support/command.js';
import { parseTables } from '../../test/support/markdown-tables.js';
import { packageRoot } from '../../test/support/package-root.js';
import type { Comparison, ProgramOutput } from './results.js';

export interface Step {
  readonly name: string;
  /** Rejects unless it has all its figures. */
  run(): Promise<Comparison | ProgramOutput>;
}

/** The arguments of each program. */
const PROGRAMS: Readonly<Record<string, readonly string[]>> = {
  start: ['15'],
  'clean-tests': ['1000'],
  'go-tests': ['3'],
  'kubernetes-tests': ['3', '100'],
  restart: ['--rounds', '3'],
  members: ['3'],
  'slow-disks': ['3'],
  // The key space of the group `tail`, so that the README can show both p99s side by side.
  sustained: ['--key-space-size', '100000'],
};

/** The group `tls` would repeat the rows of `calls`, and take a quarter of an hour. */
const GROUPS = COMPARE_GROUPS.filter(name => name !== 'tls');

/** Returns all steps. The programs come first, because they need more tools, and so are more likely to fail. */
export function listSteps(etcd: string): Step[] {
  return [
    ...Object.entries(PROGRAMS).map(([name, args]) => ({ name, run: () => runProgram(name, args) })),
    ...GROUPS.map(name => ({ name, run: () => compare(name, etcd) })),
  ];
}

async function runProgram(name: string, args: readonly string[]): Promise<ProgramOutput> {
  await waitForIdleMachine();
  const program = join(packageRoot, 'dist', 'bench', `${name}.js`);
  const output = await readOutput(process.execPath, [program, ...args], { timeoutMs: COMMAND_TIMEOUT_MS });
  const tables = parseTables(output);
  if (tables.length === 0) throw new Error(`${program} has printed no table:\n${output}`);
  return { tables };
}

async function compare(name: string, etcd: string): Promise<Comparison> {
  const report = await runBench<MatrixReport>(['compare', name, '--vs', etcd]);
  const group = report.groups![0]!;
  const problems = listProblems(group);
  if (problems.length > 0) throw new Error(problems.join('\n'));
  return {
    conditions: group.conditions,
    figures: group.figures,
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
