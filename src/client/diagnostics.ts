/**
 * Publishes the client's calls and events on `node:diagnostics_channel`, and prints the events with `NODE_DEBUG=kvorum`.
 *
 * Invariant: a message contains no password, token, key or value. An event therefore has no text that a server has
 * chosen, and the context of a call has neither the request nor the response.
 */

import { channel, tracingChannel } from 'node:diagnostics_channel';
import { debuglog } from 'node:util';
import { defer } from '../runtime/clock.js';
import { GrpcCode } from '../wire/errors.js';
import { EtcdError } from './channel.js';
import { findEtcdError } from './errors.js';

/** The context of a call on the tracing channel `kvorum:client:call`. All events of a call have the same object. */
export interface TracedCall {
  /** The gRPC method, such as `Put`, `Range` or `Watch`. */
  readonly method: string;
  /** The `host:port` or socket path of the last attempt. Undefined for an in-process client. Final at `asyncStart`. */
  readonly endpoint: string | undefined;
  /** The number of attempts. Final at `asyncStart`. */
  readonly attempts: number;
  /** The failure of the call: an {@link EtcdError}, or the reason of its signal. */
  readonly error?: unknown;
}

/** The messages, by the last part of their channel's name. docs/client-reference.md explains the fields. */
interface Events {
  connected: { endpoint: string; address: string };
  connectError: { endpoint: string; error: string };
  disconnected: { endpoint: string; address: string };
  retry: {
    method: string;
    reason: string;
    outcome: string;
    endpoint: string | undefined;
    attempt: number;
    error: string;
    delayMs: number;
  };
  failover: { from: string; to: string; reason: string };
  login: { username: string; error: string | undefined };
  watchResumed: { startRevision: number };
}

const CHANNELS = {
  connected: channel('kvorum:client:connected'),
  connectError: channel('kvorum:client:connectError'),
  disconnected: channel('kvorum:client:disconnected'),
  retry: channel('kvorum:client:retry'),
  failover: channel('kvorum:client:failover'),
  login: channel('kvorum:client:login'),
  watchResumed: channel('kvorum:client:watchResumed'),
};

const CALLS = tracingChannel<unknown, TracedCall>('kvorum:client:call');

const debug = debuglog('kvorum');

/** Publishes an event. Without a subscriber, its message is not created. */
export function publish<Name extends keyof Events>(name: Name, createMessage: () => Events[Name]): void {
  if (debug.enabled) debug('%s %j', name, createMessage());
  if (!CHANNELS[name].hasSubscribers) return;
  const message = createMessage();
  // A subscriber may close the client or cancel a watch, which must not happen in the middle of a change of state.
  defer(() => CHANNELS[name].publish(message));
}

export function hasCallSubscribers(): boolean {
  return CALLS.hasSubscribers;
}

/** Runs `call` synchronously, and publishes its start and its end in the current async context. */
export async function traceCall<Value>(context: TracedCall, call: () => Promise<Value>): Promise<Value> {
  let result!: Value;
  // Node.js puts the value of the traced promise into the context.
  await CALLS.tracePromise(async () => {
    result = await call();
  }, context);
  return result;
}

/** Returns the message of one of etcd's errors, or else the name of the status code. */
export function describeError(error: unknown): string {
  if (!(error instanceof EtcdError)) return 'Unknown';
  if (findEtcdError(error.message) !== undefined) return error.message;
  return Object.entries(GrpcCode).find(([, code]) => code === error.code)?.[0] ?? 'Unknown';
}
