/** Waits until a cluster's background work is done, so that it does not slow down the other side. */
import { setTimeout as delay } from 'node:timers/promises';
import { cpuMicros, elapsed } from '../../load/processes.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import type { Target } from './target.js';

/** kvorum's members start background work one second after the last write. */
const MAX_PAUSE_MS = 1_050;
/** A cluster is idle when it uses less than this fraction of one CPU. */
const IDLE_CPU_FRACTION = 0.2;
const MAX_IDLE_POLLS = 25;

/** `busySeconds` is the duration of the work. Shorter work leaves less background work, and reads leave none. */
export async function waitUntilIdle({ pids }: Target, busySeconds: number, hasWritten: boolean): Promise<void> {
  const pauseMs = Math.min(MAX_PAUSE_MS, busySeconds * MAX_PAUSE_MS);
  if (hasWritten) await delay(pauseMs);
  const pollMs = pauseMs / 4;
  const readings: (number | undefined)[] = [];
  const isIdle = (): boolean =>
    readings.push(cpuMicros(pids)) > 1 &&
    (elapsed(readings.at(-2), readings.at(-1)) ?? 0) < IDLE_CPU_FRACTION * pollMs * 1_000;
  await poll(realClock, isIdle, { delayMs: pollMs, timeoutMs: MAX_IDLE_POLLS * pollMs });
}
