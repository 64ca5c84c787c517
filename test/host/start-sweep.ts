/**
 * Starts clusters below `FAULTY_ROOT`, with the preload of failing-files.ts. Each start has one failing call, a later
 * one each time. Prints the errors as JSON.
 *
 *     node start-sweep.js new|restart|restore STEP
 */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { setEnvironmentData } from 'node:worker_threads';
import { type ClusterOptions, StartError, startCluster } from 'kvorum';

const [scenario, step] = process.argv.slice(2);
const root = process.env.FAULTY_ROOT as string;
const countdown = new Int32Array(new SharedArrayBuffer(4));
setEnvironmentData('countdown', countdown);

const start = (options: ClusterOptions) => startCluster({ members: 1, threads: 'one', logLevel: 'silent', ...options });
const original = await start({ dataDir: join(root, 'original') });
const snapshot = join(root, 'snapshot.db');
await original.snapshot(snapshot);
await original.close();

const errors: { code: unknown; message: string }[] = [];
for (let call = 1, isReached = true; isReached; call += Number(step)) {
  const dataDir = join(root, String(call));
  if (scenario === 'restart') cpSync(original.dataDir, dataDir, { recursive: true });
  const options = scenario === 'restore' ? { fromSnapshot: snapshot, initialKeys: { a: '1' } } : {};
  Atomics.store(countdown, 0, call);
  const cluster = await start({ dataDir, ...options }).catch(error => {
    errors.push({ code: error instanceof StartError ? error.code : null, message: error.message });
  });
  isReached = Atomics.exchange(countdown, 0, 0) <= 0;
  await cluster?.close();
}
console.log(JSON.stringify(errors));
