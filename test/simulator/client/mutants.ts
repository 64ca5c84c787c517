/** Bugs that the client has had, or that its design prevents. The simulation must find each (../mutants.ts). */
import type { Mutant } from '../mutants.js';
import type { Check } from './world.js';

interface ClientMutant extends Pick<Mutant, 'file' | 'from' | 'to' | 'seed'> {
  /** The checks that are expected to find the mutant. */
  readonly by: readonly Check[];
}

export const CLIENT_MUTANTS: Readonly<Record<string, ClientMutant>> = {
  'watch creations are paired by order': {
    file: '../client/watch/creates',
    from: 'const request = this.#take(response);',
    to: 'const request = this.#take({ watchId: [...this.#inFlight.keys()][0], isCanceled: true });',
    by: ['watches', 'locks', 'mirror', 'progress'],
    seed: 3,
  },
  'an anonymous watch response goes to the oldest request': {
    file: '../client/watch/creates',
    from: 'isAnonymous && this.#inFlight.size > 1',
    to: 'false',
    by: ['watches', 'locks', 'mirror', 'progress'],
    seed: 5,
  },
  'each lease fails over separately': {
    file: '../client/lease/keep-alive',
    from: 'this.#openStream(this.#streams.at(-1)?.isCurrent === true);',
    to: 'for (const _ of this.#entries) this.#openStream(true); this.#cancelStreams(s => s !== this.#streams.at(-1));',
    by: ['leases', 'locks'],
    seed: 379,
  },
  'a failover discards the renewals in flight': {
    file: '../client/lease/keep-alive',
    from: 'this.#openStream(this.#streams.at(-1)?.isCurrent === true);',
    to: 'this.#openStream(this.#streams.at(-1)?.isCurrent); this.#cancelStreams(s => s !== this.#streams.at(-1));',
    by: ['leases', 'locks'],
    seed: 379,
  },
  'the time to connect counts against a new lease': {
    file: '../client/lease/lease',
    from: 'elapsedMs <= (lease.ttlSeconds * 1000) / RENEWALS_PER_TTL',
    to: 'true',
    by: ['leases', 'locks'],
    seed: 171,
  },
  'the steps of a lock are not retried': {
    file: '../client/recipes/queue',
    from: 'retryTransient(clockOf(channel), method, policy,',
    to: 'retryTransient(clockOf(channel), method, { ...policy, limitMs: 0 },',
    by: ['locks', 'keys'],
    seed: 20,
  },
  'a failed call leaves its key': {
    file: '../client/recipes/queue-keys',
    from: 'await this.remove(store, this.#revision);',
    to: '',
    by: ['keys', 'progress'],
    seed: 7,
  },
  'a delayed request recreates a removed key': {
    file: '../client/recipes/queue-keys',
    from: 'if (leftMs <= 0)',
    to: 'if (true)',
    by: ['keys', 'progress'],
    seed: 397,
  },
  'a waiter becomes the owner when its predecessor leaves': {
    file: '../client/recipes/queue',
    from: "await waitForEvent(store, kv.key, 'delete', Number(header.revision));",
    to: "await waitForEvent(store, kv.key, 'delete', Number(header.revision)); break;",
    by: ['locks'],
    seed: 2,
  },
  'a failover keeps the connection': {
    file: '../client/remote/balancer',
    from: 'endpoint.replaceConnection();',
    to: ';',
    by: ['leases', 'locks'],
    seed: 76,
  },
  'a failover returns to the same address': {
    file: '../client/remote/endpoint',
    from: 'replaced.indexOf(hostOf(a)) - replaced.indexOf(hostOf(b))',
    to: '0',
    by: ['leases', 'locks'],
    seed: 402,
  },
  'a transaction does not compare its reads': {
    file: '../client/recipes/stm',
    from: 'compare: this.#comparisons',
    to: 'compare: []',
    by: ['stm'],
    seed: 1,
  },
  'a mirror is in sync once it has the last put': {
    file: '../client/recipes/mirror-follower',
    from: ' && this.pairs.size === summary.count',
    to: '',
    by: ['mirror'],
    seed: 81,
  },
  'a failed login hides that there was no connection': {
    file: '../client/remote/call',
    from: 'error instanceof NoConnectionError',
    to: 'false',
    by: ['calls'],
    seed: 9,
  },
  'an unsent request has an unknown outcome': {
    file: '../client/retry/attempts',
    from: 'this.isSent ? failure',
    to: 'true ? failure',
    by: ['calls'],
    seed: 6,
  },
  'a range stream is not retried': {
    file: '../client/retry/policy',
    from: 'Method.KvRangeStream,',
    to: '',
    by: ['ranges'],
    seed: 3,
  },
  'a broken range stream does not continue': {
    file: '../client/kv/range-stream',
    from: 'this.#rest === rest ?',
    to: 'true ?',
    by: ['ranges'],
    seed: 16,
  },
  'a range stream continues at the latest revision': {
    file: '../client/kv/range-stream',
    from: 'revision: this.#revision, limit',
    to: 'revision: this.#options.revision, limit',
    by: ['ranges'],
    seed: 21,
  },
  'a range stream continues in a restored store': {
    file: '../client/kv/range-stream',
    from: 'if (!isSameWrite(this.#last, kvs[0]))',
    to: 'if (false)',
    by: ['ranges'],
    seed: 10,
  },
  'the load of a mirror has no timeout': {
    file: '../client/kv/range-stream',
    from: 'idleTimeoutMs: limits.timeoutMs,',
    to: '',
    by: ['progress', 'mirror'],
    seed: 15,
  },
  'a mirror trusts its map after a reconnect': {
    file: '../client/recipes/mirror-follower',
    from: 'await this.#verify(policy)',
    to: 'this.pairs',
    by: ['mirror'],
    seed: 143,
  },
};
