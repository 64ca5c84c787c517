/** The option `reuse` while another thread or process has the directory. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, type TestContext, test } from 'node:test';
import { Worker } from 'node:worker_threads';
import { type ClusterOptions, startCluster } from 'kvorum';
import { startTestCluster } from '../support/cluster.js';
import { startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { OWN_RESERVATIONS, reservePortOf } from '../support/ports.js';
import { startKvorumServer } from '../support/server.js';
import { withDeadline } from '../support/wait.js';

const IMPORT = `const { startCluster } = await import(${JSON.stringify(import.meta.resolve('kvorum'))});`;

/** Posts `starting` after its first check of the lock, then its endpoints or error. A message closes its cluster. */
const THREAD = `
  const { parentPort, workerData } = await import('node:worker_threads');
  await import(${JSON.stringify(OWN_RESERVATIONS)});
  ${IMPORT}
  const starting = startCluster(workerData);
  parentPort.on('message', async () => (await starting).close());
  await new Promise(setImmediate);
  parentPort.postMessage('starting');
  parentPort.postMessage(await starting.then(({ endpoints }) => endpoints, error => error.message));`;

const PROCESS = `
  ${IMPORT}
  await startCluster({ ...JSON.parse(process.argv[1]), keepProcessAlive: true });
  console.log('started');`;

const createOptions = (t: TestContext) => ({ dataDir: temporaryDirectory(t), members: 1, reuse: true });

async function startThread(t: TestContext, workerData: ClusterOptions) {
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(THREAD)}`), { workerData });
  t.after(() => worker.terminate());
  const messages: unknown[] = [];
  worker.on('message', message => messages.push(message));
  const waitForMessage = async (position: number): Promise<unknown> => {
    while (messages.length <= position) await withDeadline(once(worker, 'message'), () => 'a message of the thread');
    return messages[position];
  };
  await waitForMessage(0);
  return { worker, waitForOutcome: () => waitForMessage(1) };
}

function startProcess(t: TestContext, options: ClusterOptions) {
  return startCommand(t, process.execPath, ['--input-type=module', '-e', PROCESS, JSON.stringify(options)]);
}

/** Asserts that a start fails with `message` at once without `reuse`, and with it after the wait. */
async function assertNamesHolder(options: ClusterOptions, message: RegExp): Promise<void> {
  const code = 'KVORUM_DATA_DIR_IN_USE';
  await assert.rejects(startCluster({ ...options, reuse: false }), { code, message });
  const beganMs = performance.now();
  await assert.rejects(startCluster(options), { code, message });
  assert.ok(performance.now() - beganMs >= 10_000);
}

describe('a start with reuse', { concurrency: true }, () => {
  for (const end of ['closes its cluster', 'is terminated']) {
    test(`waits until the previous thread ${end}, and gets its ports`, async t => {
      const options = createOptions(t);
      const previous = await startThread(t, options);
      const endpoints = await previous.waitForOutcome();
      assert.ok(Array.isArray(endpoints), String(endpoints));
      await reservePortOf(t, endpoints[0]);
      const next = await startThread(t, options);
      if (end === 'is terminated') await previous.worker.terminate();
      else previous.worker.postMessage('close');
      assert.deepEqual(await next.waitForOutcome(), endpoints);
    });
  }

  test('waits until the previous process is killed', async t => {
    const options = createOptions(t);
    const previous = startProcess(t, options);
    await previous.waitForLine('started', 'stdout');
    const starting = startTestCluster(t, options);
    await assert.rejects(startCluster({ ...options, reuse: false }), { code: 'KVORUM_DATA_DIR_IN_USE' });
    previous.kill('SIGKILL');
    await (await starting).client().put('key', 'value');
  });

  test('names a worker thread that keeps the directory', async t => {
    const options = createOptions(t);
    const { worker, waitForOutcome } = await startThread(t, options);
    await waitForOutcome();
    await assertNamesHolder(options, new RegExp(`worker thread ${worker.threadId} of this process`));
  });

  test('names the main thread to a worker', async t => {
    const options = createOptions(t);
    await startTestCluster(t, options);
    assert.match(String(await (await startThread(t, options)).waitForOutcome()), /the main thread of this process/);
  });

  test('names another application that keeps the directory', async t => {
    const options = createOptions(t);
    const other = startProcess(t, options);
    await other.waitForLine('started', 'stdout');
    await assertNamesHolder(options, new RegExp(`process ${other.pid}; that program has embedded the cluster`));
  });

  test('names kvorum start if that keeps the directory', async t => {
    const options = createOptions(t);
    const { command } = await startKvorumServer(t, [
      'start',
      '--members=1',
      '--port=0',
      `--data-dir=${options.dataDir}`,
    ]);
    await assertNamesHolder(options, new RegExp(`process ${command.pid}; that is kvorum start`));
  });
});
