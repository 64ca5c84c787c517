/**
 * The limits of client connections, and the check for listeners that other machines can reach.
 *
 *     --max-concurrent-streams, --grpc-keepalive-*        --.
 *     the process's limit of open files, the endpoints    --+--> limits for the connections of each endpoint
 *     an address beyond loopback without TLS              -----> a warning
 *
 * Limits for which etcd has no flag have their defaults in http2/limits.ts.
 */

import { BlockList } from 'node:net';
import { networkInterfaces } from 'node:os';
import { StartError } from '../../base/start-error.js';
import { HTTP2_LIMITS_DEFAULT, type Http2Limits } from '../../http2/limits.js';
import { readSoftLimit } from '../../runtime/proc.js';
import { withDefaults } from './defaults.js';
import type { ConnectionLimitOptions } from './options.js';
import { OPTIONS } from './schema.js';

/** grpc-go's default, which it uses if etcd passes 0. */
const GRPC_MIN_TIME_MS = 5 * 60_000;
/** The number of file descriptors that etcd reserves. */
const RESERVED_FILES_MIN = 150;
/** File descriptors of the process itself: event loops, tasks, logs, and a program that embeds the library. */
const PROCESS_FILES = 60;
/** File descriptors of a member: 17 for its thread, WAL and store; the rest for temporary files and snapshots. */
const MEMBER_FILES = 30;

/** Returns the limits of each of `listeners` listeners, which belong to `members` members. Throws StartError. */
export function connectionLimits(
  given: ConnectionLimitOptions,
  members: number,
  listeners: number,
): Partial<Http2Limits> {
  const options = withDefaults(given);
  const { connectionsMax } = HTTP2_LIMITS_DEFAULT;
  return {
    concurrentStreamsMax: options.maxConcurrentStreams || OPTIONS.maxConcurrentStreams.default,
    pingIntervalMsMin: options.grpcKeepaliveMinTimeMs || GRPC_MIN_TIME_MS,
    keepaliveIntervalMs: options.grpcKeepaliveIntervalMs,
    keepaliveTimeoutMs: options.grpcKeepaliveTimeoutMs || OPTIONS.grpcKeepaliveTimeoutMs.default,
    connectionsMax: Math.min(connectionsMax, connectionsPerListener(openFilesMax(), members, listeners)),
  };
}

/**
 * Returns the connection limit of each listener, given a limit of `filesMax` open files. The members' descriptors are
 * reserved, so that a flood of clients cannot exhaust them. Throws StartError if none are left; etcd also exits then.
 */
export function connectionsPerListener(filesMax: number, members: number, listeners: number): number {
  const reserved = Math.max(RESERVED_FILES_MIN, PROCESS_FILES + MEMBER_FILES * members);
  const connections = Math.floor((filesMax - reserved) / listeners);
  if (connections >= 1) return connections;
  throw new StartError(
    'KVORUM_UNSUPPORTED_ENVIRONMENT',
    `file descriptor limit of this process is too low; please set higher: it is ${filesMax} (ulimit -n), and the ` +
      `members need ${reserved} of them, not counting clients`,
  );
}

/** Returns the warning about a connection that a listener with this limit has closed. */
export function formatDropWarning(connectionsMax: number): string {
  const orRaise =
    connectionsMax < HTTP2_LIMITS_DEFAULT.connectionsMax ? ', or raise the limit of open files (ulimit -n)' : '';
  return `dropped a connection, because the listener has its maximum of ${connectionsMax}; close unused clients${orRaise}`;
}

/** Returns the process's limit of open files, or Infinity if the system does not report it. */
export function openFilesMax(): number {
  return readSoftLimit('Max open files') ?? Number.POSITIVE_INFINITY;
}

const LOOPBACK = new BlockList();
LOOPBACK.addSubnet('127.0.0.0', 8, 'ipv4');
LOOPBACK.addAddress('::1', 'ipv6');

/** Returns whether only this machine can reach an IP address. */
export function isLoopback(address: string): boolean {
  return LOOPBACK.check(address, address.includes(':') ? 'ipv6' : 'ipv4');
}

/** Returns the host to advertise for a listener on `host`: this machine's address if `host` is a wildcard. */
export function reachableHost(host: string): string {
  if (host !== '0.0.0.0' && host !== '::') return host;
  const interfaces = Object.values(networkInterfaces()).flatMap(addresses => addresses ?? []);
  const own = interfaces.find(({ family, internal }) => family === 'IPv4' && !internal);
  return own?.address ?? '127.0.0.1';
}

/** Returns a warning about endpoints that other machines can reach without TLS, or undefined if there are none. */
export function formatInsecureListenerWarning(urls: readonly string[]): string | undefined {
  if (urls.length === 0) return undefined;
  return (
    `serving client traffic insecurely; this is strongly discouraged! Anyone who can reach ${urls.join(', ')} can read and ` +
    'change everything: listen on 127.0.0.1, or use https URLs with certificates'
  );
}
