/** Measures the CPU time and the memory of a new cluster that gets no requests. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Reading } from '../figures.js';
import type { Program } from '../runner.js';
import type { Target } from '../target.js';
import { measureUsage, readRss } from './usage.js';

/** The wait before the measurements, relative to their duration. V8 shrinks its heaps during most of the first minute. */
const SETTLE_FACTOR = 9;
const MAX_SETTLE_MS = 45_000;

export function createIdleProgram(
  seconds: number,
): Pick<Program, 'prepare' | 'tasks'> & { readonly conditions: string } {
  const settleMs = Math.min(MAX_SETTLE_MS, Math.round(seconds * SETTLE_FACTOR * 1_000));
  const run = async (target: Target): Promise<Reading[]> => {
    const usage = await measureUsage(target, () => delay(seconds * 1_000));
    return [
      { row: 'CPU time of an idle cluster', unit: 'ms/s', value: usage.cpuMs / usage.seconds },
      { row: 'RSS of an idle cluster', unit: 'MiB', value: readRss(target) / 2 ** 20 },
    ];
  };
  return {
    conditions: `${seconds} s per measurement, at least ${settleMs / 1_000} s after the start`,
    prepare: ({ started }) => delay(Math.max(0, started.readyMs + settleMs - performance.now())),
    tasks: [{ row: 'idle cluster', isCold: false, run }],
  };
}
