/**
 * The requests that came closest to a rule without firing it. Pure.
 *
 * Requests with the same method and the same causes are one entry, which has their number and the closest of them as a
 * line of limited length. Memory therefore does not grow with the number or the size of the requests.
 */
import { EMPTY_BYTES, utf8Encode } from '../../base/bytes.js';
import { formatKeys } from '../../base/trace-record.js';
import { isConcurrencyMethod } from './failures.js';
import { formatLiteral } from './format.js';
import type { RequestSummary } from './request.js';
import type { MissCause } from './rule.js';
import type { RequestMethod, ResolvedRuleOptions } from './types.js';

/** Maximum number of entries that are listed for a rule. */
const LISTED_MAX = 5;

interface Entry {
  readonly method: RequestMethod;
  readonly causes: readonly MissCause[];
  count: number;
  /** Orders requests with equally many causes. */
  closeness: number;
  request: string;
  /** The lock or election that the request implements, if the rule names a method of those services instead. */
  lock: string | undefined;
}

export class NearMisses {
  readonly #options: ResolvedRuleOptions;
  readonly #key: Uint8Array;
  readonly #isForLocks: boolean;
  readonly #entries = new Map<string, Entry>();

  constructor(options: ResolvedRuleOptions) {
    const key = options.key ?? options.prefix ?? EMPTY_BYTES;
    this.#options = options;
    this.#key = typeof key === 'string' ? utf8Encode(key) : key;
    this.#isForLocks = [options.method ?? []].flat().some(isConcurrencyMethod);
  }

  add(request: RequestSummary, proxy: string | undefined, causes: readonly MissCause[]): void {
    const { kind, method, keys } = request;
    const id = `${kind} ${method} ${causes}`;
    const entry = this.#entries.get(id) ?? { method, causes, count: 0, closeness: -1, request: '', lock: undefined };
    if (entry.count++ === 0) this.#entries.set(id, entry);
    const lock = this.#isForLocks && !isConcurrencyMethod(method) ? request.name : undefined;
    // A request without keys is the least similar, and one that implements a lock the most.
    let closeness = 0;
    for (const { key } of keys) closeness = Math.max(closeness, 1 + countCommonBytes(this.#key, key));
    if (lock !== undefined) closeness += this.#key.length + 2;
    if (closeness <= entry.closeness) return;
    const words = [kind === 'event' ? 'Watch event' : method, formatKeys(request), proxy && `via ${proxy}`];
    entry.closeness = closeness;
    entry.request = words.filter(Boolean).join(' ');
    entry.lock = formatLiteral(lock);
  }

  /** Returns the lines that follow the rule in a message. */
  describe(): string[] {
    const entries = [...this.#entries.values()].sort(
      (left, right) => countDifferences(left) - countDifferences(right) || right.closeness - left.closeness,
    );
    if (entries.length === 0) return ['No request arrived while the rule existed.'];
    const lines = entries.slice(0, LISTED_MAX).map(({ request, count, causes }) => {
      const others = count > 1 ? ` (and ${count - 1} similar)` : '';
      return `  ${request}${others}: ${causes.map(cause => explain(cause, this.#options)).join(', ')}`;
    });
    return ['Closest requests:', ...lines, ...describeLock(entries)];
  }
}

/** A request that satisfies the matchers is closer than any other, whatever has kept the rule from firing. */
function countDifferences({ causes }: Entry): number {
  return causes.filter(cause => cause === 'method' || cause === 'key' || cause === 'proxy').length;
}

function countCommonBytes(left: Uint8Array, right: Uint8Array): number {
  let count = 0;
  while (count < left.length && left[count] === right[count]) count += 1;
  return count;
}

function explain(cause: MissCause, { error, skip, when }: ResolvedRuleOptions): string {
  switch (cause) {
    case 'method':
    case 'key':
    case 'proxy':
      return `the ${cause} differs`;
    case 'server-stream':
      return "a stream has no single response for when: 'after'";
    case 'watch-creation':
      return 'a delay or hold acts on the events of a watch, not on its creation';
    case 'error':
      return `etcd never fails such a request with ${error}`;
    case 'older-rule':
      return 'an older rule took it';
    case 'skip':
      return `skip: ${skip} let it pass`;
    case 'reserved':
      return 'the rule was waiting for an earlier request';
    case 'unfinished':
      return when === 'after' ? "when: 'after' needs a successful response" : 'it was queued in its stream';
  }
}

function describeLock(entries: readonly Entry[]): string[] {
  const name = entries.find(({ lock }) => lock !== undefined)?.lock;
  if (name === undefined) return [];
  const methods = new Set(entries.filter(({ lock }) => lock === name).map(({ method }) => method));
  return [
    `The client implements the lock or election ${name} with ${[...methods].join(', ')}, not with the Lock or Election service.`,
    `To match those requests, replace the rule's method with key: ${name}.`,
  ];
}
