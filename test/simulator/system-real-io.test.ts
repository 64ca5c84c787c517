/** Real I/O inside a simulation fails the run, with the name of the operation and the stack of the call. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { Console } from 'node:console';
import { createHash, pbkdf2, pbkdf2Sync, webcrypto } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { readFileSync, stat } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { Writable } from 'node:stream';
import { after, before, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { MessageChannel, Worker } from 'node:worker_threads';
import { gunzipSync, gzip, gzipSync } from 'node:zlib';
import { type Cluster, startCluster } from '../../src/index.js';
import { simulate } from '../../src/simulator/index.js';

const CALM = { seed: 1, faults: false, members: 1 };
const FILE = fileURLToPath(import.meta.url);
const noop = (): void => {};

let cluster: Cluster;
let port: number;
let socket: Socket;

before(async () => {
  cluster = await startCluster({ members: 1, logLevel: 'silent' });
  port = Number(cluster.endpoints[0]!.split(':').at(-1));
  socket = connect(port, '127.0.0.1');
  await once(socket, 'connect');
});

after(async () => {
  socket.destroy();
  await cluster.close();
});

const OPERATIONS: readonly [title: string, name: RegExp, start: () => unknown][] = [
  ['fs.stat', /file system/, () => stat(FILE, noop)],
  ['fs/promises', /file system/, () => readFile(FILE)],
  ['net.connect', /socket/, () => connect(port, '127.0.0.1').on('error', noop).unref()],
  ['a write to an open socket', /socket/, () => socket.write('G')],
  ['dns.lookup', /DNS/, () => lookup('localhost')],
  ['execFile', /child process/, () => execFile(process.execPath, ['--version'])],
  ['a worker', /worker/, () => new Worker('', { eval: true })],
  ['postMessage', /port/, () => new MessageChannel().port1.postMessage(1)],
  ['pbkdf2', /crypto/, () => pbkdf2('a', 'b', 1, 8, 'sha256', noop)],
  ['subtle.digest', /crypto/, () => webcrypto.subtle.digest('SHA-256', new Uint8Array(1))],
  ['gzip', /zlib/, () => gzip('a', noop)],
  ['startCluster', /real cluster/, () => startCluster({ members: 1 }).then(each => each.close())],
  ['the client of a real cluster', /real cluster/, () => cluster.client().get('k')],
];

for (const [title, name, start] of OPERATIONS) {
  test(`${title} is reported, even if the scenario does not wait for it`, async () => {
    const run = simulate(CALM, async () => void start());
    await assert.rejects(run, { code: 'KVORUM_SIMULATION_REAL_IO', seed: 1, message: name, stack: /real-io\.test/ });
  });
}

test('fetch is reported, and real code works afterwards', async () => {
  const url = `http://127.0.0.1:${port}/version`;
  await assert.rejects(
    simulate(CALM, () => fetch(url)),
    { code: 'KVORUM_SIMULATION_REAL_IO' },
  );
  assert.equal((await fetch(url)).status, 200);
  await cluster.client().put('k', 'v');
});

test("a test runner's console may do real I/O for the output of a scenario", async t => {
  const write = t.mock.fn((_chunk: unknown, _encoding: unknown, done: () => void) => stat(FILE, done));
  const original = console;
  globalThis.console = new Console(new Writable({ write }), new Writable({ write }));
  t.after(() => Object.assign(globalThis, { console: original }));
  await simulate(CALM, async () => {
    console.log('out');
    console.error('error');
  });
  assert.equal(write.mock.callCount(), 2);
});

test('synchronous functions, output and I/O in the trace callback are allowed', async () => {
  const reads: Promise<unknown>[] = [];
  await simulate({ ...CALM, trace: () => reads.push(readFile(FILE)) }, async world => {
    createHash('sha256').update(readFileSync(FILE)).digest();
    pbkdf2Sync('a', 'b', 1, 8, 'sha256');
    gunzipSync(gzipSync('a'));
    structuredClone({ a: 1 });
    process.on('SIGTERM', noop).off('SIGTERM', noop);
    console.log('');
    process.stderr.write('');
    await world.sleep(100);
  });
  assert.notEqual((await Promise.all(reads)).length, 0);
});
