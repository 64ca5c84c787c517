/**
 * The option `reuse`: the calls of one thread share the cluster of a data directory.
 *
 *     no entry ──> add one ──> wait for another holder of the directory ──> start
 *     an entry ──> wait for its start ──> compare the options ──> pass on the logger and the registry
 *
 * Invariant: a directory has at most one entry, from the beginning of its start until its lock is released.
 */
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
import { toRealPath } from './data/files.js';
import { hasMemberOnPort } from './process.js';

type Start = () => Promise<Cluster>;

type ReusableOptions = ClusterOptions & { readonly dataDir: string };

/** Other evaluations of the package, which may be other releases, read this form. They never see a cluster's host. */
interface Entry {
  readonly values: OptionValues;
  readonly cluster: Promise<Cluster>;
  /** Whether the started cluster is open, and still has its directory. */
  isUsable(cluster: Cluster): boolean;
  /** Moves the log and the metrics of the started cluster to the objects of a later call. Throws StartError. */
  useApplicationObjects(cluster: Cluster, options: ClusterOptions): void;
  /** Resolves when the entry is no longer in the table. */
  readonly removed: Promise<void>;
}

/** The number changes with the form of an entry. */
const ENTRIES = Symbol.for('kvorum: reused clusters 2');
/** How long a start waits for another thread or process, such as that of the application's previous version. */
const HOLDER_TIMEOUT_MS = 10_000;
const HOLDER_POLL_MS = 50;

/** Whether the unchecked options ask for `reuse`, and name a directory. The start reports a missing one. */
export function isReusable(options: ClusterOptions): options is ReusableOptions {
  return options?.reuse === true && typeof options.dataDir === 'string' && options.dataDir !== '';
}

/** Returns the cluster of the options' directory, and calls `start` if there is none. Rejects with StartError. */
export async function reuseCluster(options: ReusableOptions, base: string | undefined, start: Start): Promise<Cluster> {
  const dataDir = resolvePath(base, options.dataDir);
  const values = readOptionValues(options, base);
  const key = toRealPath(dataDir);
  const entries = findEntries();
  for (let entry = entries.get(key); entry !== undefined; entry = entries.get(key)) {
    // The options of this call may never be resolved, which takes too long for every request of an application.
    checkClusterOptionTypes(options);
    checkLoggerConflicts(options);
    const changed = listChangedOptions(entry.values, values);
    // A call with a corrected option must not get the error of the earlier one.
    const cluster = await (changed.length === 0 ? entry.cluster : entry.cluster.catch(() => undefined));
    if (cluster !== undefined && entry.isUsable(cluster)) {
      if (changed.length > 0) throw createChangeError(changed, dataDir);
      entry.useApplicationObjects(cluster, options);
      return cluster;
    }
    await entry.removed;
  }
  const cluster = start();
  const remove = (): void => void entries.delete(key);
  const removed = cluster.then(({ host }) => host.whenClosed.then(remove), remove);
  entries.set(key, { values, cluster, isUsable, useApplicationObjects, removed });
  return await cluster;
}

function isUsable({ host }: Cluster): boolean {
  return !host.closed && host.resources.directory.findLoss() === undefined;
}

function useApplicationObjects({ host }: Cluster, { metricsRegistry, logger, logLevel }: ClusterOptions): void {
  if (metricsRegistry != null) host.resources.metrics?.register(metricsRegistry);
  if (logger != null) host.resources.log.useLogger?.(logger, logLevel ?? undefined);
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

/** The message has no values, which may be passwords or keys. */
function createChangeError(names: readonly string[], dataDir: string): StartError {
  return invalidOption(
    `cannot reuse the cluster of ${dataDir}, which was started with another value of ${names.join(' and ')}; ` +
      'restart the process, or close() that cluster first',
  );
}

/** Calls `start` once no other thread or process holds the directory, or at the timeout. */
export async function startWhenFree(dataDir: string, start: Start): Promise<Cluster> {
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
  return new StartError(error.code, error.message, { cause: error.cause, remedy: clause });
}
