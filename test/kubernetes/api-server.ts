/**
 * Simulates the etcd traffic of a Kubernetes API server: creates, guarded updates and deletes, paginated lists at one
 * revision, gets, events under a shared lease, and compaction that several servers coordinate through one key.
 *
 *   /registry/<kind>/<namespace>/<name>        compact_rev_key: version = round, value = revision of the round
 *
 * A server uses its preferred endpoint and fails over to the next while that is unavailable. It never retries a write
 * with an unknown outcome; it relies on its caches instead.
 */
import type { Prng } from '../../src/base/prng.js';
import type { Message } from '../support/messages.js';
import {
  type CallResult,
  type EtcdConnection,
  type Method,
  normalizeDetails,
  type PairDecoder,
} from './etcd-client.js';
import type { Guard, Ledger, Operation, WriteRecord } from './ledger.js';
import { type KeyRange, type KeyValue, prefixRange } from './records.js';
import type { Listing } from './reflector.js';

interface ApiServerOptions {
  readonly name: string;
  /** The preferred endpoint comes first. */
  readonly connections: readonly EtcdConnection[];
  readonly decoder: PairDecoder;
  readonly ledger: Ledger;
  readonly prng: Prng;
  /** Looks up a possibly stale pair in the cache. Guards are built from it. */
  readonly cached: (kind: string, key: string) => KeyValue | undefined;
}

export const KINDS = ['configmaps', 'deployments', 'endpoints', 'events', 'leases', 'pods'] as const;
export const REGISTRY = '/registry/';
const LIST_PAGE_MAX = 500;

/** Returns the number of object names for a kind. The first kind has more than one page. */
const nameCount = (kind: string) => (kind === 'configmaps' ? 1_300 : 60);
const NAMESPACES = 4;
const VALUE_BYTES = { min: 100, max: 1_500 } as const;
const COMPACT_KEY = 'compact_rev_key';
const POPULATE_TXN_OPS = 100;
/** Maximum distance from the newest revision for `compactAnywhere`. */
const ANYWHERE_REVISIONS_MAX = 300;

/** Chosen so that leases expire during the run, and late enough that compaction passes their keys. */
const LEASE_TTL_SECONDS = 3;
const LEASE_REUSE_MS = 1_500;

const ENDPOINT_BACKOFF_MS = 300;
const STATUS = {
  unknown: 2,
  deadlineExceeded: 4,
  outOfRange: 11,
  internal: 13,
  unavailable: 14,
  canceled: 1,
} as const;
const UNKNOWN_OUTCOME_CODES: readonly number[] = [
  STATUS.canceled,
  STATUS.unknown,
  STATUS.deadlineExceeded,
  STATUS.internal,
  STATUS.unavailable,
];
const COMPARE_VERSION = 0;
const COMPARE_MOD_REVISION = 2;

/** The range of a kind's keys. */
export function kindRange(kind: string): KeyRange {
  return prefixRange(`${REGISTRY}${kind}/`);
}

export class ApiServer {
  /** Number of failed calls by code and text. */
  readonly failures = new Map<string, number>();
  readonly #options: ApiServerOptions;
  readonly #failedAt: number[];
  #lease: { readonly id: bigint; readonly grantedAt: number } | undefined;
  #compaction = { round: 0, revision: 0 };

  constructor(options: ApiServerOptions) {
    this.#options = options;
    this.#failedAt = options.connections.map(() => Number.NEGATIVE_INFINITY);
  }

  /** Creates initial objects, so that lists are paginated from the start. */
  async populate(): Promise<void> {
    const keys = KINDS.flatMap(kind =>
      kind === 'events' ? [] : Array.from({ length: Math.floor(nameCount(kind) / 2) }, (_, at) => keyOf(kind, at * 2)),
    );
    for (let at = 0; at < keys.length; at += POPULATE_TXN_OPS) {
      const puts = keys.slice(at, at + POPULATE_TXN_OPS).map(key => this.#put(key));
      const succeeded = await this.#write(puts, undefined);
      if (!succeeded) throw new Error('the store could not be populated');
    }
  }

  /** Performs one random operation. */
  async randomOperation(): Promise<void> {
    const { prng } = this.#options;
    const roll = prng.nextBelow(100);
    const kind = KINDS[prng.nextBelow(KINDS.length)]!;
    const key = keyOf(kind, prng.nextBelow(nameCount(kind)));
    if (roll < 8) await this.get(key);
    else if (roll < 9) await this.list(kindRange(kind));
    else if (roll < 12) await this.#batch();
    else if (kind === 'events') await this.#event(key);
    else await this.#change(kind, key);
  }

  /** Creates, updates or deletes based on the cache. The guard fails if the cache is stale. */
  async #change(kind: string, key: string): Promise<void> {
    const current = this.#options.cached(kind, key);
    const guard = { key, modRevision: current?.modRevision ?? 0 };
    const isDelete = current !== undefined && this.#options.prng.nextBelow(4) === 0;
    await this.#write([isDelete ? deleteOperation(key) : this.#put(key)], guard);
  }

