/** What the simulation can do, in figures: `npm run simulate -- --figures`. */
import { SimulatedCluster } from '../../src/simulator/cluster.js';
import { faultKinds, planOf } from './plan.js';
import { live } from './story.js';
import { EVENTS } from './trouble.js';
import { withVirtualGlobals } from './virtual-globals.js';

/** Lives that are not counted: everything is compiled meanwhile. */
const warmUpLives = 50;
const long = { lives: 10, calls: 2_000 } as const;
const idleMs = 600_000;

/** Returns the exit code: 1 when a fault or an event was never reached, or a seed was two lives. */
export function tellFigures(seed: number, count: number): number {
  for (let at = 0; at < warmUpLives; at += 1) live(planOf(seed + at));
  const say = (text: string): void => void process.stdout.write(`${text}\n`);
  say(`idle: ${Math.round(idle(seed))} simulated s a CPU s`);
  const reached = new Map<string, number>([...faultKinds, ...EVENTS].map(kind => [kind, 0]));
  let unchecked = 0;
  let simulatedMs = 0;
  const cpuMs = cpuMsOf(() => {
    for (let at = 0; at < count; at += 1) {
      const outcome = live(planOf(seed + at));
      simulatedMs += outcome.simulatedMs;
      if (!outcome.isWhole) unchecked += 1;
      for (const [kind, times] of Object.entries({ ...outcome.faults, ...outcome.events })) {
        reached.set(kind, reached.get(kind)! + times);
      }
    }
  });
  say(`under load and faults: ${Math.round(simulatedMs / cpuMs)} simulated s a CPU s`);
  say(`${Math.round((count * 60_000) / cpuMs)} short lives a CPU minute`);
  const longCpuMs = cpuMsOf(() => {
    for (let at = 0; at < long.lives; at += 1) live(planOf(seed + at, long.calls));
  });
  say(`${Math.round((long.lives * 60_000) / longCpuMs)} lives of ${long.calls} calls a CPU minute`);
  const list = (names: readonly string[]): string => names.map(name => `${name} ${reached.get(name)}`).join(', ');
  say(`faults in ${count} runs: ${list(faultKinds)}`);
  say(`events in ${count} runs: ${list(EVENTS)}`);
  say(`runs with responses that could not be checked, because a compaction overtook all watchers: ${unchecked}`);
  const hashes = [live(planOf(seed)).hash, live(planOf(seed)).hash];
  say(`seed ${seed} twice: ${hashes.join(' and ')}`);
  return hashes[0] === hashes[1] && [...reached.values()].every(times => times > 0) ? 0 : 1;
}

/** Simulated seconds a CPU second of a cluster that nobody uses. */
function idle(seed: number): number {
  const cluster = new SimulatedCluster({ seed });
  const { time } = cluster;
  return withVirtualGlobals(time, () => {
    cluster.found();
    cluster.run(time.nowMs + 30_000, () => cluster.members.every(({ isReady }) => isReady));
    return idleMs / cpuMsOf(() => void cluster.run(time.nowMs + idleMs, () => false));
  });
}

function cpuMsOf(work: () => void): number {
  const before = process.cpuUsage();
  work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000;
}
