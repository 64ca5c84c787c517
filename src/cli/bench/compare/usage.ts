/** The CPU time and memory of a cluster's processes, for the tasks that measure nothing else. Linux only. */
import { cpuMicros, readResidentBytes } from '../../../load/processes.js';
import type { Target } from '../target.js';

interface Usage<Result> {
  readonly result: Result;
  readonly cpuMs: number;
  readonly seconds: number;
}

/** Returns the CPU time that the cluster uses while `work` runs. */
export async function measureUsage<Result>(target: Target, work: () => Promise<Result>): Promise<Usage<Result>> {
  const [cpuBefore, fromMs] = [readCpuMs(target), performance.now()];
  const result = await work();
  return { result, cpuMs: readCpuMs(target) - cpuBefore, seconds: (performance.now() - fromMs) / 1_000 };
}

export function readRss({ name, pids }: Target): number {
  const bytes = readResidentBytes(pids);
  if (bytes === undefined) throw new Error(`cannot read the RSS of ${name}, because one of its processes has exited`);
  return bytes;
}

function readCpuMs({ name, pids }: Target): number {
  const micros = cpuMicros(pids);
  if (micros === undefined)
    throw new Error(`cannot read the CPU time of ${name}, because one of its processes has exited`);
  return micros / 1_000;
}