  /** Writes unsorted keys of several kinds in one transaction. Kubernetes never does this, but it tests event order. */
  async #batch(): Promise<void> {
    const { prng, cached } = this.#options;
    const names = Array.from({ length: 2 + prng.nextBelow(4) }, () => {
      const kind = KINDS[prng.nextBelow(3)]!;
      return { kind, key: keyOf(kind, prng.nextBelow(nameCount(kind))) };
    });
    const unique = [...new Map(names.map(name => [name.key, name])).values()];
    // Only the guarded key is known to exist, so only its deletion is certain to produce an event.
    const [first, ...others] = unique;
    const current = cached(first!.kind, first!.key);
    const firstOperation =
      current !== undefined && prng.nextBelow(2) === 0 ? deleteOperation(first!.key) : this.#put(first!.key);
    const operations = [...others.map(({ key }) => this.#put(key)), firstOperation];
    await this.#write(operations, { key: first!.key, modRevision: current?.modRevision ?? 0 });
  }

  /** Writes an event under a lease that other events share. */
  async #event(key: string): Promise<void> {
    const now = performance.now();
    if (this.#lease === undefined || now - this.#lease.grantedAt > LEASE_REUSE_MS) {
      const result = await this.#call('LeaseGrant', { TTL: BigInt(LEASE_TTL_SECONDS) });
      if (!result.ok) return;
      this.#lease = { id: result.message.ID as bigint, grantedAt: now };
    }
    const current = this.#options.cached('events', key);
    await this.#write([{ ...this.#put(key), lease: this.#lease.id }], { key, modRevision: current?.modRevision ?? 0 });
  }

