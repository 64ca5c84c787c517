/**
 * Sends one unary request of the host to a member and returns a promise: for health checks, logins and membership
 * changes.
 */

import { EMPTY_BYTES } from '../../base/bytes.js';
import { type CallOptions, EtcdError } from '../../client/channel.js';
import { hasEtcdMessage, isLearnerRejection } from '../../client/errors.js';
import { type Clock, TIMER_MS_MAX } from '../../runtime/clock.js';
import { holdProcess, releaseProcess } from '../../runtime/hold-process.js';
import { allowManyListeners } from '../../runtime/signals.js';
import { EtcdErrorCode, etcdError } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import type { CallProxy } from '../grpc/call.js';
import type { MemberPort, Waiter } from './port.js';

/** The identity and the options with which the host sends a request. */
export interface CallContext {
  /** The client, encoded by transport/principal.ts; undefined if it is anonymous. */
  readonly principal?: Uint8Array | undefined;
  /** The request comes from the server itself and needs no permission. */
  readonly isInternal?: boolean;
  /** The request fails at once if there is no leader. */
  readonly requireLeader?: boolean;
  /** A range stream has a header in its first message too. */
  readonly wantsRevisionFirst?: boolean;
  /** The client's connection. Reads of different connections are scheduled round-robin. */
  readonly source?: number | undefined;
  /** The proxy of an in-process client. */
  readonly proxy?: CallProxy | undefined;
}

/** The part of a member's port that requests need. */
export type RequestPort = Pick<MemberPort, 'open' | 'cancel' | 'leaving' | 'clock'>;

/** For requests of the server itself. */
export const SERVER_CONTEXT: CallContext = { isInternal: true };

/** Sends a unary request and returns a copy of the response. Rejects with EtcdError or the signal's reason. */
export function callMember(
  port: RequestPort,
  method: Method,
  request: Uint8Array,
  options: CallOptions,
  { principal, isInternal, requireLeader = false }: CallContext,
): Promise<Uint8Array> {
  return new Promise((resolve, reject) => {
    options.signal?.throwIfAborted();
    holdProcess();
    const removeLimits = limitCall(port.clock, options, error => {
      port.cancel(requestId);
      settle(() => reject(error));
    });
    const settle = (report: () => void): void => {
      releaseProcess();
      removeLimits?.();
      report();
    };
    const waiter: Waiter = {
      reply: message => settle(() => resolve(message.slice())),
      end: (code, detail) => settle(() => reject(createEtcdError(code, detail))),
    };
    const requestId = port.open(method, request, requireLeader, waiter, principal, isInternal);
  });
}

/** Calls `abort` at a call's timeout or signal. Returns a function that removes both; undefined if it has neither. */
export function limitCall(
  clock: Clock,
  { signal, timeoutMs = Number.POSITIVE_INFINITY }: CallOptions,
  abort: (error: Error) => void,
): (() => void) | undefined {
  const hasTimeout = timeoutMs <= TIMER_MS_MAX;
  if (signal === undefined && !hasTimeout) return undefined;
  const onTimeout = (): void => abort(createEtcdError(EtcdErrorCode.ContextDeadlineExceeded));
  const onAbort = (): void => abort(signal?.reason as Error);
  const timer = hasTimeout ? clock.setTimeout(onTimeout, timeoutMs) : undefined;
  if (signal !== undefined) allowManyListeners(signal);
  signal?.addEventListener('abort', onAbort, { once: true });
  return () => {
    timer?.close();
    signal?.removeEventListener('abort', onAbort);
  };
}

/**
 * Returns the error with which a learner, or a member without the required leader, rejects a call before it looks at the
 * request. The host's own services must report these first too. Rejects if the signal is aborted.
 */
export async function checkAdmission(
  port: RequestPort,
  requireLeader: boolean,
  options: CallOptions,
): Promise<EtcdError | undefined> {
  // A range without a key fails at the next check, and so has no effect.
  const outcome = await callMember(port, Method.KvRange, EMPTY_BYTES, options, { requireLeader }).catch(
    (error: unknown) => error,
  );
  options.signal?.throwIfAborted();
  return isLearnerRejection(outcome as EtcdError) || hasEtcdMessage(outcome, EtcdErrorCode.NoLeader)
    ? (outcome as EtcdError)
    : undefined;
}

/** Converts an error code and the member's detail to an error for the client. */
export function createEtcdError(code: EtcdErrorCode, detail = ''): EtcdError {
  const { grpcCode, message } = etcdError(code, detail);
  return new EtcdError(grpcCode, message);
}
