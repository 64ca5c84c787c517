/**
 * The clusters of a pool. A cluster is started for a set of options, and is reused for the same options. The fixtures'
 * reset (testing/core) prepares it for each test, or finds that it has to be replaced.
 *
 * Invariants: a cluster has one user at a time. The clusters in use and the idle ones together stay within the limit.
 */
import { StartError } from '../base/start-error.js';
import { REGISTRY } from '../kubernetes/registry.js';
import { LabError } from '../lab/error.js';
import { createDeferred } from '../runtime/deferred.js';
import { realClock } from '../runtime/real-clock.js';
import type { Baseline } from '../testing/core/baseline.js';
import { RunningCluster } from '../testing/core/running-cluster.js';
import type { LoanOptions } from './options.js';

export interface PoolLimits {
  readonly clustersMax: number;
  /** How long a caller waits while all clusters are in use. */
  readonly timeoutMs: number;
}

interface PooledCluster {
  /** The options in JSON. */
  readonly key: string;
  readonly running: RunningCluster;
  /** The result of {@link describeUnrestoredData} at the start. */
  readonly unrestored: string;
}

/** The state of a cluster after its start. */
export const INITIAL: Baseline = {};

/** Any other failure of a start is that of an option, such as the path of a missing file. */
const SYSTEM_FAILURES: readonly StartError['code'][] = [
  'KVORUM_KUBERNETES_EXITED',
  'KVORUM_KUBERNETES_TIMEOUT',
  'KVORUM_LISTEN_FAILED',
  'KVORUM_NO_LEADER',
  'KVORUM_NO_SPACE',
  'KVORUM_START_FAILED',
  'KVORUM_UNSUPPORTED_ENVIRONMENT',
];

/** The API server's only key outside its registry. */
const COMPACTION_KEY = 'compact_rev_key';

export class Clusters {
  readonly #limits: PoolLimits;
  /** The least recently used one is first. */
  readonly #idle: PooledCluster[] = [];
  /** Each function admits one waiting caller. The oldest is first. */
  readonly #waiting = new Set<() => void>();
  /** The number of admitted callers, including those whose cluster is not ready yet. */
  #inUse = 0;

  constructor(limits: PoolLimits) {
    this.#limits = limits;
  }

  /** Returns a cluster in its initial state. Rejects with LabError or StartError, or when `signal` ends the wait. */
  async acquire(options: LoanOptions, signal: AbortSignal): Promise<PooledCluster> {
    await this.#admit(signal);
    try {
      return await this.#prepare(options);
    } catch (error) {
      this.#admitNext();
      throw error;
    }
  }

  release(cluster: PooledCluster): void {
    this.#idle.push(cluster);
    this.#admitNext();
  }

  async #admit(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    const { clustersMax, timeoutMs } = this.#limits;
    if (this.#inUse < clustersMax) {
      this.#inUse += 1;
      return;
    }
    const { promise, resolve: admit, reject } = createDeferred();
    const giveUp = (error: unknown): void => void (this.#waiting.delete(admit) && reject(error));
    const timer = realClock.setTimeout(() => giveUp(busyError(this.#limits)), timeoutMs);
    signal.addEventListener('abort', () => giveUp(signal.reason), { once: true });
    this.#waiting.add(admit);
    await promise.finally(() => timer.close());
  }

  #admitNext(): void {
    const [admit] = this.#waiting;
    if (admit === undefined) {
      this.#inUse -= 1;
    } else {
      this.#waiting.delete(admit);
      admit();
    }
  }

  async #prepare(options: LoanOptions): Promise<PooledCluster> {
    const key = JSON.stringify(options);
    const at = this.#idle.findLastIndex(idle => idle.key === key);
    const isFull = this.#inUse + this.#idle.length > this.#limits.clustersMax;
    const [previous] = at !== -1 || isFull ? this.#idle.splice(Math.max(at, 0), 1) : [];
    if (previous?.key === key && (await reset(previous))) return previous;
    await previous?.running.close();
    return { key, ...(await start(options)) };
  }
}

async function start({ cluster, kubernetes }: LoanOptions): Promise<Omit<PooledCluster, 'key'>> {
  const running = await RunningCluster.start(cluster, kubernetes).catch(error => {
    const isCausedByOptions = error instanceof StartError && !SYSTEM_FAILURES.includes(error.code);
    throw isCausedByOptions ? new LabError(400, 'value', error.message) : error;
  });
  try {
    await running.recover();
    await running.save(INITIAL, false);
    return { running, unrestored: await describeUnrestoredData(running) };
  } catch (error) {
    await running.close();
    throw error;
  }
}

/** Returns false if the cluster has to be replaced instead. */
async function reset({ running, unrestored }: PooledCluster): Promise<boolean> {
  return (
    (await running.reset(INITIAL)) && (await describeUnrestoredData(running).catch(() => undefined)) === unrestored
  );
}

/** Returns a text that changes with the data that a reset leaves alone: under Kubernetes, users and all other keys. */
async function describeUnrestoredData({ cluster, kubernetes }: RunningCluster): Promise<string> {
  if (kubernetes === undefined) return '';
  using client = cluster.internals.client();
  const { kvs } = await client.getAll({ prefix: '' }, { keysOnly: true });
  const others = kvs.filter(({ key }) => !key.startsWith(REGISTRY) && key !== COMPACTION_KEY);
  return JSON.stringify([await client.auth.status(), others.map(({ key, modRevision }) => [key, modRevision])]);
}

function busyError({ clustersMax, timeoutMs }: PoolLimits): LabError {
  const remedy = 'run fewer tests at a time, or raise KVORUM_POOL_MAX_CLUSTERS or KVORUM_POOL_TIMEOUT';
  return new LabError(
    503,
    'busy',
    `all ${clustersMax} clusters of the pool were in use for ${timeoutMs} ms; ${remedy}`,
  );
}
