/** The recorded wall times of the slow jobs. Only the start order and the division into shards depend on them. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageRoot } from '../support/package-root.js';
import type { Job, JobResult } from './run-file.js';

const DURATIONS_FILE = join(packageRoot, 'test', 'runner', 'durations.json');
const RECORDED_SECONDS_MIN = 4;
const UNRECORDED_SECONDS = RECORDED_SECONDS_MIN / 2;

const secondsByJob = JSON.parse(readFileSync(DURATIONS_FILE, 'utf8')) as Readonly<Record<string, number>>;

/** Returns the wall time of a job, or that of a typical fast job if none is recorded. */
export function recordedSecondsOf(job: Job): number {
  return secondsByJob[keyOf(job)] ?? UNRECORDED_SECONDS;
}

/** Updates the recorded durations with these results, and drops the jobs that are not in `allJobs`. */
export function recordDurations(results: readonly JobResult[], allJobs: readonly Job[]): void {
  const updated = { ...secondsByJob };
  for (const { job, wallMs } of results) {
    if (wallMs >= RECORDED_SECONDS_MIN * 1_000) updated[keyOf(job)] = Math.round(wallMs / 1_000);
    else delete updated[keyOf(job)];
  }
  const keys = allJobs.map(keyOf).filter(key => key in updated);
  const kept = Object.fromEntries(keys.sort().map(key => [key, updated[key]]));
  writeFileSync(DURATIONS_FILE, `${JSON.stringify(kept, undefined, 2)}\n`);
}

function keyOf({ name, variables }: Job): string {
  return [name, ...Object.keys(variables)].join(' ');
}
