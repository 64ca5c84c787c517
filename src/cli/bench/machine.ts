/** Describes the machine of a run for its report. */
import { arch, availableParallelism, cpus, loadavg, totalmem } from 'node:os';
import { readCpuQuota, readMemory } from '../../runtime/machine.js';
import { platform } from '../../runtime/platform.js';

export interface Machine {
  readonly cpus: number;
  readonly cpuModel: string;
  readonly memoryBytes: number;
  readonly platform: string;
  /** The one-minute load average before and after the run. Windows has none, and reports 0. */
  readonly load: readonly [number, number];
  /** The fraction of all CPUs that other processes used: before the run, and then in its pauses. */
  readonly otherLoad: readonly number[];
  /** The limits of the run's container, if it has them. The quota is a number of CPUs. */
  readonly cpuQuota?: number | undefined;
  readonly memoryLimitBytes?: number | undefined;
}

export function describeMachine(loadBefore: number, otherLoad: readonly number[]): Machine {
  const { limitBytes } = readMemory();
  return {
    cpus: availableParallelism(),
    cpuModel: cpus()[0]?.model.trim() ?? 'unknown',
    memoryBytes: totalmem(),
    platform: `${platform.name} ${arch()}`,
    load: [loadBefore, loadavg()[0] as number],
    otherLoad,
    cpuQuota: readCpuQuota()?.cpus,
    memoryLimitBytes: limitBytes < totalmem() ? limitBytes : undefined,
  };
}
