/**
 * Decides which files run at the same time. CPU-bound files run first, one per core, so that they do not starve a cluster
 * with real timeouts. The other files spend much of their time waiting, so more of them run at once.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../support/package-root.js';
import type { Report } from './report.js';
import { type Job, type JobResult, runFile } from './run-file.js';

/** For each slow job, its wall time in seconds. Only the start order depends on it. */
type Durations = Record<string, number>;

const DURATIONS_FILE = join(packageRoot, 'test', 'runner', 'durations.json');
const RECORDED_WALL_MS_MIN = 4_000;
const WAITING_FILES_PER_CORE = 2;
/** The files share one disk, whatever the number of cores. */
const CONCURRENT_FILES_MAX = 16;

const UNIT_FOLDERS = JSON.parse(readFileSync(join(packageRoot, 'test', 'unit-folders.json'), 'utf8')) as string[];
/** Name prefixes of the files that compute without a pause: unit tests, simulations, compilers, installations and load. */
export const CPU_BOUND = [
  ...UNIT_FOLDERS,
  'tidy',
  'simulator',
  'package',
  'docs/long-blocks',
  'pool/long-fixtures',
  'cli/long-bench-compare',
  'cli/long-bench-matrix',
  'cli/long-bench-running',
  'host/endpoint/long-large-puts',
  'host/grpc/long-one-connection',
  'interop/long-etcdctl-check',
  'key-file/long',
  'key-file/system-random-ambiguous-text',
  'key-file/system-random-format',
  'kubernetes/long-load',
  'snapshot/system-random-converters',
  'crash/long-faulty-disk',
  'crash/long-first-starts',
  'crash/long-log-cuts',
];

/** Runs the jobs, and adds each result to the report as it arrives. No job starts once `isTimeOver` returns true. */
export async function runJobs(jobs: readonly Job[], report: Report, isTimeOver = () => false): Promise<void> {
  const durations = readDurations();
  const wallOf = (job: Job): number => durations[keyOf(job)] ?? 0;
  // Slow files start first, so that none of them is left running alone at the end.
  const ordered = jobs.toSorted((a, b) => wallOf(b) - wallOf(a));
  const isCpuBound = (job: Job): boolean => CPU_BOUND.some(prefix => job.name.startsWith(prefix));
  const computing = ordered.filter(isCpuBound);
  const waiting = ordered.filter(job => !isCpuBound(job));
  const run = async (queue: Job[], filesPerCore: number): Promise<void> => {
    const drain = async (): Promise<void> => {
      while (queue.length > 0 && !isTimeOver()) report.add(await runFile(queue.shift() as Job));
    };
    const length = Math.min(CONCURRENT_FILES_MAX, filesPerCore * availableParallelism());
    await Promise.all(Array.from({ length }, drain));
  };
  await run(computing, 1);
  await run(waiting, WAITING_FILES_PER_CORE);
}

/** Updates the recorded durations with these results, and drops the jobs that are not in `allJobs`. */
export function recordDurations(results: readonly JobResult[], allJobs: readonly Job[]): void {
  const durations = readDurations();
  for (const { job, wallMs } of results) {
    if (wallMs >= RECORDED_WALL_MS_MIN) durations[keyOf(job)] = Math.round(wallMs / 1_000);
    else delete durations[keyOf(job)];
  }
  const keys = allJobs.map(keyOf).filter(key => key in durations);
  const kept = Object.fromEntries(keys.sort().map(key => [key, durations[key]]));
  writeFileSync(DURATIONS_FILE, `${JSON.stringify(kept, undefined, 2)}\n`);
}

function readDurations(): Durations {
  return JSON.parse(readFileSync(DURATIONS_FILE, 'utf8')) as Durations;
}

function keyOf({ name, variables }: Job): string {
  return [name, ...Object.keys(variables)].join(' ');
}
