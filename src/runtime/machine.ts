/**
 * The resources of the machine, or of the container in which this process runs: CPUs and memory.
 *
 * Node's own calls come first. The files of cgroups v1 and v2 add what those calls lack: the exact CPU quota, throttling,
 * the page cache within a memory limit, and the limits of parent groups.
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
  const quotas = listCgroups('cpu').flatMap(({ isV2, read }) => {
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

/** Returns the memory of the container, or else of the machine. */
export function readMemory(): Memory {
  const totalBytes = totalmem();
  const cgroups = platform.reportsAvailableMemory ? listCgroups('memory') : [];
  // Under cgroup v1, Node takes a reservation (memory.soft_limit_in_bytes) for a limit.
  const isNodeReliable = !cgroups.some(({ read }) => read('memory.limit_in_bytes') !== '');
  // Without a limit, Node's value is 0 or larger than the machine's memory.
  const limitBytes = Math.min((isNodeReliable && process.constrainedMemory()) || totalBytes, totalBytes);
  if (!platform.reportsAvailableMemory) return { limitBytes, availableBytes: Number.POSITIVE_INFINITY };
  const groups = cgroups.flatMap(group => readLimitedGroup(group, totalBytes) ?? []);
  // Not every runtime has the call.
  const reportedBytes = isNodeReliable ? process.availableMemory?.() : undefined;
  // Node counts a container's page cache as used, although the kernel frees it on demand.
  const ownBytes = (reportedBytes ?? limitBytes) + (groups[0]?.cacheBytes ?? 0);
  return {
    limitBytes: Math.min(limitBytes, ...groups.map(group => group.limitBytes)),
    availableBytes: Math.min(freemem(), ownBytes, ...groups.map(group => group.availableBytes)),
  };
}

function readLimitedGroup({ isV2, read }: Cgroup, totalBytes: number): (Memory & { cacheBytes: number }) | undefined {
  const limits = (isV2 ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes']).map(name => Number(read(name)));
  const limitBytes = Math.min(...limits.filter(bytes => bytes > 0));
  if (limitBytes >= totalBytes) return undefined;
  const stat = read('memory.stat');
  const prefix = isV2 ? '' : 'total_';
  const cacheBytes = parseField(stat, `${prefix}inactive_file`) + parseField(stat, `${prefix}active_file`);
  const usedBytes = Number(read(isV2 ? 'memory.current' : 'memory.usage_in_bytes'));
  return { limitBytes, cacheBytes, availableBytes: limitBytes - usedBytes + cacheBytes };
}

/** Returns this process's group and its parents. A container may see its own group as the root, and no others. */
function listCgroups(controller: 'cpu' | 'memory'): Cgroup[] {
  const text = readProcFile('self', 'cgroup') ?? '';
  const pathInV1 = new RegExp(`^\\d+:(?:\\w+,)*${controller}(?:,\\w+)*:(.*)$`, 'm').exec(text)?.[1];
  const path = pathInV1 ?? /^0::(.*)$/m.exec(text)?.[1];
  if (path === undefined) return [];
  const isV2 = pathInV1 === undefined;
  const names = [isV2 ? CGROUP_ROOT : `${CGROUP_ROOT}/${controller}`, ...path.split('/').filter(Boolean)];
  return names.map((_, level) => {
    const folder = names.slice(0, names.length - level).join('/');
    return { isV2, read: name => readKernelFile(`${folder}/${name}`) ?? '' };
  });
}

function parseField(stat: string, name: string): number {
  return Number(new RegExp(`^${name} (\\d+)`, 'm').exec(stat)?.[1] ?? 0);
}
