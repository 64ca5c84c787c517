/**
 * The option `reuse`: the calls of one thread share the cluster of a data directory.
 *
 *     no entry ──> add one ──> wait for another holder of the directory ──> start
 *     an entry ──> wait for its start ──> compare the options ──> pass on the logger and the registry
 *
 * Invariant: a directory has at most one entry, from the beginning of its start until its lock is released.
 */
import { realpathSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { invalidOption, StartError } from '../base/start-error.js';
import { resolvePath } from '../runtime/base-directory.js';
import { attempt } from '../runtime/file-errors.js';
import { realClock } from '../runtime/real-clock.js';
import { poll, retry } from '../runtime/retry.js';
import type { Cluster } from './cluster/cluster.js';
import { REUSE_HINT } from './config/application-objects.js';
import { listChangedOptions, type OptionValues, readOptionValues } from './config/compare-options.js';
import type { ClusterOptions } from './config/options.js';
import { checkClusterOptionTypes, checkLoggerConflicts } from './config/validate.js';
import { hasMemberOnPort } from './process.js';
import { resolveOptions } from './resolve-options.js';
import { explainStartError } from './start-errors.js';

type Start = () => Promise<Cluster>;

/** Other evaluations of the package, which may be other releases, read this form. */
interface Entry {
  readonly values: OptionValues;
  readonly cluster: Promise<Cluster>;
  /** Resolves when the entry is no longer in the table. */
  readonly removed: Promise<void>;
}

const ENTRIES = Symbol.for('kvorum: reused clusters');
/** How long a start waits for another thread or process, such as that of the application's previous version. */
const HOLDER_TIMEOUT_MS = 10_000;
const HOLDER_POLL_MS = 50;

/** Returns the cluster of the options' directory, and calls `start` if there is none. Rejects with StartError. */
export async function reuseCluster(options: ClusterOptions, base: string | undefined, start: Start): Promise<Cluster> {
  checkClusterOptionTypes(options);
  checkLoggerConflicts(options);
  if (!options.dataDir) {
    throw invalidOption("reuse needs a dataDir, by which later calls find the cluster; add dataDir: 'kvorum.data'");
  }
  const dataDir = resolvePath(base, options.dataDir);
  const values = readOptionValues(options, base);
  const key = toRealPath(dataDir);
  const entries = findEntries();
  for (let entry = entries.get(key); entry !== undefined; entry = entries.get(key)) {
    const changed = listChangedOptions(entry.values, values);
    // A call with a corrected option must not get the error of the earlier one.
    const cluster = await (changed.length === 0 ? entry.cluster : entry.cluster.catch(() => undefined));
    if (cluster !== undefined && !cluster.closed && !cluster.internals.isDirectoryLost) {
      if (changed.length > 0) throw createChangeError(changed, dataDir);
      cluster.internals.useApplicationObjects(options);
      return cluster;
    }
    await entry.removed;
  }
  // An invalid option is reported before the wait.
  resolveOptions(options, base);
  const cluster = startWhenFree(dataDir, start).catch(error => Promise.reject(explainStartError(error, dataDir)));
  const remove = (): void => void entries.delete(key);
  const removed = cluster.then(({ internals }) => internals.whenClosed.then(remove), remove);
  entries.set(key, { values, cluster, removed });
  return await cluster;
}

/** Adds the option to an error that a second start without it has caused. */
export function mentionReuse(error: unknown): unknown {
  return isInUseError(error) || isOwnPortInUse(error) ? appendToMessage(error, REUSE_HINT) : error;
}

/** The table belongs to a built-in module, because a thread has one of those, but a `globalThis` for each vm context. */
function findEntries(): Map<string, Entry> {
  const owner = process.getBuiltinModule('node:worker_threads') as { [ENTRIES]?: Map<string, Entry> };
  owner[ENTRIES] ??= new Map();
  return owner[ENTRIES];
}

/** Resolves links and the spelling of a path, whose end may not exist yet. */
function toRealPath(path: string): string {
  const parent = dirname(path);
  return (
    attempt(() => realpathSync.native(path)) ?? (parent === path ? path : join(toRealPath(parent), basename(path)))
  );
}

/** The message has no values, which may be passwords or keys. */
function createChangeError(names: readonly string[], dataDir: string): StartError {
  return invalidOption(
    `cannot reuse the cluster of ${dataDir}, which was started with another value of ${names.join(' and ')}; ` +
      'restart the process, or close() that cluster first',
  );
}

async function startWhenFree(dataDir: string, start: Start): Promise<Cluster> {
  const { DirectoryLock } = await import('./data/lock.js');
  const { isHeldByThisThread } = await import('./data/holder.js');
  const deadlineMs = realClock.nowMs() + HOLDER_TIMEOUT_MS;
  const findState = (): 'free' | 'this thread' | undefined => {
    // The start reports a lock file that it cannot read.
    const holder = attempt(() => DirectoryLock.findHolder(dataDir));
    if (holder === undefined) return 'free';
    return isHeldByThisThread(dataDir, holder) ? 'this thread' : undefined;
  };
  let state: ReturnType<typeof findState>;
  const waitAndStart = async (): Promise<Cluster> => {
    state = await poll(realClock, findState, { delayMs: HOLDER_POLL_MS, deadlineMs });
    return await start();
  };
  // Another process may take a directory that was free.
  const shouldRetry = (error: unknown) => isInUseError(error) && state === 'free' && realClock.nowMs() < deadlineMs;
  try {
    return await retry(realClock, waitAndStart, { delayMs: HOLDER_POLL_MS, shouldRetry });
  } catch (error) {
    if (!isInUseError(error)) throw error;
    throw appendToMessage(error, state === 'this thread' ? REUSE_HINT : `waited ${HOLDER_TIMEOUT_MS / 1000} s for it`);
  }
}

function isInUseError(error: unknown): error is StartError {
  return error instanceof StartError && error.code === 'KVORUM_DATA_DIR_IN_USE';
}

function isOwnPortInUse(error: unknown): error is StartError {
  return (
    error instanceof StartError && error.code === 'KVORUM_ADDRESS_IN_USE' && hasMemberOnPort(Object(error.cause).port)
  );
}

function appendToMessage(error: StartError, clause: string): StartError {
  return new StartError(error.code, `${error.message}; ${clause}`, { cause: error.cause });
}
