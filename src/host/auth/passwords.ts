/**
 * Hashes and compares passwords in threads of their own, so that they delay neither the main thread nor the members.
 *
 *     job -> if the same comparison is running: its result
 *         -> otherwise at most one job per thread runs; the others wait, and connections take turns (gate.ts)
 *
 * These threads differ from those of other tasks: they have a lower priority for good (tasks/passwords.ts), and pause
 * while the other threads are busy. A client that gives up while it waits costs nothing. A job that has started is
 * completed.
 */
import { availableParallelism } from 'node:os';
import { performance } from 'node:perf_hooks';
import type { Piscina } from 'piscina';
import { errorFromCode } from '../../client/errors.js';
import type { ComparePasswordTask, HashPasswordTask } from '../../transport/tasks.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { taskPool } from '../tasks.js';
import { Gate } from './gate.js';

/** One processor is left for the threads that serve. */
const threadsMax = Math.max(1, Math.min(4, availableParallelism() - 1));
/** How many logins may wait: enough for all clients of a large fleet after a restart. This limits memory, not time. */
const waitingMax = 10_000;
const idleMs = 10_000;
/**
 * If the main thread is busy for more than this share of its time, it serves other clients. Logins alone take 0.01 to
 * 0.03.
 */
const servingShare = 0.08;
/** A shorter measurement says nothing. */
const lookMsMin = 50;
/** bcrypt ignores further bytes. */
const passwordBytesMax = 72;
/** Text of this length always has all of these bytes, even if it is cut within a character. */
const passwordLengthMax = passwordBytesMax + 1;

let lookedAt = performance.eventLoopUtilization();
let wasServing = false;

/** Whether this thread is serving other requests than logins, judged by its load since the last job. */
function isServing(): boolean {
  const { active, idle, utilization } = performance.eventLoopUtilization(lookedAt);
  if (active + idle < lookMsMin) return wasServing;
  lookedAt = performance.eventLoopUtilization();
  wasServing = utilization > servingShare;
  return wasServing;
}

const gate = new Gate(threadsMax, waitingMax);
let pool: Promise<Piscina> | undefined;

/** The bcrypt hash of a password, in base64 as in etcd's requests. Rejects with EtcdError. */
export async function hashPassword(
  password: string,
  cost: number,
  signal?: AbortSignal,
  source?: number,
): Promise<string> {
  if (Buffer.byteLength(password) > passwordBytesMax) throw errorFromCode(EtcdErrorCode.PasswordTooLong);
  const task = (): HashPasswordTask => ({ password, cost, rests: isServing() });
  const hash = (await gate.run(() => run('hashPassword', task()), signal, source)) as string;
  return Buffer.from(hash).toString('base64');
}

/** A comparison, and how many calls wait for it. */
interface Comparison {
  readonly result: Promise<boolean>;
  readonly nobodyWaits: AbortController;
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
  const compared = password.slice(0, passwordLengthMax);
  const key = `${hash} ${compared}`;
  let comparison = comparisons.get(key);
  if (comparison === undefined) {
    const task = (): ComparePasswordTask => ({ password: compared, hash, rests: isServing() });
    const nobodyWaits = new AbortController();
    const result = gate.run(() => run('comparePassword', task()), nobodyWaits.signal, source) as Promise<boolean>;
    comparison = { result, nobodyWaits, waiting: 0 };
    comparisons.set(key, comparison);
  }
  comparison.waiting += 1;
  try {
    return await unlessAborted(comparison.result, signal);
  } finally {
    comparison.waiting -= 1;
    if (comparison.waiting === 0) {
      if (comparisons.get(key) === comparison) comparisons.delete(key);
      comparison.nobodyWaits.abort(signal?.reason);
    }
  }
}

/** Rejects with the signal's reason if that comes first. */
function unlessAborted<Value>(result: Promise<Value>, signal: AbortSignal | undefined): Promise<Value> {
  if (signal === undefined) return result;
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal.reason as Error);
    if (signal.aborted) giveUp();
    signal.addEventListener('abort', giveUp, { once: true });
    result.then(resolve, reject).finally(() => signal.removeEventListener('abort', giveUp));
  });
}

async function run(name: string, task: HashPasswordTask | ComparePasswordTask): Promise<unknown> {
  pool ??= taskPool(threadsMax, idleMs);
  return await (await pool).run(task, { name });
}
