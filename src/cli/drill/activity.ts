/** What the cluster has seen of the program under a drill. This module is pure: the caller supplies the time. */
import { bytesToHex } from '../../base/bytes.js';
import type { RequestKey, RequestMethod } from '../../base/trace-record.js';
import type { Observer, Passage, WatcherState } from '../../host/intercept/registry.js';
import { type ErrorStatus, EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';

export interface Watcher extends WatcherState {
  readonly createdMs: number;
  /** Whether it was created beyond the store's next revision. Undefined until the store has been sampled. */
  isInFuture?: boolean;
}

export interface WatchedRange {
  readonly range: RequestKey;
  readonly sinceMs: number;
  /** Oldest first. */
  readonly watchers: Watcher[];
}

/** An event that recurs. */
export interface Recurrence {
  readonly lastMs: number;
  /** The time between the last two occurrences; undefined after the first. */
  readonly intervalMs: number | undefined;
}

interface StoredKey {
  /** The key, escaped. */
  readonly name: string;
  readonly lease: bigint;
  readonly ttlMs: number;
}

export interface LeasedKey extends StoredKey {
  readonly sinceMs: number;
  readonly isRenewed: boolean;
  /** The changes of its lease. Some programs grant a new lease in place of each renewal. */
  readonly regrants: Recurrence | undefined;
}

/** The state of the store, as read from `atMs` on. */
export interface StoreSample {
  readonly atMs: number;
  readonly revision: number;
  readonly keys: readonly StoredKey[];
}

/** The requests of one second. */
export interface Second {
  succeeded: number;
  failed: number;
  lastError: string;
}

export const NEVER = Number.NEGATIVE_INFINITY;
const INVALID_TOKEN = etcdError(EtcdErrorCode.InvalidAuthToken).message;
const LEASE_NOT_FOUND = etcdError(EtcdErrorCode.LeaseNotFound);

export class Activity implements Observer {
  readonly ranges = new Map<string, WatchedRange>();
  readonly reads = new Map<string, { readonly range: RequestKey; readonly firstMs: number; readonly lastMs: number }>();
  /** The leases that the program has used, with their renewals. */
  readonly leases = new Map<bigint, Recurrence | undefined>();
  /** The keys of those leases in the last sample, by name. */
  keys = new Map<string, LeasedKey>();
  /** The keys that were renewed, and have been deleted since. */
  readonly releasedKeys: LeasedKey[] = [];
  /** The arrival of the last successful request of each method. */
  readonly succeededMs = new Map<RequestMethod, number>();
  /** The arrival of the last request of each method that had an invalid token. */
  readonly tokenRejectedMs = new Map<RequestMethod, number>();
  /** By the number of the second on the clock. */
  readonly seconds = new Map<number, Second>();
  firstSuccessMs: number | undefined;
  /** When the program last began to use a range or a leased key. */
  changedMs = NEVER;
  /** The members that served the last new watcher and the last use of a lease. */
  watchMember: string | undefined;
  leaseMember: string | undefined;
  /** The member whose responses are stale. */
  isolatedMember: string | undefined;
  readonly #nowMs: () => number;
  #unsampled: Watcher[] = [];

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  get lastSuccessMs(): number {
    return Math.max(...this.succeededMs.values());
  }

  onWatcher(state: WatcherState): void {
    const { range, member } = state;
    const createdMs = this.#nowMs();
    // Not a copy, because the stream updates the object.
    const watcher = Object.assign(state, { createdMs });
    const id = idOf(range);
    const watched = this.ranges.get(id) ?? { range, sinceMs: createdMs, watchers: [] };
    if (watched.watchers.length === 0) this.changedMs = createdMs;
    // A retry loop can create thousands of these in a second.
    if (watched.watchers.slice(-2).filter(({ state }) => state === 'canceled').length === 2) watched.watchers.pop();
    watched.watchers.push(watcher);
    this.ranges.set(id, watched);
    this.#unsampled.push(watcher);
    this.watchMember = member;
  }

  onFinished(passage: Passage, status: ErrorStatus | undefined): void {
    const {
      request: { kind, method },
      response,
      origin,
      arrivedMs,
    } = passage;
    if (kind === 'event' || status?.grpcCode === GrpcCode.Canceled) return;
    const failure = response?.isLeaseGone === true ? LEASE_NOT_FOUND : status;
    this.#count(method, failure);
    if (failure?.message === INVALID_TOKEN) this.tokenRejectedMs.set(method, arrivedMs);
    if (failure === undefined && origin.member !== this.isolatedMember) this.#recordSuccess(passage);
  }

  onSample({ atMs, revision, keys }: StoreSample): void {
    for (const watcher of this.#unsampled) {
      if (watcher.createdMs <= atMs) watcher.isInFuture = watcher.firstRevision > revision + 1;
    }
    this.#unsampled = this.#unsampled.filter(({ isInFuture }) => isInFuture === undefined);
    const previous = this.keys;
    this.keys = new Map();
    for (const key of keys) {
      const { sinceMs = atMs, lease = key.lease, regrants } = previous.get(key.name) ?? {};
      this.changedMs = Math.max(this.changedMs, sinceMs);
      const isRenewed = this.leases.get(key.lease) !== undefined;
      this.keys.set(key.name, {
        ...key,
        sinceMs,
        isRenewed,
        regrants: lease === key.lease ? regrants : recur(regrants, atMs),
      });
    }
    for (const key of previous.values()) if (key.isRenewed && !this.keys.has(key.name)) this.releasedKeys.push(key);
  }

  #count(method: RequestMethod, failure: ErrorStatus | undefined): void {
    const number = secondOf(this.#nowMs());
    const second = this.seconds.get(number) ?? { succeeded: 0, failed: 0, lastError: '' };
    this.seconds.set(number, second);
    if (failure === undefined) second.succeeded += 1;
    else {
      second.failed += 1;
      second.lastError = `${method}: ${failure.message}`;
    }
  }

  #recordSuccess({ request, response, origin, arrivedMs }: Passage): void {
    const { method, keys, isProbe } = request;
    const nowMs = this.#nowMs();
    this.firstSuccessMs ??= nowMs;
    this.succeededMs.set(method, Math.max(arrivedMs, this.succeededMs.get(method) ?? NEVER));
    for (const range of isProbe ? [] : keys.filter(({ operation }) => operation === 'get')) {
      const id = idOf(range);
      this.reads.set(id, { range, firstMs: this.reads.get(id)?.firstMs ?? nowMs, lastMs: nowMs });
    }
    const lease = response?.lease ?? request.lease;
    if (method === 'LeaseRevoke') this.leases.delete(lease);
    if (method !== 'LeaseGrant' && method !== 'LeaseKeepAlive') return;
    // By its arrival: the client of a renewal that has waited through an outage may have given up since.
    this.leases.set(lease, method === 'LeaseGrant' ? undefined : recur(this.leases.get(lease), arrivedMs));
    this.leaseMember = origin.member;
  }
}

export function secondOf(timeMs: number): number {
  return Math.floor(timeMs / 1_000);
}

function recur(previous: Recurrence | undefined, lastMs: number): Recurrence {
  return { lastMs, intervalMs: previous && lastMs - previous.lastMs };
}

function idOf({ key, rangeEnd }: RequestKey): string {
  return `${bytesToHex(key)} ${bytesToHex(rangeEnd)}`;
}
