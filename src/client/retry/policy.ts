/**
 * The client's retry policy. Pure.
 *
 * Invariant: a channel never repeats a write whose outcome is unknown, or a stream that has delivered a response.
 */
import { Method } from '../../wire/methods.js';
import type { Failure } from './failure.js';

/**
 * The layer that makes the attempts: one of the two kinds of channel, or `outage` for the watches, lease renewals and
 * idempotent steps above a channel, which continue after the channel has given up.
 */
export type RetryMode = 'remote' | 'in-process' | 'outage';

export interface FailedAttempt extends Failure {
  readonly mode: RetryMode;
  readonly method: Method;
  /** The number of earlier retries, apart from those after a login or a recycled connection. */
  readonly retries: number;
  /** The number of attempts directly before this one whose token was rejected. */
  readonly logins: number;
  readonly timeLeftMs: number;
  readonly endpointCount: number;
  /** Whether a server has served the stream or watch before. */
  readonly hasResponded: boolean;
}

interface Decision {
  /** `retry` and `log-in` start the next attempt at once, and `back-off` after a delay. */
  readonly action: 'retry' | 'back-off' | 'log-in' | 'give-up';
  /** Whether later attempts and calls go to another server. */
  readonly failOver: boolean;
}

/** Idempotent RPCs, which are safe to retry when the outcome is unknown. */
export const IDEMPOTENT_METHODS: ReadonlySet<number> = new Set([
  Method.KvRange,
  Method.KvRangeStream,
  Method.Snapshot,
  Method.LeaseTimeToLive,
  Method.LeaseLeases,
  Method.MemberList,
  Method.Status,
  Method.Hash,
  Method.HashKv,
  Method.AuthStatus,
  Method.UserGet,
  Method.UserList,
  Method.RoleGet,
  Method.RoleList,
  Method.Leader,
  Method.HealthCheck,
  // An additional login has no visible effect.
  Method.Authenticate,
]);

/** Users and roles may change while a request is in flight, which outdates its token. */
const CALL_LOGINS_MAX = 3;
const WATCH_LOGINS_MAX = 5;
/** Each election can fail one attempt. */
const IN_PROCESS_RETRIES_MAX = 4;

/** Decides what follows a failed attempt. */
export function decide(attempt: FailedAttempt): Decision {
  const action = attempt.mode === 'outage' ? chooseInOutage(attempt) : chooseInChannel(attempt);
  return { action, failOver: attempt.mode === 'remote' && isServerAtFault(attempt) };
}

function chooseInChannel(attempt: FailedAttempt): Decision['action'] {
  const { mode, method, reason, outcome, retries, logins, timeLeftMs, endpointCount, hasResponded } = attempt;
  if (hasResponded || (outcome === 'unknown' && !IDEMPOTENT_METHODS.has(method))) return 'give-up';
  if (reason === 'recycled') return 'retry';
  // The next attempt already goes to the best member, and a test expects to see the other errors that it injects.
  if (mode === 'in-process') return reason === 'interrupted' && retries < IN_PROCESS_RETRIES_MAX ? 'retry' : 'give-up';
  if (reason === 'token') return logins < CALL_LOGINS_MAX ? 'log-in' : 'give-up';
  if (reason === 'refused' && retries === 0) return 'retry';
  // A partitioned server takes longer to fail than a call has time, so each endpoint gets one attempt in any case.
  const hasAttemptsLeft = timeLeftMs > 0 || (outcome !== 'not-sent' && retries + 1 < endpointCount);
  const canSucceedElsewhere = reason === 'wrong-member' ? endpointCount > 1 : isUnavailable(attempt);
  return hasAttemptsLeft && canSucceedElsewhere ? 'back-off' : 'give-up';
}

function chooseInOutage({ method, reason, logins, timeLeftMs, hasResponded }: FailedAttempt): Decision['action'] {
  // A lease is valid until its TTL has passed, whatever the error is.
  if (method === Method.LeaseKeepAlive) return 'back-off';
  if (reason === 'token') return logins < WATCH_LOGINS_MAX ? 'back-off' : 'give-up';
  // A voter that has served the watch may return.
  const isPermanent = reason === 'permanent' || (reason === 'wrong-member' && !hasResponded);
  return isPermanent || timeLeftMs <= 0 ? 'give-up' : 'back-off';
}

function isServerAtFault(attempt: FailedAttempt): boolean {
  const { reason, outcome, retries } = attempt;
  if (reason === 'timeout') return true;
  // The wait for a connection or login has made its own failovers, and one refused stream proves nothing.
  if (outcome === 'not-sent' || (reason === 'refused' && retries === 0)) return false;
  return reason === 'wrong-member' || isUnavailable(attempt);
}

function isUnavailable({ reason }: Failure): boolean {
  return reason === 'unavailable' || reason === 'interrupted' || reason === 'refused' || reason === 'no-connection';
}
