/**
 * Metrics of the whole process, equal on every member's endpoint: memory, CPU, event loop, files.
 *
 *     process_*, nodejs_*      from prom-client, created once, because they observe the garbage collector and event loop
 *     os_fd_*                  the process's files, under etcd's names
 *
 * The text is cached briefly, so that endpoints scraped at the same time share it.
 */
import { readdirSync } from 'node:fs';
import prometheus from 'prom-client';
import { readProcFile, readSoftLimit } from '../../runtime/proc.js';
import { realClock } from '../../runtime/real-clock.js';
import { type Family, scalarFamily, sortLabels } from './text.js';

const TEXT_CACHE_MS = 500;
/** etcd refreshes its file descriptor metrics at the same interval. */
const FILES_CACHE_MS = 2_000;

const registry = new prometheus.Registry();
prometheus.collectDefaultMetrics({ register: registry });
// These gauges have names of counters, which promtool rejects. Those by type lack the suffix and stay.
for (const what of ['handles', 'requests', 'resources']) registry.removeSingleMetric(`nodejs_active_${what}_total`);

let text: Promise<string> | undefined;
let textMs = 0;

/** The text of the process's metric families, ending with a line break. */
export function processText(): Promise<string> {
  const nowMs = realClock.nowMs();
  if (text !== undefined && nowMs - textMs < TEXT_CACHE_MS) return text;
  textMs = nowMs;
  text = registry
    .metrics()
    .then(own => `${sortLabels(own).trimEnd()}\n${FAMILIES.map(family => family.text()).join('\n')}\n`);
  return text;
}

/** prom-client's content type of the text format. */
export const contentType = registry.contentType;

const FAMILIES: readonly Family[] = [
  scalarFamily('gauge', 'os_fd_used', 'The number of used file descriptors.', sink => sink.series([], files().used)),
  scalarFamily('gauge', 'os_fd_limit', 'The file descriptor limit.', sink => sink.series([], files().limit)),
  scalarFamily(
    'gauge',
    'process_virtual_memory_max_bytes',
    'Maximum amount of virtual memory available in bytes.',
    sink => sink.series([], limitOf('Max address space')),
  ),
  scalarFamily(
    'counter',
    'process_network_receive_bytes_total',
    'Number of bytes received by the host over the network.',
    sink => sink.series([], octets('InOctets')),
  ),
  scalarFamily(
    'counter',
    'process_network_transmit_bytes_total',
    'Number of bytes sent by the host over the network.',
    sink => sink.series([], octets('OutOctets')),
  ),
];

let filesCache = { used: 0, limit: 0 };
let filesMs = Number.NEGATIVE_INFINITY;

function files(): { readonly used: number; readonly limit: number } {
  const nowMs = realClock.nowMs();
  if (nowMs - filesMs < FILES_CACHE_MS) return filesCache;
  filesMs = nowMs;
  filesCache = { used: openFiles(), limit: limitOf('Max open files') };
  return filesCache;
}

function openFiles(): number {
  try {
    return readdirSync('/proc/self/fd').length;
  } catch {
    return 0;
  }
}

/** A soft limit of the process; -1 for no limit. Only on Linux, as in etcd. */
function limitOf(name: Parameters<typeof readSoftLimit>[0]): number {
  const soft = readSoftLimit(name) ?? 0;
  return soft === Number.POSITIVE_INFINITY ? -1 : soft;
}

/** A counter in /proc/self/net/netstat, which has a line of names and one of numbers. */
function octets(name: string): number {
  const lines = readProcFile('self', 'net/netstat')?.split('\n') ?? [];
  const [names = '', numbers = ''] = lines.filter(line => line.startsWith('IpExt:'));
  const at = names.split(' ').indexOf(name);
  return at === -1 ? 0 : Number(numbers.split(' ')[at]);
}
