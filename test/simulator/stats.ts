/** Measures the simulator's speed and fault coverage: `npm run simulate -- --stats`. */
import { SimulatedCluster } from '../../src/simulator/cluster.js';
import { EventCounts } from '../support/required-events.js';
import { EVENTS } from './events.js';
import { FAULT_KINDS, generatePlan } from './plan.js';
import { withVirtualGlobals } from './virtual-globals.js';
import { runWorkload } from './workload.js';

/** Number of unmeasured runs, during which V8 compiles the code. */
const WARM_UP_RUNS = 50;
const LONG = { runs: 10, calls: 2_000 } as const;
/** V8 compiles the code again for an idle cluster, which would dominate a measurement of less than a few CPU seconds. */
const IDLE = { warmUpMs: 10_000_000, measuredMs: 100_000_000 } as const;

/** Prints the statistics. Returns exit code 1 if a fault or event never occurred, or a seed was not deterministic. */
export function printStats(seed: number, count: number): number {
  for (let at = 0; at < WARM_UP_RUNS; at += 1) runWorkload(generatePlan(seed + at));
  const print = (text: string): void => void process.stdout.write(`${text}\n`);
  print(`idle: ${Math.round(measureIdle(seed))} simulated s per CPU s`);
  const reached = new EventCounts();
  let unchecked = 0;
  let simulatedMs = 0;
  const cpuMs = measureCpuMs(() => {
    for (let at = 0; at < count; at += 1) {
      const outcome = runWorkload(generatePlan(seed + at));
      simulatedMs += outcome.simulatedMs;
      if (!outcome.isComplete) unchecked += 1;
      reached.countAll(Object.entries({ ...outcome.faults, ...outcome.events }));
    }
  });
  print(`under load and faults: ${Math.round(simulatedMs / cpuMs)} simulated s per CPU s`);
  print(`${Math.round((count * 60_000) / cpuMs)} short runs per CPU minute`);
  const longCpuMs = measureCpuMs(() => {
    for (let at = 0; at < LONG.runs; at += 1) runWorkload(generatePlan(seed + at, LONG.calls));
  });
  print(`${Math.round((LONG.runs * 60_000) / longCpuMs)} runs of ${LONG.calls} calls per CPU minute`);
  const list = (names: readonly string[]): string => names.map(name => `${name} ${reached.get(name) ?? 0}`).join(', ');
  print(`faults in ${count} runs: ${list(FAULT_KINDS)}`);
  print(`events in ${count} runs: ${list(EVENTS)}`);
  print(`runs with responses that could not be checked, because a compaction overtook all watchers: ${unchecked}`);
  const hashes = [runWorkload(generatePlan(seed)).hash, runWorkload(generatePlan(seed)).hash];
  print(`seed ${seed} twice: ${hashes.join(' and ')}`);
  return hashes[0] === hashes[1] && reached.listMissing([...FAULT_KINDS, ...EVENTS]).length === 0 ? 0 : 1;
}

/** Returns the simulated seconds per CPU second of an idle cluster. */
function measureIdle(seed: number): number {
  const cluster = new SimulatedCluster({ seed });
  const { time } = cluster;
  return withVirtualGlobals(time, () => {
    cluster.bootstrap();
    cluster.run(time.nowMs + 30_000, () => cluster.members.every(({ isReady }) => isReady));
    cluster.run(time.nowMs + IDLE.warmUpMs, () => false);
    return IDLE.measuredMs / measureCpuMs(() => void cluster.run(time.nowMs + IDLE.measuredMs, () => false));
  });
}

function measureCpuMs(work: () => void): number {
  const before = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}
