/**
 * Measures a new cluster under the kind of light load that a Kubernetes API server causes, without needing one: guarded
 * transactions and linearizable reads at all members in turn, while many watchers are idle and one receives the writes.
 */
import type { EtcdClient } from '../../../client/client.js';
import { connect } from '../../../client/connect.js';
import type { Watch } from '../../../client/watch/watch.js';
import { realClock } from '../../../runtime/real-clock.js';
import { withTimeout } from '../../../runtime/retry.js';
import type { Reading } from '../figures.js';
import { median } from '../numbers.js';
import type { Target } from '../target.js';
import { listRequests, REQUEST_TIMEOUT_MS, REQUESTS_PER_SECOND, type Request, sendPaced } from './pace.js';
import { measureUsage } from './usage.js';

/** About as many as an API server has: one for each kind of resource. */
const WATCHERS = 61;
/** The index of the watcher whose prefix is written. With the leader's endpoint first, it is at a follower. */
const ACTIVE_WATCHER = 1;
const VALUE = 'v'.repeat(2_048);
const CALL_OPTIONS = { timeoutMs: REQUEST_TIMEOUT_MS } as const;

/** Rejects if a request fails, a read is stale, or the events differ from the writes. */
export async function measureMixed(target: Target, warmUpSeconds: number, seconds: number): Promise<Reading[]> {
  const { tls } = target.access;
  const clients = target.endpoints.map(endpoint => connect({ endpoints: [endpoint], ...(tls && { tls }) }));
  try {
    const prefixOf = (watcher: number): string => `${target.prefix}kind${watcher}/`;
    const watches = Array.from({ length: WATCHERS }, (_, at) =>
      clients[at % clients.length]!.watch({ prefix: prefixOf(at) }, { previous: true }),
    );
    await waitFor('the creation of the watchers', Promise.all(watches.map(({ created }) => created)));
    const load = new MixedLoad(clients, prefixOf(ACTIVE_WATCHER));
    const warmUp = listRequests(warmUpSeconds, () => load.createCycle());
    const measured = listRequests(seconds, () => load.createCycle());
    const watched = readRevisions(watches[ACTIVE_WATCHER]!, load.plannedWrites);
    // If a request fails first, closing the clients ends the watch, and the request's error is the one to report.
    watched.catch(() => undefined);
    await sendPaced(warmUp);
    const { cpuMs, result: latenciesMs } = await measureUsage(target, () => sendPaced(measured));
    if ((await waitFor('the last watch event', watched)).join() !== load.revisions.join()) {
      throw new Error(`the watch events of ${target.name} differ from the writes`);
    }
    const subject = `mixed request, ${REQUESTS_PER_SECOND}/s`;
    return [
      { row: `CPU time per ${subject}`, unit: 'ms', value: cpuMs / measured.length },
      { row: `p50 of a ${subject}`, unit: 'ms', value: median(latenciesMs) },
    ];
  } finally {
    for (const client of clients) client.close();
  }
}

class MixedLoad {
  /** The revisions of the writes that have succeeded. */
  readonly revisions: number[] = [];
  /** The number of writes in the cycles that have been created. */
  plannedWrites = 0;
  readonly #clients: readonly EtcdClient[];
  readonly #prefix: string;
  #sent = 0;

  constructor(clients: readonly EtcdClient[], prefix: string) {
    this.#clients = clients;
    this.#prefix = prefix;
  }

  /** Returns the requests that create, get, update, list and delete a new key. */
  createCycle(): Request[] {
    const key = `${this.#prefix}${this.plannedWrites}`;
    this.plannedWrites += 3;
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
    return this.#clients[this.#sent++ % this.#clients.length]!;
  }
}

async function readRevisions(watch: Watch, events: number): Promise<number[]> {
  const revisions: number[] = [];
  for await (const { revision } of watch) if (revisions.push(revision) === events) break;
  return revisions;
}

function waitFor<Result>(subject: string, promise: Promise<Result>): Promise<Result> {
  const createError = (): Error => new Error(`${subject} took more than ${REQUEST_TIMEOUT_MS / 1_000} s`);
  return withTimeout(realClock, () => promise, REQUEST_TIMEOUT_MS, createError);
}
