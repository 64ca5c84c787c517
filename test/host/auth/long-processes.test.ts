/** Auth seen from other processes: etcdctl as a client, and the modules that a program loads. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startTestCluster } from '../../support/cluster.js';
import { readOutput, runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requirePeer } from '../../support/peers.js';
import { ETCDCTL_TIMEOUT_FLAGS } from '../../support/timeouts.js';
import { DENIED, NO_USER, prepare } from './users.js';

test('etcdctl authenticates and manages users', async t => {
  const program = requirePeer(t, 'etcdctl');
  if (program === undefined) return;
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  await prepare(cluster);
  const endpoints = cluster.endpoints.join(',');
  const run = async (...args: string[]): Promise<string> => {
    const flags = ['--endpoints', endpoints, ...ETCDCTL_TIMEOUT_FLAGS, ...args];
    const { code, stdout, stderr } = await runCommand(program, flags);
    return code === 0 ? stdout : (stderr.split('\n').findLast(line => line.startsWith('Error: ')) ?? stderr);
  };
  const root = ['--user', 'root:secret'];
  const ann = ['--user', 'ann', '--password', 'wonder'];
  assert.equal(await run(...root, 'put', 'b', '1'), 'OK\n');
  assert.equal(await run(...ann, 'put', 'a/b', '2'), 'OK\n');
  assert.equal(await run(...ann, 'get', 'a/', '--prefix', '--print-value-only'), '2\n');
  assert.equal(await run(...ann, 'get', 'b'), `Error: ${DENIED}`);
  assert.equal(await run('get', 'b'), `Error: ${NO_USER}`);
  const failed = 'Error: etcdserver: authentication failed, invalid user ID or password';
  assert.equal(await run('--user', 'ann:nothing', 'get', 'a/b'), failed);
  assert.equal(await run(...root, 'user', 'add', 'bo:pass'), 'User bo created\n');
  assert.equal(await run(...root, 'user', 'list'), 'ann\nbo\nroot\n');
  assert.equal(await run(...root, 'user', 'grant-role', 'bo', 'a'), 'Role a is granted to user bo\n');
  assert.equal(await run('--user', 'bo:pass', 'get', 'a/b', '--print-value-only'), '2\n');
  assert.equal(await run(...root, 'user', 'delete', 'bo'), 'User bo deleted\n');
  assert.equal(await run('--user', 'bo:pass', 'get', 'a/b'), failed);
  assert.equal(await run(...ann, 'role', 'list'), `Error: ${DENIED}`);
  assert.match(await run(...root, 'role', 'get', 'a'), /KV Read:\n\t\[a\/, a0\) \(prefix a\/\)/);
});

test('a default start loads no JWT or bcrypt modules', async t => {
  const directory = temporaryDirectory(t);
  const coverage = join(directory, 'coverage');
  const index = new URL('../../../src/index.js', import.meta.url).href;
  const script = join(directory, 'start.mjs');
  const text = `
    const { startCluster } = await import('${index}');
    const cluster = await startCluster({ members: 1, logLevel: 'silent' });
    await cluster.client().put('a', 'b');
    await cluster.close();`;
  writeFileSync(script, text);
  await readOutput(process.execPath, [script], { env: { NODE_V8_COVERAGE: coverage } });
  const loaded = readdirSync(coverage).flatMap(file => {
    const { result } = JSON.parse(readFileSync(join(coverage, file), 'utf8')) as { result: { url: string }[] };
    return result.map(({ url }) => url);
  });
  assert.ok(
    loaded.some(url => url.endsWith('/host/endpoint/router.js')),
    'coverage lists the loaded modules',
  );
  const heavy = /node_modules\/(jose|bcryptjs|piscina)\/|host\/auth\/jwt\.js|tasks\/passwords\.js/;
  assert.deepEqual(
    loaded.filter(url => heavy.test(url)),
    [],
  );
});
