/**
 * Measures the memory of an idle watcher and of a lease, as the growth of the RSS of a new cluster's processes.
 *
 * No GC is forced on either side, so garbage from the setup is included. The RSS of a garbage-collected process varies
 * by about 20 MiB, which is why the scenarios create many objects.
 */
import { requestTemplate } from '../../../load/request-templates.js';
import { createKeyGenerator, runUnaryLoad } from '../../../load/unary-load.js';
import { openWatchers } from '../../../load/watchers.js';
import { realClock } from '../../../runtime/real-clock.js';
import { poll } from '../../../runtime/retry.js';
import { count } from '../numbers.js';
import type { Task } from '../runner.js';
import type { Target } from '../target.js';
import { readRss } from './usage.js';

/** Creates the objects, calls `measure` while they exist, and returns its result. */
type WithObjects = (target: Target, objects: number, measure: () => Promise<number>) => Promise<number>;

const WARM_UP_PUTS = 1_000;
const WATCH_STREAMS = 100;
/** The RSS is stable once `readings` consecutive readings differ by at most `fraction`. */
const STABLE = { readings: 8, maxReadings: 20, fraction: 0.01 } as const;

/** Returns the tasks for about `wanted` objects. The RSS must stay the same for `stableSeconds`. */
export function createMemoryTasks(wanted: number, stableSeconds: number): Task[] {
  const objects = Math.ceil(wanted / WATCH_STREAMS) * WATCH_STREAMS;
  const createTask = (row: string, withObjects: WithObjects): Task => ({
    row,
    isCold: true,
    async run(target) {
      const puts = { templates: [requestTemplate('put', {})], nextKey: createKeyGenerator('sequential', WARM_UP_PUTS) };
      await runUnaryLoad({ ...target.access, ...puts, outstanding: 100, requests: WARM_UP_PUTS });
      const read = (): Promise<number> => readStableBytes(target, stableSeconds);
      const before = await read();
      return [{ row, unit: 'KiB', value: ((await withObjects(target, objects, read)) - before) / objects / 1024 }];
    },
  });
  return [
    createTask(`RSS per idle watcher, of ${count(objects)}`, withWatchers),
    createTask(`RSS per lease, of ${count(objects)}`, (target, leases, measure) =>
      target.leases.grant(leases).then(measure),
    ),
  ];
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
  const open = await openWatchers(
    target.access,
    { keys: watchers, watchers, streams: WATCH_STREAMS, connections: 30 },
    listener,
  );
  const bytes = await measure().finally(() => open.close());
  if (failure !== undefined) throw failure;
  return bytes;
}

async function readStableBytes(target: Target, seconds: number): Promise<number> {
  const readings: number[] = [];
  const isDone = (): boolean => {
    const bytes = readRss(target);
    readings.push(bytes);
    const last = readings.slice(-STABLE.readings);
    const isStable =
      last.length === STABLE.readings && Math.max(...last) - Math.min(...last) <= STABLE.fraction * bytes;
    return isStable || readings.length === STABLE.maxReadings;
  };
  await poll(realClock, isDone, { delayMs: (seconds * 1_000) / STABLE.readings });
  return readings.at(-1) as number;
}
