/** Reads what etcd's API does not report from a member's /metrics: the quota of etcd 3.5, and whether fsync is on. */
import type { Route } from '../../load/route.js';
import { reportWait } from '../terminal/waiting.js';
import { httpGet } from './http.js';

const TIMEOUT_MS = 5_000;
/** No storage device syncs this fast. The call does nothing, or the file system is in memory. */
const NO_FSYNC_SECONDS = 1e-5;

/** The value of each sample, by its name and labels. */
export type Metrics = ReadonlyMap<string, number>;

export interface Fsync {
  readonly isOn: boolean;
  /** The mean duration of the WAL's fsync since the member started. */
  readonly meanMs: number;
}

/** Returns the metrics of the first endpoint that serves them, or none. */
export async function readMetrics(routes: readonly Route[], timeoutMs = TIMEOUT_MS): Promise<Metrics> {
  for (const { address, tls } of routes) {
    const target = 'path' in address.target ? { socketPath: address.target.path } : address.target;
    const options = { ...tls, ...target, ALPNProtocols: ['http/1.1'], path: '/metrics' };
    try {
      const response = httpGet({ ...options, signal: AbortSignal.timeout(timeoutMs) }, tls !== undefined);
      return parseMetrics(await reportWait("a member's /metrics", response));
    } catch {
      // The member is down, or a proxy forwards only gRPC.
    }
  }
  return new Map();
}

export function parseMetrics(exposition: string): Metrics {
  return new Map([...exposition.matchAll(/^(\w\S*) (\S+)$/gm)].map(([, name, value]) => [name!, Number(value)]));
}

/** Returns whether the member's files are in memory; undefined for etcd, which does not report that. */
export function hasDataInMemory(metrics: Metrics): boolean | undefined {
  const value = metrics.get('kvorum_member_data_in_memory');
  return value === undefined ? undefined : value === 1;
}

/** Returns undefined if the member has reported no fsync. In memory, an fsync has no effect. */
export function assessFsync(metrics: Metrics, isInMemory = false): Fsync | undefined {
  const calls = metrics.get('etcd_disk_wal_fsync_duration_seconds_count');
  if (calls === undefined || calls === 0) return undefined;
  const mean = (metrics.get('etcd_disk_wal_fsync_duration_seconds_sum') ?? 0) / calls;
  // kvorum's finer histogram gives the median, which a thread that lost the CPU during a call does not distort.
  const instant = [...metrics].find(([name]) => name.startsWith('kvorum_wal_fsync_fine_seconds_bucket'))?.[1] ?? 0;
  // On a slow machine even a call that does nothing can take that long, so kvorum's own setting takes precedence.
  const isEnabled = !isInMemory && metrics.get('kvorum_member_fsync_enabled') !== 0;
  return { isOn: isEnabled && mean > NO_FSYNC_SECONDS && instant < calls / 2, meanMs: mean * 1000 };
}
