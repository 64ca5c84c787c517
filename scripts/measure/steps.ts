/** The steps of `npm run measure`. Each is a program in bench/, or a group of `kvorum bench compare`. */
import { join } from 'node:path';
import { COMMAND_TIMEOUT_MS, waitForIdleMachine } from '../../bench/run-bench.js';
import { COMPARE_GROUPS } from '../../src/cli/bench/flags.js';
import { readOutput } from '../../test/support/command.js';
import { parseTables } from '../../test/support/markdown-tables.js';
import { packageRoot } from '../../test/support/package-root.js';
import { compareCalls, compareGroup } from './comparisons.js';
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
  // A single round, because etcd gets no second one.
  features: ['--worst', '--rounds', '1'],
  members: ['3'],
  'slow-disks': ['3'],
  // The key space of the group `tail`, so that the two p99s can be compared.
  sustained: ['--key-space-size', '100000'],
};

/** The step `calls` includes the rows of `processes`. The group `tls` would repeat them, and take a quarter of an hour. */
const GROUPS = COMPARE_GROUPS.filter(name => !['calls', 'processes', 'tls'].includes(name));
/** These groups write little, so their measurements need not include many commits of the store. */
const GROUP_FLAGS: Readonly<Record<string, readonly string[]>> = {
  watch: ['--seconds', '2'],
  lease: ['--seconds', '2'],
};

/** Returns all steps. The programs come first, because they need more tools, and so are more likely to fail. */
export function listSteps(etcd: string): Step[] {
  return [
    ...Object.entries(PROGRAMS).map(([name, args]) => ({ name, run: () => runProgram(name, args) })),
    { name: 'calls', run: () => compareCalls(etcd) },
    ...GROUPS.map(name => ({ name, run: () => compareGroup([name, ...(GROUP_FLAGS[name] ?? [])], etcd) })),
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
