/**
 * Measures the memory of an idle watcher and of a lease, as the growth of the RSS of a new cluster's processes.
 *
 * No GC is forced on either side, so garbage from the setup is included. The RSS of a garbage-collected process varies
 * by about 20 MiB, which is why the scenarios create many objects.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { readResidentBytes } from '../../load/processes.js';
import { requestTemplate } from '../../load/request-templates.js';
import { createKeyGenerator, runUnaryLoad } from '../../load/unary-load.js';
import { openWatchers } from '../../load/watchers.js';
import { orderSides } from './method.js';
import type { RunContext } from './runner.js';
import { type Target, withTargets } from './target.js';

export interface MemoryCell {
  readonly row: string;
  /** The RSS growth per object in bytes, by pair and side. */
  readonly pairs: readonly (readonly number[])[];
}

export interface MemoryScenario {
  readonly row: string;
  readonly objects: number;
  /** Creates the objects, calls `measure` while they exist, and returns its result. */
  readonly run: (target: Target, objects: number, measure: () => Promise<number>) => Promise<number>;
}

export const MEMORY_SCENARIOS: readonly MemoryScenario[] = [
  { row: 'an idle watcher (50,000 on 100 streams)', objects: 50_000, run: withWatchers },
  {
    row: 'a lease (50,000 in total)',
    objects: 50_000,
    run: (target, objects, measure) => target.leases.grant(objects).then(measure),
  },
];

const WARM_UP_PUTS = 1_000;
/** The RSS is stable once `readings` consecutive readings differ by at most `fraction`. */
const STABLE = { intervalMs: 500, readings: 8, maxReadings: 60, fraction: 0.01 } as const;

/** Runs each scenario on a new cluster of each side, `pairs` times. */
export async function measureMemory(
  scenarios: readonly MemoryScenario[],
  pairs: number,
  { sides, options, view }: RunContext,
): Promise<MemoryCell[]> {
  const cells = scenarios.map(({ row }) => ({ row, pairs: [] as number[][] }));
  for (let pair = 0; pair < pairs; pair++) {
    for (const [at, { row, objects, run }] of scenarios.entries()) {
      const measured: number[] = [];
      const measureSide = async (target: Target): Promise<number> => {
        view.begin([`${pair + 1}/${pairs}`, target.name, row]);
        const puts = {
          templates: [requestTemplate('put', {})],
          nextKey: createKeyGenerator('sequential', WARM_UP_PUTS),
        };
        await runUnaryLoad({ ...target.access, ...puts, outstanding: 100, requests: WARM_UP_PUTS });
        const before = await readStableBytes(target);
        return ((await run(target, objects, () => readStableBytes(target))) - before) / objects;
      };
      for (const side of orderSides(sides.length, pair + at)) {
        const result = withTargets([sides[side]!], ([target]) => measureSide(target!), options);
        measured[side] = await result.finally(() => view.end());
      }
      cells[at]?.pairs.push(measured);
    }
  }
  return cells;
}

/** Each watcher has its own key. The cost of their streams and connections is included. */
async function withWatchers(target: Target, watchers: number, measure: () => Promise<number>): Promise<number> {
  let failure: Error | undefined;
  const abort = (error: Error): void => {
    failure ??= error;
  };
  const listener = {
    event: () => {},
    readEnd: () => {},
    lost: (_: number, text: string) => abort(new Error(text)),
    abort,
  };
  const open = await openWatchers(target.access, { keys: watchers, watchers, streams: 100, connections: 30 }, listener);
  const bytes = await measure().finally(() => open.close());
  if (failure !== undefined) throw failure;
  return bytes;
}

async function readStableBytes({ pids }: Target): Promise<number> {
  for (const readings: number[] = []; ; await delay(STABLE.intervalMs)) {
    const bytes = readResidentBytes(pids);
    if (bytes === undefined) throw new Error("cannot read the RSS of the cluster's processes");
    readings.push(bytes);
    const last = readings.slice(-STABLE.readings);
    const isStable =
      last.length === STABLE.readings && Math.max(...last) - Math.min(...last) <= STABLE.fraction * bytes;
    if (isStable || readings.length === STABLE.maxReadings) return bytes;
  }
}
