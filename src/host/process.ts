/**
 * The process lifecycle of clusters: their cleanup on exit.
 *
 * A cluster's threads, sockets and timers do not keep the process alive, so a test that fails without closing its
 * cluster still exits. A pending call, start or close does keep it alive (runtime/hold-process.ts).
 *
 * A process may exit while clusters are open: it has nothing left to do, calls process.exit, or has an uncaught error.
 * The clusters then stop as if killed; acknowledged writes are on disk. The process only waits until every member
 * is between two turns (transport/store-gate.ts), and removes the directories of ephemeral clusters.
 */
import { getEnvironmentData, isMainThread } from 'node:worker_threads';
import { StartError } from '../base/start-error.js';
import { describeAddonFailure } from '../loader/addon-failure.js';
import loadLmdbAddon, { LMDB_ADDON_KEY, resolveLmdbAddon } from '../loader/lmdb-addon.js';
import { platform } from '../runtime/platform.js';
import { STORE_GATE_KEY, StoreGate } from '../transport/store-gate.js';

/** Whether this thread may be terminated. It then loads no addon, and threads that open a store get a guard. */
export const NEEDS_GUARDS = !isMainThread && platform.exportsLibuv;

/** A member's turn takes milliseconds. One that takes this long is blocked by an unresponsive disk. */
const EXIT_TIMEOUT_MS = 10_000;
const CLEANUP_ATTEMPTS_MAX = 10;

interface OpenCluster {
  /** Runs if the process exits, when no member uses its store. Retried if it throws, as threads may still create files. */
  cleanUp(): void;
  /** Returns the ports that the members have bound at the start. */
  listPorts(): number[];
}

/** The gate that threads pass when they use a store. */
const stores = StoreGate.forThreads();
const openClusters = new Set<OpenCluster>();

/**
 * Publishes the store gate and the path of lmdb's addon to new threads. Call it before starting a thread that opens a
 * store. Returns the same environment data, for a thread that is already running.
 * Throws StartError if the addon cannot be loaded.
 *
 * The host never opens a store, but it keeps the addon loaded. Otherwise the addon would be unloaded with the last
 * thread that uses it, and late finalizers of a restarted member would jump into unmapped memory. Where there are
 * guards, they keep it loaded instead.
 */
export function prepareStoreThreads(): ReadonlyMap<string, unknown> {
  try {
    if (NEEDS_GUARDS) resolveLmdbAddon();
    else loadLmdbAddon();
  } catch (cause) {
    throw createAddonError(cause);
  }
  return new Map([STORE_GATE_KEY, LMDB_ADDON_KEY].map(key => [key, getEnvironmentData(key)]));
}

/** Returns a StartError if a thread has failed because it cannot load lmdb's addon, and otherwise `error` itself. */
export function explainThreadError(error: NodeJS.ErrnoException): Error {
  return error.code === 'ERR_DLOPEN_FAILED' ? createAddonError(error) : error;
}

function createAddonError(cause: unknown): StartError {
  const [problem, remedy] = describeAddonFailure(cause);
  return new StartError('KVORUM_UNSUPPORTED_ENVIRONMENT', `cannot load lmdb: ${problem}`, { cause, remedy });
}

/** Registers an open cluster until the returned function is called. */
export function clusterOpened(cluster: OpenCluster): () => void {
  if (openClusters.size === 0) process.on('exit', stopClustersOnExit);
  openClusters.add(cluster);
  return () => {
    openClusters.delete(cluster);
    if (openClusters.size === 0) process.off('exit', stopClustersOnExit);
  };
}

/** Whether an open cluster of this thread has bound `port` at its start. */
export function hasMemberOnPort(port: number): boolean {
  return [...openClusters].some(({ listPorts }) => listPorts().includes(port));
}

function stopClustersOnExit(): void {
  stores.shut(EXIT_TIMEOUT_MS);
  for (const { cleanUp } of openClusters) {
    for (let attempt = 0; attempt < CLEANUP_ATTEMPTS_MAX; attempt += 1) {
      try {
        cleanUp();
        break;
      } catch {
        // The next process that starts an ephemeral cluster removes any leftovers.
      }
    }
  }
}
