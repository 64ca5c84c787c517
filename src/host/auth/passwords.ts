/**
 * Hashes and compares passwords in dedicated threads, so that bcrypt delays neither the main thread nor the members.
 *
 *     job -> if the same comparison is running: its result
 *         -> otherwise at most one job per thread runs; the others wait, and connections take turns (fair-limiter.ts)
 *
 * Unlike other task threads, these permanently run at a lower priority (tasks/passwords.ts) and pause while other
 * threads are busy. A job that is canceled while it waits costs nothing. A job that has started runs to completion.
 */
import { availableParallelism } from 'node:os';
import { performance } from 'node:perf_hooks';
import type { Piscina } from 'piscina';
import { errorFromCode } from '../../client/errors.js';
import type { ComparePasswordTask, HashPasswordTask } from '../../transport/tasks.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { taskPool } from '../tasks.js';
import { FairLimiter } from './fair-limiter.js';

/** Leaves one CPU for the threads that serve requests. */
const threadsMax = Math.max(1, Math.min(4, availableParallelism() - 1));
/** How many logins may wait: enough for all clients of a large fleet after a restart. This limits memory, not time. */
const WAITING_MAX = 10_000;
const IDLE_MS = 10_000;
/**
 * Event loop utilization above which the main thread is considered busy with other clients. Logins alone cause 0.01 to
 * 0.03.
 */
const SERVING_SHARE = 0.08;
/** Minimum sampling period for a meaningful utilization. */
const SAMPLE_MS_MIN = 50;
/** bcrypt ignores further bytes. */
const PASSWORD_BYTES_MAX = 72;
/** Text of this length always has all of these bytes, even if it is cut within a character. */
const PASSWORD_LENGTH_MAX = PASSWORD_BYTES_MAX + 1;

let lastSample = performance.eventLoopUtilization();
let wasServing = false;

/** Whether this thread is serving other requests than logins, judged by its load since the last job. */
function isServing(): boolean {
  const { active, idle, utilization } = performance.eventLoopUtilization(lastSample);
  if (active + idle < SAMPLE_MS_MIN) return wasServing;
  lastSample = performance.eventLoopUtilization();
  wasServing = utilization > SERVING_SHARE;
  return wasServing;
}

const limiter = new FairLimiter(threadsMax, WAITING_MAX);
let pool: Promise<Piscina> | undefined;

/** The bcrypt hash of a password, in base64 as in etcd's requests. Rejects with EtcdError. */
export async function hashPassword(
  password: string,
  cost: number,
  signal?: AbortSignal,
  source?: number,
): Promise<string> {
  if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) throw errorFromCode(EtcdErrorCode.PasswordTooLong);
  const task = (): HashPasswordTask => ({ password, cost, isThrottled: isServing() });
  const hash = (await limiter.run(() => run('hashPassword', task()), signal, source)) as string;
  return Buffer.from(hash).toString('base64');
}

/** A comparison, and how many calls wait for it. */
interface Comparison {
  readonly result: Promise<boolean>;
  readonly aborter: AbortController;
  waiting: number;
}

/** Running comparisons, by hash and password. Programs often log in with one user from many connections at once. */
const comparisons = new Map<string, Comparison>();

/** Whether a password matches a bcrypt hash. `source` is the client's connection. Rejects with EtcdError. */
export async function comparePassword(
  password: string,
  hash: string,
  signal?: AbortSignal,
  source?: number,
): Promise<boolean> {
  const compared = password.slice(0, PASSWORD_LENGTH_MAX);
  const key = `${hash} ${compared}`;
  let comparison = comparisons.get(key);
  if (comparison === undefined) {
    const task = (): ComparePasswordTask => ({ password: compared, hash, isThrottled: isServing() });
    const aborter = new AbortController();
    const result = limiter.run(() => run('comparePassword', task()), aborter.signal, source) as Promise<boolean>;
    comparison = { result, aborter, waiting: 0 };
    comparisons.set(key, comparison);
  }
  comparison.waiting += 1;
  try {
    return await unlessAborted(comparison.result, signal);
  } finally {
    comparison.waiting -= 1;
    if (comparison.waiting === 0) {
      if (comparisons.get(key) === comparison) comparisons.delete(key);
      comparison.aborter.abort(signal?.reason);
    }
  }
}

/** Rejects with the signal's reason if that comes first. */
function unlessAborted<Value>(result: Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  if (signal === undefined) return result;
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error);
    if (signal.aborted) onAbort();
    signal.addEventListener('abort', onAbort, { once: true });
    result.then(resolve, reject).finally(() => signal.removeEventListener('abort', onAbort));
  });
}

async function run(name: string, task: HashPasswordTask | ComparePasswordTask): Promise<unknown> {
  pool ??= taskPool(threadsMax, IDLE_MS);
  return await (await pool).run(task, { name });
}
