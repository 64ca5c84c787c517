/**
 * The entry shim of a member's thread, which runs the bundle next to it.
 *
 * The thread may be started before its environment data exists (host/member/worker.ts), so the host's first message
 * carries that data. Until then the thread has not loaded LMDB, and can be terminated at any point.
 */
import { parentPort, type Serializable, setEnvironmentData } from 'node:worker_threads';
import { enableCompileCache } from './compile-cache.js';

enableCompileCache();

function onMessage(message: { readonly kvorumEnvironment?: ReadonlyMap<string, Serializable> } | undefined): void {
  // Other code in the process can post to any worker.
  if (message?.kvorumEnvironment === undefined) return;
  parentPort?.off('message', onMessage);
  for (const [key, value] of message.kvorumEnvironment) setEnvironmentData(key, value);
  require('./member.bundle.js');
}

parentPort?.on('message', onMessage);
