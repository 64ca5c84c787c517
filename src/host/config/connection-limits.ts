/**
 * What clients may use of the process, and which clients can connect.
 *
 *     --max-concurrent-streams, --grpc-keepalive-*        --.
 *     the process's limit of open files, the endpoints    --+--> limits for the connections of each endpoint
 *     an address beyond loopback without TLS              -----> a warning
 *
 * Limits for which etcd has no flag have their defaults in http2/limits.ts.
 */
import { readFileSync } from 'node:fs';
import { BlockList } from 'node:net';
import { networkInterfaces } from 'node:os';
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from '../../http2/limits.js';
import { invalidOption, StartError } from '../start-error.js';
import { nameOf } from './option-names.js';
import type { EdgeOptions } from './options.js';

const uint32Max = 4_294_967_295;
const keepaliveMinTimeMsDefault = 5_000;
/** grpc-go's default, which it uses if etcd passes 0. */
const grpcMinTimeMs = 5 * 60_000;
/** As many files as etcd reserves. */
const reservedFilesMin = 150;
/** The files of the process itself: event loops, tasks, logs, and a program that embeds the library. */
const processFiles = 60;
/** The files of a member: 17 for its thread, log and state; the rest for states, log files and snapshots under way. */
const memberFiles = 30;

/** The limits for each of `listeners` listeners, which belong to `members` members. Throws StartError. */
export function edgeLimits(options: EdgeOptions, members: number, listeners: number): Partial<Http2Limits> {
  const { maxConcurrentStreams = uint32Max, grpcKeepaliveMinTimeMs = keepaliveMinTimeMsDefault } = options;
  const { keepaliveIntervalMs, keepaliveTimeoutMs, connectionsMax } = HTTP2_LIMITS_DEFAULT;
  if (!Number.isInteger(maxConcurrentStreams) || maxConcurrentStreams < 0 || maxConcurrentStreams > uint32Max) {
    throw invalidOption(
      `${nameOf('maxConcurrentStreams')} must be a whole number from 0 to ${uint32Max}, not ${maxConcurrentStreams}`,
    );
  }
  for (const [name, durationMs] of [
    [nameOf('grpcKeepaliveMinTimeMs'), options.grpcKeepaliveMinTimeMs],
    [nameOf('grpcKeepaliveIntervalMs'), options.grpcKeepaliveIntervalMs],
    [nameOf('grpcKeepaliveTimeoutMs'), options.grpcKeepaliveTimeoutMs],
  ] as const) {
    if (durationMs !== undefined && !(durationMs >= 0 && Number.isFinite(durationMs))) {
      throw invalidOption(`${name} must be a time of 0ms or more, not ${durationMs}ms`);
    }
  }
  return {
    concurrentStreamsMax: maxConcurrentStreams || uint32Max,
    pingIntervalMsMin: grpcKeepaliveMinTimeMs || grpcMinTimeMs,
    keepaliveIntervalMs: options.grpcKeepaliveIntervalMs ?? keepaliveIntervalMs,
    keepaliveTimeoutMs: options.grpcKeepaliveTimeoutMs || keepaliveTimeoutMs,
    connectionsMax: Math.min(connectionsMax, connectionsOf(openFilesMax(), members, listeners)),
  };
}

/**
 * How many connections each listener may accept if the process may have `filesMax` open files. The members' files are
 * reserved, so that a flood of clients cannot use them up. Throws StartError if nothing is left, where etcd ends too.
 */
export function connectionsOf(filesMax: number, members: number, listeners: number): number {
  const reserved = Math.max(reservedFilesMin, processFiles + memberFiles * members);
  const connections = Math.floor((filesMax - reserved) / listeners);
  if (connections >= 1) return connections;
  throw new StartError(
    'KVORUM_UNSUPPORTED_ENVIRONMENT',
    `file descriptor limit of this process is too low; please set higher: it is ${filesMax} (ulimit -n), and the ` +
      `members need ${reserved} of them beside clients`,
  );
}

/** How many files this process may have open. Infinity if the system does not tell. */
function openFilesMax(): number {
  try {
    const soft = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'latin1'))?.[1];
    return soft === undefined ? Number.POSITIVE_INFINITY : Number(soft);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

const loopback = new BlockList();
loopback.addSubnet('127.0.0.0', 8, 'ipv4');
loopback.addAddress('::1', 'ipv6');

/** Whether only this machine can reach an IP address. */
export function isLoopback(address: string): boolean {
  return loopback.check(address, address.includes(':') ? 'ipv6' : 'ipv4');
}

/** The host that clients are told for a listener on `host`: this machine's address if that means every interface. */
export function reachableHost(host: string): string {
  if (host !== '0.0.0.0' && host !== '::') return host;
  const interfaces = Object.values(networkInterfaces()).flatMap(addresses => addresses ?? []);
  const own = interfaces.find(({ family, internal }) => family === 'IPv4' && !internal);
  return own?.address ?? '127.0.0.1';
}

/** A warning about endpoints that other machines reach without TLS; undefined if there are none. */
export function exposureWarning(urls: readonly string[]): string | undefined {
  if (urls.length === 0) return undefined;
  return (
    `serving client traffic insecurely; this is strongly discouraged! Whoever reaches ${urls.join(', ')} can read and ` +
    'change everything: listen on 127.0.0.1, or use https URLs with certificates'
  );
}
