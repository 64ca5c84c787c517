/** The public types of rules and traces. */
import type { PendingRequest, RequestInfo, RequestMethod, TraceRecord } from '../../base/trace-record.js';

export type { PendingRequest, RequestInfo, RequestKey, RequestMethod, TraceRecord } from '../../base/trace-record.js';

/** Selects requests. A request matches if it satisfies every property that is set. */
export interface RequestMatcher {
  /** The gRPC method, or a list of methods. */
  readonly method?: RequestMethod | readonly RequestMethod[] | undefined;
  /**
   * A key that the request names, alone or within a range, also anywhere in a transaction; or the name of a lock or
   * election.
   */
  readonly key?: string | Uint8Array | undefined;
  /** Like {@link RequestMatcher.key}, for any key that starts with this prefix. */
  readonly prefix?: string | Uint8Array | undefined;
  /** The proxy that the client uses, or its name. */
  readonly proxy?: string | { readonly name: string } | undefined;
}

/**
 * A failure that a rule can inject, with etcd's status code and text. A rule matches only requests that etcd can fail
 * in that way.
 *
 * - `'timeout'`: writes, linearizable reads and keep-alives
 * - `'leader-changed'`: linearizable reads
 * - `'no-leader'`: everything
 * - `'too-many-requests'`: writes
 * - `'no-space'`: puts, transactions with a put, and lease grants
 * - `'invalid-token'`: everything except `Authenticate` and watch events
 * - `'compacted'`: reads at a revision, compactions and watches
 * - `'disconnect'`: everything; the client's connection is closed
 */
export type InjectedError =
  | 'timeout'
  | 'leader-changed'
  | 'no-leader'
  | 'too-many-requests'
  | 'no-space'
  | 'invalid-token'
  | 'compacted'
  | 'disconnect';

/** Options of {@link Cluster.inject}. A rule needs `error`, `delayMs` or `hold`. */
export interface RuleOptions extends RequestMatcher {
  /**
   * Number of matching requests that pass before the rule first fires.
   *
   * @default 0
   */
  readonly skip?: number | undefined;
  /**
   * Number of requests on which the rule fires; `Infinity` for all.
   *
   * @default 1
   */
  readonly times?: number | undefined;
  /** Fails the request. With `delayMs` or `hold`, the failure follows the wait. */
  readonly error?: InjectedError | undefined;
  /** Delays the request, watch event or keep-alive by this many milliseconds of real time. */
  readonly delayMs?: number | undefined;
  /**
   * Holds the request, watch event or keep-alive until it is released. See {@link Rule.next}.
   *
   * @default false
   */
  readonly hold?: boolean | undefined;
  /**
   * With `'before'`, the rule acts on the request, which is executed late or not at all. With `'after'`, the request is
   * executed and the rule acts on its response; a request that fails by itself does not use up the rule.
   *
   * @default 'before'
   */
  readonly when?: 'before' | 'after' | undefined;
}

/** The options of a rule, with their defaults and with the name of the proxy. */
export interface ResolvedRuleOptions extends RuleOptions {
  /** The name of the proxy. */
  readonly proxy?: string | undefined;
  /** Number of matching requests that pass before the rule first fires. */
  readonly skip: number;
  /** Number of requests on which the rule fires. */
  readonly times: number;
  /** Whether the rule acts on the request or on its response. */
  readonly when: 'before' | 'after';
}

/** A request, keep-alive or batch of watch events that a rule holds. */
export interface HeldRequest extends RequestInfo {
  /** The position among the requests on which the rule has fired, from 1. */
  readonly id: number;
  /** False once the request is released, or its client has canceled it, timed out or disconnected. */
  readonly pending: boolean;
  /** Lets the request continue. Does nothing unless it is {@link HeldRequest.pending}. */
  release(): void;
}

/** A rule that fails, delays or holds requests, as {@link Cluster.inject} returns it. */
export interface Rule {
  /** The number of the rule, unique in its cluster. Trace records refer to it. */
  readonly id: number;
  /** The rule's options, with their defaults. */
  readonly options: ResolvedRuleOptions;
  /** Number of times that the rule has fired. */
  readonly count: number;
  /** Whether the rule can still fire: it has not ended, and is not used up. */
  readonly active: boolean;
  /**
   * Resolves when the rule first fires; with `when: 'after'`, the request has been executed by then. Rejects with
   * `KVORUM_RULE_ENDED` if the rule ends first.
   */
  readonly triggered: Promise<void>;
  /** The requests that the rule holds now, oldest first. */
  readonly held: readonly HeldRequest[];
  /**
   * Waits for the next request that the rule holds. Each request is returned once, in the order of arrival.
   *
   * @returns The request, which waits until its `release` is called.
   * @throws {@link StartError} with `KVORUM_RULE_ENDED` if the rule has ended or is used up, or with
   * `KVORUM_INVALID_OPTION` if it has no `hold`.
   * @example
   * const gate = cluster.inject({ method: 'Txn', key: 'counter', hold: true });
   * const request = await gate.next();
   * request.release();
   */
  next(): Promise<HeldRequest>;
  /**
   * Ends the rule, and declares that it need not fire: a fixture then does not fail the test for it. That also works
   * after a heal has ended the rule. The requests that it holds or delays continue at once.
   */
  remove(): void;
  /**
   * Ends the rule, for `using`. The requests that it holds or delays continue at once. Unlike after {@link Rule.remove},
   * a fixture still fails the test if the rule has never fired.
   */
  [Symbol.dispose](): void;
}

/** Options of {@link Cluster.trace}. */
export interface TraceOptions extends RequestMatcher {
  /**
   * Also records each watch event that is delivered.
   *
   * @default false
   */
  readonly watchEvents?: boolean | undefined;
  /**
   * Also records each lease keep-alive.
   *
   * @default whether `method` names `LeaseKeepAlive`
   */
  readonly keepAlives?: boolean | undefined;
  /**
   * Records only what has failed, including each keep-alive of a lease that no longer exists. A client's cancellation
   * of a stream, or of its wait for a lock or leadership, is not a failure.
   *
   * @default false
   */
  readonly failuresOnly?: boolean | undefined;
  /**
   * Maximum number of unread records. Beyond it, or beyond 16 MiB of keys, the oldest are dropped.
   *
   * @default 10000
   */
  readonly limit?: number | undefined;
}

/**
 * A running request trace, as {@link Cluster.trace} returns it. Records are in the order of completion, and each is
 * returned once: by `for await`, {@link Trace.read} or {@link Trace.stop}. Leaving a `for await` loop stops the trace.
 */
export interface Trace extends AsyncIterable<TraceRecord> {
  /** Number of records that were dropped because they were not read in time. */
  readonly dropped: number;
  /**
   * Lists the requests that are in flight or held, except watches and keep-alives.
   *
   * @returns The requests, oldest first, with their duration so far.
   */
  pending(): PendingRequest[];
  /**
   * Takes the unread records, without waiting. The trace continues.
   *
   * @returns The records, oldest first.
   */
  read(): TraceRecord[];
  /**
   * Stops recording, and ends a `for await` loop.
   *
   * @returns The unread records, oldest first.
   */
  stop(): TraceRecord[];
  /** Calls {@link Trace.stop}, for `using`. */
  [Symbol.dispose](): void;
}
