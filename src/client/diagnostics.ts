/**
 * Publishes the client's events on `node:diagnostics_channel`, and prints them with `NODE_DEBUG=kvorum`.
 *
 * Invariant: an event contains no password, token, key or value. It therefore has no text that a server has chosen.
 */

import { channel } from 'node:diagnostics_channel';
import { debuglog } from 'node:util';
import { defer } from '../runtime/clock.js';
import { GrpcCode } from '../wire/errors.js';
import { EtcdError } from './channel.js';
import { findEtcdError } from './errors.js';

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

const debug = debuglog('kvorum');

/** Publishes an event. Without a subscriber, its message is not created. */
export function publish<Name extends keyof Events>(name: Name, createMessage: () => Events[Name]): void {
  if (debug.enabled) debug('%s %j', name, createMessage());
  if (!CHANNELS[name].hasSubscribers) return;
  const message = createMessage();
  // A subscriber may close the client or cancel a watch, which must not happen in the middle of a change of state.
  defer(() => CHANNELS[name].publish(message));
}

/** Returns the message of one of etcd's errors, or else the name of the status code. */
export function describeError(error: unknown): string {
  if (!(error instanceof EtcdError)) return 'Unknown';
  if (findEtcdError(error.message) !== undefined) return error.message;
  return Object.entries(GrpcCode).find(([, code]) => code === error.code)?.[0] ?? 'Unknown';
}
