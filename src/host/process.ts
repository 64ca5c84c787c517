/**
 * What clusters do to their process: what keeps it alive, and what is done when it ends.
 *
 * A cluster's threads, sockets and timers do not keep the process alive, so a test that fails without closing its
 * cluster still ends. A pending call, start or close does keep it alive. Node has no handle for a pending promise, so
 * one timer stands for all of them and is ref'd while there are any.
 *
 * A process may end while clusters are open: it has nothing left to do, calls process.exit, or has an uncaught error.
 * The clusters then end as by kill -9, and what was acknowledged is on disk. The process only waits until every member
 * is between two turns (transport/store-gate.ts), and removes the directories of ephemeral clusters.
 */
import { getEnvironmentData } from 'node:worker_threads';
import loadLmdbAddon, { LMDB_ADDON_KEY } from '../loader/lmdb-addon.js';
import { TIMER_MS_MAX, type Timer } from '../runtime/clock.js';
import { keepNodeTicksRunning } from '../runtime/next-tick.js';
import { realClock } from '../runtime/real-clock.js';
import { STORE_GATE_KEY, StoreGate } from '../transport/store-gate.js';
import { StartError } from './start-error.js';

/** A member's turn takes milliseconds. One that takes this long waits for a disk that does not answer. */
const patienceMs = 10_000;
const cleanUpsMax = 10;

let waiting = 0;
let handle: Timer | undefined;

/** Keeps the process alive until `releaseProcess` was called as often. */
export function holdProcess(): void {
  keepNodeTicksRunning();
  waiting += 1;
  if (waiting > 1) return;
  handle ??= realClock.setInterval(() => {}, TIMER_MS_MAX);
  handle.ref();
}

export function releaseProcess(): void {
  waiting -= 1;
  if (waiting === 0) handle?.unref();
}

/** Returns `work`, and keeps the process alive until it settles. */
export async function awaited<Value>(work: Promise<Value>): Promise<Value> {
  holdProcess();
  try {
    return await work;
  } finally {
    releaseProcess();
  }
}

/** The gate that threads pass when they use a store. */
const stores = StoreGate.forThreads();
const cleanUps = new Set<() => void>();

/**
 * To be called before a thread starts that will open a store: it then knows the gate, and where lmdb's addon is. Returns
 * these environment data, for a thread that has started already. Throws StartError if the addon cannot be loaded.
 *
 * The host never opens a store, but it holds the addon. Otherwise that would be unloaded when the last thread that uses it
 * ends, and late finalizers of a restarted member would jump into unmapped memory.
 */
export function prepareStoreThreads(): ReadonlyMap<string, unknown> {
  try {
    loadLmdbAddon();
  } catch (cause) {
    throw new StartError(
      'KVORUM_UNSUPPORTED_ENVIRONMENT',
      `cannot load lmdb: ${(cause as Error).message.split('\n')[0]}`,
      { cause },
    );
  }
  return new Map([STORE_GATE_KEY, LMDB_ADDON_KEY].map(key => [key, getEnvironmentData(key)]));
}

/**
 * Registers an open cluster until the returned function is called. If the process ends before that, `cleanUp` runs once
 * no member uses its store. If it throws it is tried again, because threads may still create files.
 */
export function clusterOpened(cleanUp: () => void): () => void {
  if (cleanUps.size === 0) process.on('exit', endClusters);
  cleanUps.add(cleanUp);
  return () => {
    cleanUps.delete(cleanUp);
    if (cleanUps.size === 0) process.off('exit', endClusters);
  };
}

function endClusters(): void {
  stores.shut(patienceMs);
  for (const cleanUp of cleanUps) {
    for (let attempt = 0; attempt < cleanUpsMax; attempt += 1) {
      try {
        cleanUp();
        break;
      } catch {
        // What is left is removed by the next process that starts an ephemeral cluster.
      }
    }
  }
}
