/** Starts a cluster, and posts the addons that this thread has loaded. */
import assert from 'node:assert/strict';
import { mock } from 'node:test';
import { parentPort, workerData } from 'node:worker_threads';

const dlopen = mock.method(process, 'dlopen');
const { startCluster } = await import('kvorum');
const options = { members: 1, logLevel: 'silent', dataDir: workerData } as const;
parentPort?.postMessage('starting');
const cluster = await startCluster(options);
await assert.rejects(startCluster(options), { code: 'KVORUM_DATA_DIR_IN_USE' });
await cluster.close();
parentPort?.postMessage(dlopen.mock.calls.map(call => call.arguments[1]));
