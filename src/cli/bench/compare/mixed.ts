/**
 * Measures a cluster under the kind of light load that a Kubernetes API server causes, without needing one: guarded
 * transactions and linearizable reads at all members in turn, while many watchers are idle and one receives the writes.
 */
import type { EtcdClient } from '../../../client/client.js';
import { connect } from '../../../client/connect.js';
import type { Watch } from '../../../client/watch/watch.js';
import { realClock } from '../../../runtime/real-clock.js';
import { withTimeout } from '../../../runtime/retry.js';
import type { Reading } from '../figures.js';
import { count, median } from '../numbers.js';
import { waitUntilIdle } from '../settle.js';
import type { Target } from '../target.js';
import { listRequests, REQUEST_TIMEOUT_MS, REQUESTS_PER_SECOND, type Request, sendPaced } from './pace.js';
import { measureUsage } from './usage.js';

/** About as many as an API server has: one for each kind of resource. */
const WATCHERS = 61;
/** The index of the watcher whose prefix is written. With the leader's endpoint first, it is at a follower. */
const ACTIVE_WATCHER = 1;
const VALUE = 'v'.repeat(2_048);
const CALL_OPTIONS = { timeoutMs: REQUEST_TIMEOUT_MS } as const;
/** Keys are reused, because a list visits deleted keys too, and would get slower with every new one. */
const KEYS = 50;
/** The number of loads that send the requests between the two measurements, as fast as they can. */
const UNPACED_LOADS = 4;

/** Measures a new cluster, and measures it again after `requests` more, by which V8 has optimized kvorum's code. */
export async function measureColdAndWarm(target: Target, warmUpSeconds: number, seconds: number, requests: number) {
  const cold = await measureMixed(target, warmUpSeconds, seconds);
  const sendUnpaced = async (load: MixedLoad): Promise<void> => {
    while (load.sent < requests / UNPACED_LOADS) for (const send of load.createCycle()) await send();
  };
  await Promise.all(
    Array.from({ length: UNPACED_LOADS }, (_, at) => withLoad(target, `${target.prefix}${at}/`, sendUnpaced)),
  );
  await waitUntilIdle(target, seconds, true);
  const warm = await measureMixed(target, warmUpSeconds, seconds);
  return [...cold, ...warm.map(reading => ({ ...reading, row: `${reading.row}, after ${count(requests)}` }))];
}

/** Returns the CPU time and the median latency of a request. */
export function measureMixed(target: Target, warmUpSeconds: number, seconds: number): Promise<[Reading, Reading]> {
  return withLoad(target, target.prefix, async load => {
    await sendPaced(listRequests(warmUpSeconds, () => load.createCycle()));
    const measured = listRequests(seconds, () => load.createCycle());
    const { cpuMs, result: latenciesMs } = await measureUsage(target, () => sendPaced(measured));
    const subject = `mixed request, ${REQUESTS_PER_SECOND}/s`;
    return [
      { row: `CPU time per ${subject}`, unit: 'ms', value: cpuMs / measured.length },
      { row: `p50 of a ${subject}`, unit: 'ms', value: median(latenciesMs) },
    ];
  });
}

/**
 * Calls `use` while the watchers exist. Rejects if a request fails, a read is stale, or the events differ from the
 * writes.
 */
async function withLoad<Result>(
  target: Target,
  prefix: string,
  use: (load: MixedLoad) => Promise<Result>,
): Promise<Result> {
  const { tls } = target.access;
  const clients = target.endpoints.map(endpoint => connect({ endpoints: [endpoint], ...(tls && { tls }) }));
  try {
    const prefixOf = (watcher: number): string => `${prefix}kind${watcher}/`;
    // A linearizable read waits for earlier writes, which a new watcher at a lagging member would otherwise receive.
    await Promise.all(clients.map(client => client.get(prefix, CALL_OPTIONS)));
    const watches = Array.from({ length: WATCHERS }, (_, at) =>
      clients[at % clients.length]!.watch({ prefix: prefixOf(at) }, { previous: true }),
    );
    await waitFor('the creation of the watchers', Promise.all(watches.map(({ created }) => created)));
    const load = new MixedLoad(clients, prefixOf(ACTIVE_WATCHER));
    const endKey = `${prefixOf(ACTIVE_WATCHER)}end`;
    const watched = readRevisions(watches[ACTIVE_WATCHER]!, endKey);
    // If a request fails first, closing the clients ends the watch, and the request's error is the one to report.
    watched.catch(() => undefined);
    const result = await use(load);
    await clients[0]!.put(endKey, '', CALL_OPTIONS);
    if ((await waitFor('the last watch event', watched)).join() !== load.revisions.join()) {
      throw new Error(`the watch events of ${target.name} differ from the writes`);
    }
    await clients[0]!.delete(endKey, CALL_OPTIONS);
    return result;
  } finally {
    for (const client of clients) client.close();
  }
}

class MixedLoad {
  /** The revisions of the writes that have succeeded. */
  readonly revisions: number[] = [];
  /** The number of requests that have been sent. */
  sent = 0;
  readonly #clients: readonly EtcdClient[];
  readonly #prefix: string;
  #cycles = 0;

  constructor(clients: readonly EtcdClient[], prefix: string) {
    this.#clients = clients;
    this.#prefix = prefix;
  }

  /** Returns the requests that create, get, update, list and delete a key. */
  createCycle(): Request[] {
    const key = `${this.#prefix}${this.#cycles++ % KEYS}`;
    return [
      () => this.#write(key, 0, { put: key, value: VALUE }),
      () => this.#read(key),
      () => this.#write(key, this.revisions.at(-1)!, { put: key, value: VALUE }),
      () => this.#read({ prefix: this.#prefix }),
      () => this.#write(key, this.revisions.at(-1)!, { delete: key }),
    ];
  }

  async #write(key: string, modRevision: number, change: { put: string; value: string } | { delete: string }) {
    const transaction = { compare: [{ key, modRevision }], success: [change], failure: [{ get: key }] };
    const { succeeded, revision } = await this.#nextClient().txn(transaction, CALL_OPTIONS);
    if (!succeeded) throw new Error(`a transaction did not find ${key} at revision ${modRevision}`);
    this.revisions.push(revision);
  }

  async #read(range: string | { prefix: string }): Promise<void> {
    const { kvs } = await this.#nextClient().getAll(range, CALL_OPTIONS);
    const revision = this.revisions.at(-1);
    if (kvs.length !== 1 || kvs[0]?.modRevision !== revision || kvs[0]?.value !== VALUE) {
      throw new Error(`a linearizable read did not return the write of revision ${revision}`);
    }
  }

  #nextClient(): EtcdClient {
    return this.#clients[this.sent++ % this.#clients.length]!;
  }
}

/** Returns the revisions of the events before the first one of `endKey`. */
async function readRevisions(watch: Watch, endKey: string): Promise<number[]> {
  const revisions: number[] = [];
  for await (const { kv, revision } of watch) {
    if (kv.key === endKey) break;
    revisions.push(revision);
  }
  return revisions;
}

function waitFor<Result>(subject: string, promise: Promise<Result>): Promise<Result> {
  const createError = (): Error => new Error(`${subject} took more than ${REQUEST_TIMEOUT_MS / 1_000} s`);
  return withTimeout(realClock, () => promise, REQUEST_TIMEOUT_MS, createError);
}
