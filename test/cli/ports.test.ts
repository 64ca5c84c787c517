/**
 * Port selection: default ports fall back to the next free ones, and explicit ports never do.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { startCluster } from 'kvorum';
import { clusterOptions, readFlags } from '../../src/cli/flags.js';
import { temporaryDirectory } from '../support/directory.js';

/** Returns a port that is in use until the test ends. */
async function takenPort(t: TestContext): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.after(() => server.close());
  return (server.address() as { port: number }).port;
}

const quiet = ['--ephemeral', '--log-level=error'];
const portOf = (url: string): number => Number(new URL(url).port);

test('default ports that are in use fall back to the next free ones, with one log line', async t => {
  const path = temporaryDirectory(t);
  const log = join(path, 'log');
  const [taken, other] = [await takenPort(t), await takenPort(t)];
  const values = readFlags(['--ephemeral', '--members=2', `--log-outputs=${log}`], {});
  await using cluster = await startCluster(clusterOptions(values, [taken, other]));
  const ports = cluster.endpoints.map(portOf);
  assert.ok((ports[0] as number) > taken && (ports[1] as number) > other, String(ports));
  const logged = readFileSync(log, 'utf8').match(/"msg":"port[^"]*in use[^"]*"/g);
  assert.deepEqual(logged, [`"msg":"ports ${taken}, ${other} in use; took ${ports.join(', ')}"`]);
  // A member keeps its port: if another process has taken it, the restart fails.
  const [first] = cluster.members;
  await first?.kill();
  const blocker = createServer().listen(ports[0], '127.0.0.1');
  await once(blocker, 'listening');
  await assert.rejects(first?.start() as Promise<void>, { message: /is in use/ });
  blocker.close();
});

test('the start fails if an explicit port is in use', async t => {
  const taken = await takenPort(t);
  const start = (...args: string[]) => startCluster(clusterOptions(readFlags([...quiet, ...args], {}), []));
  const inUse = { message: new RegExp(`^127\\.0\\.0\\.1:${taken} is in use; stop what listens there or choose`) };
  await assert.rejects(start('--members=1', `--port=${taken}`), inUse);
  await assert.rejects(start(`--listen-client-urls=http://127.0.0.1:${taken}`), inUse);
  assert.throws(() => start('--port=0', '--listen-client-urls=http://127.0.0.1:0'), /mutually exclusive/);
});

test('port 0 applies to all members', async () => {
  const read = (...args: string[]) => clusterOptions(readFlags([...quiet, ...args], {}), [1, 2, 3]);
  assert.deepEqual(read('--port', '0').ports, [0, 0, 0]);
  assert.deepEqual(read('--port', '4000', '--members', '2').ports, [4000, 4001]);
  await using cluster = await startCluster(read('--listen-client-urls=http://127.0.0.1:0'));
  assert.equal(new Set(cluster.endpoints.map(portOf)).size, 3);
});

test('ETCD_PORT from a container service named etcd is ignored', () => {
  const values = readFlags([], { ETCD_PORT: 'tcp://10.0.0.1:2379' });
  assert.deepEqual(clusterOptions(values, [1, 2, 3]).ports, [1, 2, 3]);
});

test('the number of members defaults to that of the data directory', async t => {
  const path = temporaryDirectory(t);
  const dataDir = join(path, 'data');
  await (await startCluster({ members: 1, dataDir })).close();
  const options = clusterOptions(readFlags([`--data-dir=${dataDir}`, '--port=0'], {}), []);
  assert.deepEqual([options.members, options.ports], [1, [0]]);
});
