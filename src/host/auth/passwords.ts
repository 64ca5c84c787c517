/**
 * Hashes and compares passwords in dedicated threads, so that bcrypt blocks neither the main thread nor the members.
 *
 *     job -> if the same comparison is running: its result
 *         -> otherwise at most one job per thread runs; the others wait, and connections take turns (fair-limiter.ts)
 *
 * The threads have normal priority, because a lower one yields to every other process too. Their number limits the CPU
 * time of a burst. A job that is canceled while it waits costs nothing. A job that has started runs to completion.
 */
import { availableParallelism } from 'node:os';
import type { Piscina } from 'piscina';
import { errorFromCode } from '../../client/errors.js';
import type { Timer } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import type { ComparePasswordTask, HashPasswordTask } from '../../transport/tasks.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { taskPool } from '../tasks.js';
import { FairLimiter } from './fair-limiter.js';

/** At most one per CPU, so that a burst of logins leaves CPU time for the threads that serve requests. */
const THREADS_MAX = Math.min(4, availableParallelism());
/** How many logins may wait: enough for all clients of a large fleet after a restart. This limits memory, not time. */
const WAITING_MAX = 10_000;
/** How long the threads outlive the last cluster, because tests start one cluster after another. */
const LINGER_MS = 10_000;
/** Enough rounds for V8 to optimize bcrypt. */
const WARM_UP_COST = 6;
/** bcrypt ignores further bytes. */
const PASSWORD_BYTES_MAX = 72;
/** Text of this length always has all of these bytes, even if it is cut within a character. */
const PASSWORD_LENGTH_MAX = PASSWORD_BYTES_MAX + 1;

const limiter = new FairLimiter(THREADS_MAX, WAITING_MAX);
let pool: Promise<Piscina> | undefined;
/** The release functions of the open clusters. */
const retainers = new Set<() => void>();
let lingerTimer: Timer | undefined;

/**
 * Keeps idle threads running for a cluster, because starting one takes longer than a login. Returns the function to
 * call when the cluster is closed.
 */
export function retainPasswordThreads(): () => void {
  const release = (): void => {
    const isLast = retainers.delete(release) && retainers.size === 0;
    if (isLast && pool !== undefined) lingerTimer = realClock.setTimeout(stopThreads, LINGER_MS).unref();
  };
  retainers.add(release);
  lingerTimer?.close();
  return release;
}

/** Starts a thread ahead of the first login, which reports the error if that fails. */
export function warmUpPasswordThread(): void {
  if (pool === undefined) hashPassword('', WARM_UP_COST).catch(ignore);
}

/** The bcrypt hash of a password, in base64 as in etcd's requests. Rejects with EtcdError. */
export async function hashPassword(
  password: string,
  cost: number,
  signal?: AbortSignal,
  source?: number,
): Promise<string> {
  if (Buffer.byteLength(password) > PASSWORD_BYTES_MAX) throw errorFromCode(EtcdErrorCode.PasswordTooLong);
  const task: HashPasswordTask = { password, cost };
  const hash = (await limiter.run(() => run('hashPassword', task), signal, source)) as string;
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
    const task: ComparePasswordTask = { password: compared, hash };
    const aborter = new AbortController();
    const result = limiter.run(() => run('comparePassword', task), aborter.signal, source) as Promise<boolean>;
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
  pool ??= taskPool(THREADS_MAX, Number.POSITIVE_INFINITY);
  return await (await pool).run(task, { name });
}

function stopThreads(): void {
  pool?.then(threads => threads.destroy()).catch(ignore);
  pool = undefined;
}

function ignore(): void {}