  /**
   * Puts a marker key into each kind and returns its revision, or undefined on failure. It is the last write of a run.
   */
  async mark(): Promise<number | undefined> {
    const operations = KINDS.map(kind => this.#put(`${REGISTRY}${kind}/zz/marker`));
    return (await this.#transact(operations, undefined, undefined))?.revision;
  }

  async get(key: string): Promise<void> {
    const { ledger, name, decoder } = this.#options;
    const { floor } = ledger;
    const result = await this.#call('Range', { key });
    if (!result.ok) return;
    const { revision, message } = result;
    ledger.sawRevision(revision);
    const range = { key, rangeEnd: '' };
    ledger.reads.push({ client: name, range, floor, revision, pairs: decoder.pairs(message.kvs) });
  }

  /** Lists a range page by page at the revision of the first page. Returns undefined if a page fails. */
  async list(range: KeyRange): Promise<Listing | undefined> {
    const { ledger, name, decoder } = this.#options;
    const { floor } = ledger;
    const pairs: KeyValue[] = [];
    let revision = 0;
    for (let key = range.key, hasMore = true; hasMore; key = `${pairs.at(-1)?.key}\0`) {
      const page = { key, range_end: range.rangeEnd, limit: BigInt(LIST_PAGE_MAX), revision: BigInt(revision) };
      const result = await this.#call('Range', page);
      if (!result.ok) return undefined;
      if (revision === 0) revision = result.revision;
      const pagePairs = decoder.pairs(result.message.kvs);
      hasMore = result.message.more as boolean;
      const count = Number(result.message.count);
      if (hasMore ? pagePairs.length !== LIST_PAGE_MAX || count <= pagePairs.length : count !== pagePairs.length)
        throw new Error(`${name}: a page of ${range.key} has ${pagePairs.length} pairs of ${count}, more: ${hasMore}`);
      pairs.push(...pagePairs);
    }
    ledger.sawRevision(revision);
    ledger.reads.push({ client: name, range, floor, revision, pairs });
    return { revision, pairs };
  }

  /** Runs one round of compaction: the server whose transaction wins compacts to the previous round's revision. */
  async compact(): Promise<void> {
    const { round, revision } = this.#compaction;
    const put: Operation = { ...this.#put(COMPACT_KEY), lease: 0n };
    const compare = { result: 0, target: COMPARE_VERSION, key: COMPACT_KEY, version: BigInt(round) };
    const result = await this.#transact([put], undefined, compare);
    if (result === undefined) return;
    if (!result.succeeded) {
      const [current] = result.pairs;
      this.#compaction = { round: current?.version ?? 0, revision: result.revision };
      return;
    }
    this.#compaction = { round: round + 1, revision: result.revision };
    if (revision > 0) await this.#compactTo(revision);
  }

  /**
   * Compacts to an arbitrary recent revision, which Kubernetes never does. It may be a deletion, a transaction or a
   * lease expiry.
   */
  async compactAnywhere(): Promise<void> {
    const { ledger, prng } = this.#options;
    const revision = ledger.floor - prng.nextBelow(ANYWHERE_REVISIONS_MAX);
    if (revision > ledger.compactionRequested) await this.#compactTo(revision);
  }

  async #compactTo(revision: number): Promise<void> {
    const { ledger } = this.#options;
    ledger.compactionRequested = Math.max(ledger.compactionRequested, revision);
    const compacted = await this.#call('Compaction', { revision: BigInt(revision) });
    if (compacted.ok) ledger.compactions += 1;
  }

  #put(key: string): Operation {
    const { ledger, prng } = this.#options;
    const bytes = VALUE_BYTES.min + prng.nextBelow(VALUE_BYTES.max - VALUE_BYTES.min);
    return { type: 'put', key, value: ledger.uniqueValue(bytes), lease: 0n };
  }

  /** Writes under a guard. Returns true if the transaction succeeded. */
  async #write(operations: readonly Operation[], guard: Guard | undefined): Promise<boolean> {
    const compare = guard && {
      result: 0,
      target: COMPARE_MOD_REVISION,
      key: guard.key,
      mod_revision: guardRevision(guard),
    };
    return (await this.#transact(operations, guard, compare))?.succeeded ?? false;
  }

  async #transact(operations: readonly Operation[], guard: Guard | undefined, compare: Message | undefined) {
    const { ledger, name, decoder } = this.#options;
    const { floor } = ledger;
    const write: WriteRecord = { client: name, guard, operations, floor, outcome: 'unknown', revision: 0 };
    ledger.writes.push(write);
    const key = compare?.key as string | undefined;
    const result = await this.#call('Txn', {
      compare: compare === undefined ? [] : [compare],
      success: operations.map(encodeOperation),
      failure: key === undefined ? [] : [{ request_range: { key } }],
    });
    if (!result.ok) {
      if (!UNKNOWN_OUTCOME_CODES.includes(result.code)) write.outcome = 'rejected';
      return undefined;
    }
    const { revision, message } = result;
    const succeeded = message.succeeded as boolean;
    write.outcome = succeeded ? 'acknowledged' : 'rejected';
    write.revision = revision;
    ledger.sawRevision(revision);
    if (succeeded) ledger.acknowledged();
    if (succeeded || key === undefined) return { succeeded, revision, pairs: [] };
    const response = (message.responses as readonly Message[])[0]!;
    const pairs = decoder.pairs((response.response_range as Message).kvs);
    ledger.reads.push({ client: name, range: { key, rangeEnd: '' }, floor, revision, pairs });
    return { succeeded, revision, pairs };
  }

  async #call(method: Method, request: Message): Promise<CallResult> {
    const { connections } = this.#options;
    const now = performance.now();
    const index = Math.max(
      0,
      this.#failedAt.findIndex(failedAt => now - failedAt > ENDPOINT_BACKOFF_MS),
    );
    const result = await connections[index]!.call(method, request);
    if (!result.ok) {
      if (result.code === STATUS.unavailable) this.#failedAt[index] = performance.now();
      const text = `${method}: ${result.code} ${normalizeDetails(result.details)}`;
      this.failures.set(text, (this.failures.get(text) ?? 0) + 1);
    }
    return result;
  }
}

function keyOf(kind: string, name: number): string {
  return `${REGISTRY}${kind}/ns-${name % NAMESPACES}/${kind}-${String(name).padStart(4, '0')}`;
}

function deleteOperation(key: string): Operation {
  return { type: 'delete', key, value: '', lease: 0n };
}

function guardRevision({ modRevision }: Guard): bigint {
  return BigInt(modRevision);
}

function encodeOperation({ type, key, value, lease }: Operation): Message {
  if (type === 'delete') return { request_delete_range: { key } };
  return { request_put: { key, value, lease } };
}
