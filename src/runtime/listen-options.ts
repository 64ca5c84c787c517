/** The options with which each of kvorum's servers listens. */
import type { ListenOptions } from 'node:net';

/** Returns the options for a TCP port, or without a port for the unix socket `host`. */
export function toListenOptions(host: string, port?: number): ListenOptions {
  // Otherwise the workers of node:cluster share the address, and its clients are divided among their clusters.
  return { ...(port === undefined ? { path: host } : { host, port }), exclusive: true };
}
