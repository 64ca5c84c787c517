/**
 * The entry shim of a member's thread, which runs the bundle next to it.
 *
 * The thread may be started before its environment data exists (host/member/worker.ts), so the host's first message
 * carries that data. Until then the thread has not loaded LMDB, and can be terminated at any point.
 */
import { parentPort, type Serializable, setEnvironmentData } from 'node:worker_threads';
import { enableCompileCache } from './compile-cache.js';

enableCompileCache();

parentPort?.once('message', (data: ReadonlyMap<string, Serializable>) => {
  for (const [key, value] of data) setEnvironmentData(key, value);
  require('./member.bundle.js');
});
