/**
 * Stands in the place of the members' entry, and runs the bundled file beside it.
 *
 * The thread may be older than the environment data that it needs (host/member/worker.ts), so the host's first message
 * brings them. Until then the thread has not loaded LMDB, and may be stopped anywhere.
 */
import { parentPort, type Serializable, setEnvironmentData } from 'node:worker_threads';
import { loadBundle } from './code-cache.js';

const run = loadBundle(__filename, module, require);

parentPort?.once('message', (data: ReadonlyMap<string, Serializable>) => {
  for (const [key, value] of data) setEnvironmentData(key, value);
  run();
});
