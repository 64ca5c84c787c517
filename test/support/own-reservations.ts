/**
 * Lets the clusters of this thread take the ports that their test has reserved against other tests (ports.ts). A child
 * process or a worker imports this module with the query that ports.ts gives it.
 */
import { type BindOptions, Socket } from 'node:dgram';
import { existsSync } from 'node:fs';

/** The beginning of the path of a file that exists for each such port. */
const prefix = new URL(import.meta.url).searchParams.get('prefix');
const bind: (options: BindOptions, callback?: () => void) => Socket = Socket.prototype.bind;

Socket.prototype.bind = function (this: Socket, options: BindOptions, callback?: () => void): Socket {
  return bind.call(this, existsSync(`${prefix}${options.port}`) ? { ...options, port: 0 } : options, callback);
} as Socket['bind'];
