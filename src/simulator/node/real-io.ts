/**
 * Fails a run whose scenario starts real I/O. Virtual time does not wait for it, so the result would depend on
 * the machine.
 *
 * Most I/O creates an async resource (resources.ts). This file covers the rest: operations on a handle that is already
 * open. It also exempts the output of a scenario, for which a test runner may use pipes, ports and timers.
 */
import { MessagePort } from 'node:worker_threads';
import { KvorumError } from '../../base/errors.js';
import { emptyScope } from '../../runtime/async-context.js';
import { loadBuiltIn } from '../../runtime/built-in.js';
import { realClock } from '../../runtime/real-clock.js';
import { outside } from './context.js';
import type { Patches, Redirect } from './patches.js';

interface Class {
  readonly prototype: object;
}

/** Enough frames to get past those of Node. */
const STACK_FRAMES = 30;

const { Socket } = loadBuiltIn<{ Socket: Class }>('node:net');
const { Socket: UdpSocket } = loadBuiltIn<{ Socket: Class }>('node:dgram');
const { Gzip } = loadBuiltIn<{ Gzip: Class }>('node:zlib');

/** Returns the error for `operation`. Its stack is that of the calling code, without the frames from `callee` on. */
export function realIoError(operation: string, remedy: string, callee: (...args: never[]) => unknown): KvorumError {
  const { stackTraceLimit } = Error;
  const error = new KvorumError('KVORUM_SIMULATION_REAL_IO', `real I/O in a simulation: ${operation}; ${remedy}`);
  Error.stackTraceLimit = STACK_FRAMES;
  Error.captureStackTrace(error, callee);
  Error.stackTraceLimit = stackTraceLimit;
  return error;
}

/** The remedies that the errors name. */
export const REMEDY = {
  mock: 'replace it with an in-memory fake, or do it before simulate()',
  client: 'use world.cluster.client() for etcd, and an in-memory fake for other services',
  sync: 'use the synchronous function, or do it before simulate()',
} as const;

/** Reports a scenario's operations on handles that are already open. */
export function forbidOpenHandles(patches: Patches): void {
  const { stdout, stderr } = process;
  const forbid = (target: object, key: string, operation: string, remedy: string): void => {
    const report: Redirect = ({ run, args, receiver, original }) => {
      if (receiver !== stdout && receiver !== stderr) run.fail(realIoError(operation, remedy, report));
      // The owner of the handle outlives the run, so its timers have to be real.
      return outside(() => original(...args));
    };
    patches.redirect(target, key, report);
  };
  // A test runner's console has streams of its own.
  const { _stdout = stdout, _stderr = stderr } = console as { _stdout?: object; _stderr?: object };
  for (const stream of new Set([stdout, stderr, _stdout, _stderr])) {
    patches.redirect(stream, 'write', ({ args, original }) => outside(() => original(...args)));
  }
  forbid(Socket.prototype, 'write', 'a write to a socket or pipe', REMEDY.client);
  forbid(UdpSocket.prototype, 'send', 'a UDP datagram', REMEDY.mock);
  forbid(MessagePort.prototype, 'postMessage', 'a message to a worker thread or port', REMEDY.mock);
  // The synchronous functions create the same async resource, but do not call this method.
  forbid(findOwner(Gzip.prototype, '_transform'), '_transform', 'asynchronous zlib', REMEDY.sync);
  for (const key of ['setTimeout', 'setInterval', 'setImmediate']) {
    forbid(realClock, key, 'a call to a real cluster', 'use world.cluster.client()');
  }
  forbid(emptyScope, 'runInAsyncScope', 'a call to a real cluster', 'use world.cluster');
}

function findOwner(object: object, key: string): object {
  return Object.hasOwn(object, key) ? object : findOwner(Object.getPrototypeOf(object), key);
}
