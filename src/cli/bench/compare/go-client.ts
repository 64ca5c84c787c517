/**
 * Measures puts through etcd's Go client, with the program that is built from bench/go-load.go. A real client takes much
 * more CPU time than the load generator, and sends smaller batches on more connections.
 */
import { cpuMicros, elapsed } from '../../../load/processes.js';
import type { Reading } from '../figures.js';
import type { BenchPlan } from '../flags.js';
import { count } from '../numbers.js';
import type { Task } from '../runner.js';
import { waitUntilIdle } from '../settle.js';
import type { Target } from '../target.js';
import { findTool, requireTool, runTool } from './tools.js';

const PROGRAM = 'kvorum-go-load';
const PUTS_IN_FLIGHT = 1_000;
const DEFAULT_CLIENTS = 100;
const SUBJECT = `${count(PUTS_IN_FLIGHT)} in flight, Go client`;

interface LoadResult {
  readonly requests: number;
  readonly perSecond: number;
  readonly p99Ms: number;
}

/** Returns the group's task and conditions. `etcdBinary` locates the program. */
export function createGoClientProgram(plan: BenchPlan, etcdBinary: string) {
  const clients = plan.connections ?? DEFAULT_CLIENTS;
  const task: Task = {
    row: `puts, ${SUBJECT}`,
    isCold: false,
    run: target => measurePuts(target, requireTool(etcdBinary, PROGRAM), plan, clients),
  };
  const times = `${plan.seconds} s after a warm-up of ${plan.warmup} s`;
  const obstacle = `it needs ${PROGRAM} next to the etcd binary or on the PATH; npm run peers builds it in a clone`;
  // These flags are not rejected, because they apply to other groups of the same run.
  const hasUnusedFlag = plan.ratePerSecond !== undefined || plan.keys === 'sequential';
  const note = hasUnusedFlag ? '; --rate and --sequential-keys do not apply to this group' : '';
  return {
    conditions: `${times}, ${count(clients)} clients that each connect to all members${note}`,
    tasks: [task],
    findObstacle: async () => (findTool(etcdBinary, PROGRAM) === undefined ? obstacle : undefined),
  };
}

async function measurePuts(target: Target, program: string, plan: BenchPlan, clients: number): Promise<Reading[]> {
  const flags = Object.entries({
    endpoints: target.endpoints.join(','),
    cacert: target.started.caFile ?? '',
    conns: clients,
    clients: PUTS_IN_FLIGHT,
    'key-size': plan.keyBytes,
    'val-size': plan.valueBytes,
    'key-space-size': plan.keySpace,
    warmup: plan.warmup,
    seconds: plan.seconds,
  }).map(([name, value]) => `-${name}=${value}`);
  let cpuBefore: number | undefined;
  let resultLine: string | undefined;
  const onLine = (line: string): void => {
    if (line === 'measuring') cpuBefore = cpuMicros(target.pids);
    // The client's log lines are JSON too.
    else if (line.startsWith('{"requests"')) resultLine = line;
  };
  await runTool(target, [program, ...flags], { onLine });
  const micros = elapsed(cpuBefore, cpuMicros(target.pids)) ?? Number.NaN;
  if (resultLine === undefined) throw new Error(`${program} printed no result; build it again with npm run peers`);
  const { requests, perSecond, p99Ms } = JSON.parse(resultLine) as LoadResult;
  await waitUntilIdle(target, plan.seconds, true);
  return [
    { row: `puts, ${SUBJECT}`, unit: '/s', value: perSecond },
    { row: `p99 of puts, ${SUBJECT}`, unit: 'ms', value: p99Ms },
    { row: `CPU time per put, ${SUBJECT}`, unit: 'µs', value: micros / requests },
  ];
}
