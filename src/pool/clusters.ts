/**
 * Assigns the clusters of a pool to its callers. A cluster is reused for callers with the same key, and growth.ts decides
 * when a caller gets a new one.
 *
 * Invariants: a cluster has one user at a time. The clusters, including those that start or close, stay within the
 * limit. Callers with the same key are served in their order.
 */
import { LabError } from '../lab/error.js';
import type { Clock, Timer } from '../runtime/clock.js';
import { createDeferred } from '../runtime/deferred.js';
import { shouldGrow } from './growth.js';
import type { Resources } from './resources.js';

export interface PoolLimits {
  /** Undefined if only the machine's resources limit the number of clusters. */
  readonly clustersMax: number | undefined;
  /** How long a caller waits while all clusters are in use. It then fails, unless only memory seems to be lacking. */
  readonly timeoutMs: number;
}

export interface ReusableCluster {
  /** Prepares the cluster for its next test. Resolves with false if it has to be replaced instead. */
  reset(): Promise<boolean>;
  close(): Promise<void>;
}

/** A place for one cluster at a time. */
interface Slot<Cluster> {
  key: string;
  /** Undefined while a cluster starts or closes. */
  cluster: Cluster | undefined;
  /** When the current test got the slot. Undefined while the slot is idle or has no cluster. */
  lentAtMs: number | undefined;
  startMs: number;
}

interface Caller<Cluster> {
  readonly key: string;
  readonly deadlineMs: number;
  /** Gives the caller a slot that is no longer idle. */
  admit(slot: Slot<Cluster>): void;
  reject(error: unknown): void;
}

/** Beyond this number, the least recently used idle cluster is closed. */
const IDLE_MAX = 16;
/** How often the pool checks, while callers wait, whether a loan is overdue or memory has become free. */
const POLL_MS = 20;

export class Clusters<Cluster extends ReusableCluster> {
  readonly #limits: PoolLimits;
  readonly #clock: Clock;
  readonly #resources: Resources;
  readonly #busy = new Set<Slot<Cluster>>();
  /** The least recently used one is first. */
  readonly #idle: Slot<Cluster>[] = [];
  /** The oldest is first. */
  readonly #waiting = new Set<Caller<Cluster>>();
  #closing = 0;
  #poll: Timer | undefined;

  constructor(limits: PoolLimits, clock: Clock, resources: Resources) {
    this.#limits = limits;
    this.#clock = clock;
    this.#resources = resources;
  }

  /** Whether a cluster with this key exists or is starting. */
  has(key: string): boolean {
    return [...this.#busy, ...this.#idle].some(slot => slot.key === key);
  }

  /** Returns a reset cluster, or a new one. Rejects like `start`, with LabError, or when `signal` ends the wait. */
  async acquire(key: string, start: () => Promise<Cluster>, signal: AbortSignal): Promise<Cluster> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = createDeferred<Cluster>();
    const caller: Caller<Cluster> = {
      key,
      deadlineMs: this.#clock.nowMs() + this.#limits.timeoutMs,
      admit: slot => void this.#prepare(slot, key, start).then(resolve, reject),
      reject,
    };
    signal.addEventListener('abort', () => this.#waiting.delete(caller) && reject(signal.reason), { once: true });
    this.#waiting.add(caller);
    this.#admitCallers();
    return await promise;
  }

  release(cluster: Cluster): void {
    const slot = [...this.#busy].find(each => each.cluster === cluster) as Slot<Cluster>;
    this.#busy.delete(slot);
    slot.lentAtMs = undefined;
    this.#idle.push(slot);
    this.#admitCallers();
    if (this.#idle.length > IDLE_MAX) void this.#closeOldest();
  }

  #admitCallers(): void {
    const nowMs = this.#clock.nowMs();
    // Measuring the resources is too slow to repeat for every caller.
    let isFull = false;
    for (const caller of this.#waiting) {
      const isLate = nowMs >= caller.deadlineMs;
      let slot = this.#takeIdle(caller.key);
      if (slot === undefined && !isFull && (isLate || this.#shouldGrow(caller.key))) {
        slot = this.#makeRoom(isLate);
        isFull = slot === undefined;
      }
      if (slot === undefined && !isLate) continue;
      this.#waiting.delete(caller);
      if (slot === undefined) caller.reject(this.#createBusyError());
      else caller.admit(slot);
    }
    this.#poll?.close();
    if (this.#waiting.size > 0) this.#poll = this.#clock.setTimeout(() => this.#admitCallers(), POLL_MS);
  }

  /** Takes the most recently used cluster, whose code is the most optimized. */
  #takeIdle(key: string): Slot<Cluster> | undefined {
    const at = this.#idle.findLastIndex(slot => slot.key === key);
    return at === -1 ? undefined : this.#idle.splice(at, 1)[0];
  }

  #shouldGrow(key: string): boolean {
    const nowMs = this.#clock.nowMs();
    const own = [...this.#busy].filter(slot => slot.key === key);
    return shouldGrow(own.map(({ lentAtMs, startMs }) => ({ lentMs: nowMs - (lentAtMs ?? nowMs), startMs })));
  }

  /** Returns a new slot, or at the limit that of an idle cluster with another key. */
  #makeRoom(isLate: boolean): Slot<Cluster> | undefined {
    const { clustersMax } = this.#limits;
    const count = this.#busy.size + this.#idle.length + this.#closing;
    const starting = [...this.#busy].filter(({ cluster }) => cluster === undefined).length;
    // The figure of free memory can be too low, so it may delay a caller, but must not fail one.
    const fits = () => this.#resources.hasFiles(starting) && (isLate || this.#resources.hasMemory(starting, count));
    const hasRoom = clustersMax === undefined ? count === 0 || fits() : count < clustersMax;
    return hasRoom ? { key: '', cluster: undefined, lentAtMs: undefined, startMs: 0 } : this.#idle.shift();
  }

  async #prepare(slot: Slot<Cluster>, key: string, start: () => Promise<Cluster>): Promise<Cluster> {
    const previous = slot.cluster;
    this.#busy.add(slot);
    try {
      if (previous !== undefined && slot.key === key) {
        slot.lentAtMs = this.#clock.nowMs();
        if (await previous.reset()) return previous;
      }
      Object.assign(slot, { key, cluster: undefined, lentAtMs: undefined });
      await previous?.close();
      const beganMs = this.#clock.nowMs();
      slot.cluster = await start();
      slot.lentAtMs = this.#clock.nowMs();
      slot.startMs = slot.lentAtMs - beganMs;
      return slot.cluster;
    } catch (error) {
      this.#busy.delete(slot);
      throw error;
    }
  }

  async #closeOldest(): Promise<void> {
    this.#closing += 1;
    // The watchdog removes the files that a failed close leaves.
    await this.#idle
      .shift()
      ?.cluster?.close()
      .catch(() => {});
    this.#closing -= 1;
  }

  #createBusyError(): LabError {
    const { clustersMax, timeoutMs } = this.#limits;
    const problem = `all ${this.#busy.size} clusters of the pool were in use for ${timeoutMs} ms`;
    const [cause, remedy] =
      clustersMax === undefined
        ? [', and another one does not fit into ulimit -n', 'give them the option threads: "one", or raise']
        : ['', 'or raise KVORUM_POOL_MAX_CLUSTERS or'];
    return new LabError(503, 'busy', `${problem}${cause}; run fewer tests at a time, ${remedy} KVORUM_POOL_TIMEOUT`);
  }
}
