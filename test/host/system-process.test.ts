/** Programs that exit while their cluster is open exit promptly and leave no files behind. Threads inherit few options. */
import assert from 'node:assert/strict';
import { beforeEach, type TestContext, test } from 'node:test';
import { inheritedOptions } from '../../src/runtime/exec-argv.js';
import { type RunningCommand, startCommand } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { needsPosix, temporaryDirectoryVariables } from '../support/platform.js';

const library = new URL('../../lib/src/index.js', import.meta.url).href;
const lmdbDisk = new URL('../../src/member/store/lmdb-disk.js', import.meta.url).href;
const gate = new URL('../../src/transport/store-gate.js', import.meta.url).href;

let base = '';

beforeEach(t => {
  base = temporaryDirectory(t as TestContext);
});

function start(t: TestContext | undefined, source: string): RunningCommand {
  const options = { cwd: base, env: temporaryDirectoryVariables(base) };
  return startCommand(t, process.execPath, ['--input-type=module', '-e', source], options);
}

/** Runs a program until it exits, and returns its exit code and output. */
async function run(source: string): Promise<{ code: number | null; text: string }> {
  const { code, stdout, stderr } = await start(undefined, source).waitForExit();
  return { code, text: stdout + stderr };
}

const withCluster = `
  import { startCluster } from ${JSON.stringify(library)};
  const cluster = await startCluster({ logLevel: 'silent', members: 1 });
  const client = cluster.client();`;

test('an idle program exits although its cluster is open', async () => {
  const { code, text } = await run(`${withCluster}
    await client.put('k', 'v');
    const watch = client.watch('k');
    await watch.created;
    await client.lock('name');
    await client.lease({ ttlSeconds: 60 });
    await cluster.members[0].stop();
    await cluster.members[0].start();
    console.log('done');`);
  assert.equal(text, 'done\n');
  assert.equal(code, 0);
  assert.deepEqual(listTemporaryFiles(base), [], 'its temporary directory is gone');
});

test('a test run exits after a failed test that never closed its cluster', async () => {
  const { code, text } = await run(`${withCluster}
    import { test } from 'node:test';
    test('fails before the close', async () => {
      await client.put('k', 'v');
      throw new Error('this is wrong');
      await cluster.close();
    });`);
  assert.match(text, /this is wrong/);
  assert.equal(code, 1);
});

test('a pending call keeps the process alive', async () => {
  const { code, text } = await run(`${withCluster}
    const other = cluster.client();
    const lock = await client.lock('name', { ttlSeconds: 2 });
    setTimeout(() => client.put('k', 'v'), 100).unref();
    for await (const { kv } of client.watch('k')) {
      console.log(kv.value);
      break;
    }
    const waiting = other.lock('name');
    setTimeout(() => lock.release(), 100).unref();
    await waiting;
    await cluster.close();
    console.log('closed');`);
  assert.equal(text, 'v\nclosed\n');
  assert.equal(code, 0);
});

test('keepProcessAlive keeps an idle process running', needsPosix('sends signals'), async t => {
  const child = start(
    t,
    `
    import { startCluster } from ${JSON.stringify(library)};
    const cluster = await startCluster({ logLevel: 'silent', members: 1, keepProcessAlive: true });
    console.log(cluster.endpoints[0]);
    process.once('SIGTERM', () => cluster.close());`,
  );
  const endpoint = await child.waitForLine('http', 'stdout');
  // Once the program has nothing left to do, a connection alone would not keep it alive.
  for (let round = 0; round < 5; round += 1) {
    const health = await fetch(`${endpoint}/health`, { headers: { connection: 'close' } });
    assert.equal(health.status, 200);
    await health.text();
    await new Promise(resolve => setTimeout(resolve, 20));
  }
  assert.equal(child.isRunning, true);
  assert.equal((await child.stop('SIGTERM')).code, 0);
});

test('a process exits promptly while its cluster is writing', async () => {
  const { code, text } = await run(`${withCluster}
    const value = 'x'.repeat(10_000);
    for (let writer = 0; writer < 50; writer += 1) {
      void (async () => {
        for (;;) await client.put('k' + writer, value);
      })();
    }
    for (let count = 0; count < 20; count += 1) await client.put('k', value);
    process.exit(7);`);
  assert.equal(text, '');
  assert.equal(code, 7);
});

test('an exiting process waits for a commit in progress', async () => {
  const { code, text } = await run(`
    import { mkdirSync } from 'node:fs';
    import { Worker } from 'node:worker_threads';
    import { StoreGate } from ${JSON.stringify(gate)};
    const stores = StoreGate.forThreads();
    process.on('exit', () => stores.shut(60_000));
    mkdirSync('store');
    const worker = new Worker(\`
      const { parentPort } = require('node:worker_threads');
      Promise.all([import(${JSON.stringify(lmdbDisk)}), import(${JSON.stringify(gate)})]).then(imported => {
        const [{ lmdbDiskUnsynced }, { StoreGate }] = imported;
        const stores = StoreGate.ofThisThread();
        const store = lmdbDiskUnsynced.open({ what: 'log', directory: 'store', mapSizeBytes: 2 ** 30 });
        for (;;) {
          stores.enter();
          store.commit(0, writer => {
            parentPort.postMessage('in the middle');
            for (const untilMs = performance.now() + 100; performance.now() < untilMs; );
            writer.put(new Uint8Array([1]), new Uint8Array([2]));
          });
          stores.leave();
        }
      });\`, { eval: true, execArgv: [] });
    worker.once('message', text => {
      console.log(text);
      process.exit(7);
    });`);
  assert.equal(text, 'in the middle\n');
  assert.equal(code, 7);
});

test('threads inherit only the options for module resolution and profiling', () => {
  const { execArgv, env } = inheritedOptions(
    ['--import', 'tsx', '--expose-gc', '--max-old-space-size=100', '-C', 'development', '--cpu-prof', '--inspect=0'],
    {
      HOME: '/home/ann',
      NODE_OPTIONS:
        '--preserve-symlinks -r "/a \\"b\\"/.pnp.cjs" --require ./etcd.cjs --experimental-loader=/a/.pnp.loader.mjs',
    },
  );
  const ofTheCoverage = '--enable-source-maps';
  assert.deepEqual(
    execArgv.filter(word => word !== ofTheCoverage),
    [
      '--preserve-symlinks',
      '--require=/a "b"/.pnp.cjs',
      '--experimental-loader=/a/.pnp.loader.mjs',
      '--conditions=development',
      '--cpu-prof',
    ],
  );
  assert.deepEqual(env, { HOME: '/home/ann' });
});
