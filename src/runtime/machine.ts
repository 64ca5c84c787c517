/**
 * The resources of the machine, or of the container in which this process runs: CPUs and memory.
 *
 * The figures are Node's. The files of cgroups v1 and v2 add what Node lacks: the exact CPU quota, and throttling.
 */
import { availableParallelism, freemem, totalmem } from 'node:os';
import { platform } from './platform.js';
import { readKernelFile, readProcFile } from './proc.js';

/** A limit on the CPU time of all processes in a container. */
export interface CpuQuota {
  /** The limit as a number of CPUs, which may be a fraction. */
  readonly cpus: number;
  /** Number of the scheduler's periods so far, and of those in which it has paused the container. */
  readonly periods: number;
  readonly throttledPeriods: number;
}

interface Memory {
  readonly limitBytes: number;
  /** The bytes that all processes together can still get. Infinity if the system does not report them. */
  readonly availableBytes: number;
}

interface Cgroup {
  readonly isV2: boolean;
  /** Returns the text of one of the group's files; empty if it has no such file. */
  read(name: string): string;
}

const CGROUP_ROOT = '/sys/fs/cgroup';

/** Returns the lowest CPU quota that applies to this process, if there is one. */
export function readCpuQuota(): CpuQuota | undefined {
  const quotas = listCpuCgroups().flatMap(({ isV2, read }) => {
    const [quota, period] = isV2 ? read('cpu.max').split(' ') : [read('cpu.cfs_quota_us'), read('cpu.cfs_period_us')];
    const cpus = Number(quota) / Number(period);
    if (!(cpus > 0)) return [];
    const stat = read('cpu.stat');
    return { cpus, periods: parseField(stat, 'nr_periods'), throttledPeriods: parseField(stat, 'nr_throttled') };
  });
  return quotas.sort((a, b) => a.cpus - b.cpus)[0];
}

/** Returns the number of CPUs that this process can keep busy, which is a fraction under some quotas. */
export function countUsableCpus(quota: CpuQuota | undefined): number {
  const cpus = availableParallelism();
  // Node.js 20 ignores a quota, and later versions round it down.
  return quota !== undefined && quota.cpus < cpus + 1 ? quota.cpus : cpus;
}

/**
 * Returns the memory of the container, or else of the machine. The figures can be too low: Node counts a container's page
 * cache as used, and under cgroup v1 takes a reservation for a limit.
 */
export function readMemory(): Memory {
  return {
    // Without a limit, Node's value is 0 or larger than the machine's memory.
    limitBytes: Math.min(process.constrainedMemory() || Infinity, totalmem()),
    availableBytes: platform.reportsAvailableMemory ? Math.min(process.availableMemory(), freemem()) : Infinity,
  };
}

/** Returns this process's group and its parents. A container may see its own group as the root, and no others. */
function listCpuCgroups(): Cgroup[] {
  const text = readProcFile('self', 'cgroup') ?? '';
  const pathInV1 = /^\d+:(?:\w+,)*cpu(?:,\w+)*:(.*)$/m.exec(text)?.[1];
  const path = pathInV1 ?? /^0::(.*)$/m.exec(text)?.[1];
  if (path === undefined) return [];
  const isV2 = pathInV1 === undefined;
  const names = [isV2 ? CGROUP_ROOT : `${CGROUP_ROOT}/cpu`, ...path.split('/').filter(Boolean)];
  return names.map((_, level) => {
    const folder = names.slice(0, names.length - level).join('/');
    return { isV2, read: name => readKernelFile(`${folder}/${name}`) ?? '' };
  });
}

function parseField(stat: string, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)`, 'm').exec(stat)?.[1] ?? 0);
}
