/**
 * Decides which files run at the same time. CPU-bound files run first, one per core, so that they do not starve a cluster
 * with real timeouts. The other files spend much of their time waiting, so more of them run at once. The
 * few that hardly compute would leave cores idle there, so they start next to the CPU-bound files, one at a time.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { packageRoot } from '../support/package-root.js';
import { recordedSecondsOf } from './durations.js';
import type { Report } from './report.js';
import { type Job, runFile } from './run-file.js';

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
  'cli/bench/long-compare',
  'cli/bench/long-matrix',
  'cli/bench/long-running',
  'host/endpoint/long-large-puts',
  'host/grpc/long-one-connection',
  'interop/long-etcdctl-check',
  'key-file/long',
  'key-file/system-random-ambiguous-text',
  'key-file/system-random-format',
  'kubernetes/long-load',
  'platform/like-macos',
  'snapshot/system-random-converters',
  'crash/long-faulty-disk',
  'crash/long-first-starts',
  'crash/long-log-cuts',
];

/** Name prefixes of the slow files that use about a quarter of a core, because they wait for scrapes or reconnects. */
export const MOSTLY_IDLE = [
  'cli/dashboards/long',
  'dashboards/long-application',
  'dashboards/long-prometheus',
  'interop/long-etcdctl-watch-faults',
];

/** Runs the jobs, and adds each result to the report as it arrives. No job starts once `isTimeOver` returns true. */
export async function runJobs(jobs: readonly Job[], report: Report, isTimeOver = () => false): Promise<void> {
  // Slow files start first, so that none of them is left running alone at the end.
  const ordered = jobs.toSorted((a, b) => recordedSecondsOf(b) - recordedSecondsOf(a));
  const computing = ordered.filter(isCpuBound);
  const idle = ordered.filter(isMostlyIdle);
  const waiting = ordered.filter(job => !isCpuBound(job) && !isMostlyIdle(job));
  const drain = async (queue: Job[]): Promise<void> => {
    while (queue.length > 0 && !isTimeOver()) report.add(await runFile(queue.shift() as Job));
  };
  const run = async (queue: Job[], filesPerCore: number): Promise<void> => {
    const length = Math.min(CONCURRENT_FILES_MAX, filesPerCore * availableParallelism());
    await Promise.all(Array.from({ length }, () => drain(queue)));
  };
  const runPhases = async (): Promise<void> => {
    await run(computing, 1);
    await run([...idle.splice(0), ...waiting], WAITING_FILES_PER_CORE);
  };
  await Promise.all([drain(idle), runPhases()]);
}

/** Returns the seconds that a job adds to a run on one core, by its recorded duration. */
export function estimateCoreSeconds(job: Job): number {
  return recordedSecondsOf(job) / (isCpuBound(job) ? 1 : WAITING_FILES_PER_CORE);
}

function isCpuBound({ name }: Job): boolean {
  return CPU_BOUND.some(prefix => name.startsWith(prefix));
}

function isMostlyIdle({ name }: Job): boolean {
  return MOSTLY_IDLE.some(prefix => name.startsWith(prefix));
}
