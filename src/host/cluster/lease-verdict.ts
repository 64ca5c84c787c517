/**
 * The rule by which `advance` treats a lease that third-party clients may keep alive. Pure.
 *
 * A lease survives on evidence of renewal, and expires if nothing is renewing it. Otherwise it is undecided, which
 * matters only if it would expire.
 */

/** Time allowed for reopening a stream: three attempts of Go's client, or gRPC's first backoff and one attempt. */
export const REOPEN_MS = 2_000;

/** What is known about one stream that has renewed the lease. */
export interface Evidence {
  /**
   * `single`: the stream was for one renewal, so its end says nothing about the client. `released`: the client has ended
   * a stream or connection that it had kept open, or sends to a dead one. `broken`: the cluster has ended the stream.
   */
  readonly stream: 'open' | 'single' | 'released' | 'broken';
  /** Whether a renewal has arrived during the call. */
  readonly hasRenewed: boolean;
  /** Whether a proxy or a rule keeps the client's renewals from all members. */
  readonly isBlocked: boolean;
  /** Whether the leader exchanges messages with the stream's member. */
  readonly isReachable: boolean;
  /** Whether the client is known to renew when it is probed, and to reopen a stream within `REOPEN_MS`. */
  readonly answersProbes: boolean;
  /** The probe of the stream, or of those that may have replaced it. */
  readonly probe: 'none' | 'running' | 'ignored';
}

export interface LeaseFacts {
  /** Whether the lease would expire without a renewal. */
  readonly isDue: boolean;
  /** Undefined if the host has had to drop its record of the lease. */
  readonly evidence: readonly Evidence[] | undefined;
  /** How long the call has waited for evidence. */
  readonly waitedMs: number;
}

/** A `deferred` lease is undecided but not due: it ages, and a later call decides. */
export type Verdict = 'renewed' | 'abandoned' | 'undecided' | 'deferred';

export function decideLease({ isDue, evidence, waitedMs }: LeaseFacts): Verdict {
  if (evidence?.some(isRenewing)) return 'renewed';
  if (evidence?.every(each => hasStopped(each, waitedMs))) return 'abandoned';
  return isDue ? 'undecided' : 'deferred';
}

function isRenewing({ stream, hasRenewed, isBlocked, isReachable }: Evidence): boolean {
  return hasRenewed && !isBlocked && isReachable && (stream === 'open' || stream === 'single');
}

function hasStopped({ stream, isBlocked, isReachable, answersProbes, probe }: Evidence, waitedMs: number): boolean {
  if (isBlocked || (stream === 'open' && !isReachable)) return true;
  if (probe === 'running') return false;
  if (stream === 'released') return true;
  if (stream === 'single' || !answersProbes) return false;
  // A client with another endpoint would have a new stream by then.
  return probe === 'ignored' || (!isReachable && waitedMs >= REOPEN_MS);
}
