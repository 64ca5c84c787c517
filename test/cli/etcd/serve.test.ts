/** kvorum-etcd as a server: readiness, bind errors and shutdown. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { closeSync, readSync } from 'node:fs';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { temporaryDirectory } from '../../support/directory.js';
import { kvorumEtcd, runToEnd, startEtcdCommand } from '../../support/kvorum-etcd.js';
import { needsLinux, needsPosix } from '../../support/platform.js';
import { createTempDirectory } from '../../support/server-process.js';

const ready = 'ready to serve client requests';

test(
  'kvorum-etcd logs readiness as JSON, exits by SIGTERM and keeps its data across a restart',
  needsPosix('sends signals'),
  async t => {
    const path = temporaryDirectory(t);
    const [port] = await freePorts(1);
    const url = `http://localhost:${port}`;
    const flags = ['--listen-client-urls', url, '--advertise-client-urls', url];
    const first = startEtcdCommand(t, ['--name', 'n1', ...flags], path);
    await first.line(ready);
    await first.line('serving client traffic insecurely');
    {
      await using client = connect({ endpoints: [url] });
      await client.put('greeting', 'hello');
      const [member] = await client.memberList();
      assert.deepEqual([member?.name, member?.clientUrls], ['n1', [url]]);
    }
    assert.equal(await first.end('SIGTERM'), 'SIGTERM');
    for (const line of first.text().trimEnd().split('\n')) assert.doesNotThrow(() => JSON.parse(line), line);
    // The bootstrap flags are ignored from now on: token, peer URLs, other members.
    const initial = ['--initial-cluster-token', 'other', '--initial-cluster', 'x=http://h:1,y=http://h:2'];
    const again = startEtcdCommand(t, ['--data-dir', 'n1.etcd', ...initial, ...flags], path);
    await again.line(ready);
    await using client = connect({ endpoints: [url] });
    assert.equal((await client.get('greeting'))?.value, 'hello');
  },
);

test("kvorum-etcd reports a port in use in one line, with etcd's text", async t => {
  const path = temporaryDirectory(t);
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const flags = ['--listen-client-urls', url, '--advertise-client-urls', url, '--log-level', 'warn'];
  const first = startEtcdCommand(t, [...flags, '--log-level=info'], path);
  await first.line(ready);
  const second = runToEnd(process.execPath, [kvorumEtcd, '--name', 'other', ...flags], path);
  assert.equal(second.status, 1);
  const { msg, error } = JSON.parse(second.stderr) as { msg: string; error: string };
  assert.equal(msg, 'failed to start etcd');
  assert.equal(error, `listen tcp 127.0.0.1:${port}: bind: address already in use`);
});

test('kvorum-etcd serves metrics on several addresses and sets its process name', async t => {
  const path = temporaryDirectory(t);
  const urls = (await freePorts(3)).map(port => `http://127.0.0.1:${port}`);
  const [client] = urls;
  const flags = [`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`];
  const server = startEtcdCommand(t, [...flags, `--listen-metrics-urls=${urls[1]},${urls[2]}`], path);
  await server.line(ready);
  for (const url of urls) assert.equal((await fetch(`${url}/metrics`)).status, 200);
  if (process.platform === 'linux') {
    assert.equal(await readFile(`/proc/${server.child.pid}/comm`, 'utf8'), 'kvorum-etcd\n');
  }
});

test("kvorum-etcd does not create a cluster over etcd's data", async t => {
  const path = temporaryDirectory(t);
  await mkdir(join(path, 'default.etcd', 'member', 'snap'), { recursive: true });
  await writeFile(join(path, 'default.etcd', 'member', 'snap', 'db'), '');
  const { status, stderr } = runToEnd(process.execPath, [kvorumEtcd], path);
  assert.equal(status, 1);
  assert.match(stderr, /default.etcd belongs to an etcd; to import its data: kvorum snapshot restore .* --members 1/);
});

test(
  'kvorum-etcd runs through a link named etcd, with a configuration file',
  needsPosix('creates a symbolic link'),
  async t => {
    const path = temporaryDirectory(t);
    await symlink(kvorumEtcd.replace('kvorum-etcd.js', 'main.js'), join(path, 'etcd'));
    const version = runToEnd(process.execPath, [join(path, 'etcd'), '--version'], path);
    assert.match(version.stdout, /^etcd Version: /);
    await writeFile(
      join(path, 'etcd.yaml'),
      'name: "by-file"\nlisten-client-urls: http://127.0.0.1:0\nlisten-peer-url: x\n',
    );
    const server = startEtcdCommand(t, ['--name', 'ignored'], path, { ETCD_CONFIG_FILE: 'etcd.yaml' });
    const started = JSON.parse(await server.line('started an etcd server')) as { name: string; 'data-dir': string };
    assert.deepEqual([started.name, started['data-dir']], ['by-file', 'by-file.etcd']);
    assert.match(await server.line('unknown key'), /etcd.yaml:3: unknown key .*did you mean listen-peer-urls/);
  },
);

const LOOPBACK_FLAGS = ['--listen-client-urls=http://127.0.0.1:0', '--advertise-client-urls=http://127.0.0.1:0'];

test('kvorum-etcd starts without a variable that etcd does not have, if the start fails with it', async t => {
  const { path } = await createTempDirectory('kvorum-test-');
  const server = startEtcdCommand(t, LOOPBACK_FLAGS, path, { ETCD_FROM: 'neither a file nor a server' });
  await server.line(ready);
  await server.line('ignoring ETCD_FROM');
});

test('kvorum-etcd sends READY=1 to the socket of systemd', needsLinux('systemd'), async t => {
  const { path } = await createTempDirectory('kvorum-test-');
  // Node has no unix datagram sockets.
  const libc = (createRequire(import.meta.url)('koffi') as typeof import('koffi')).load(null);
  const socket = libc.func('int socket(int, int, int)')(1, 2, 0);
  t.after(() => closeSync(socket));
  const name = `kvorum-test-${randomUUID()}`;
  const address = Buffer.concat([new Uint8Array(Uint16Array.of(1).buffer), Buffer.from(`\0${name}`)]);
  assert.equal(libc.func('int bind(int, void *, uint32_t)')(socket, address, address.length), 0);
  await startEtcdCommand(t, LOOPBACK_FLAGS, path, { NOTIFY_SOCKET: `@${name}` }).line('notified init daemon');
  const datagram = Buffer.alloc(64);
  assert.equal(datagram.toString('utf8', 0, readSync(socket, datagram)), 'READY=1');
});

test('the only member of a new cluster becomes leader before its first election timeout', async t => {
  const { path } = await createTempDirectory('kvorum-test-');
  const flags = [...LOOPBACK_FLAGS, '--listen-peer-urls=http://127.0.0.1:0', '--election-timeout=50000'];
  const server = startEtcdCommand(t, flags, path);
  const loggedMs = async (words: string) => Date.parse(JSON.parse(await server.line(words)).ts);
  assert.ok((await loggedMs('became leader')) - (await loggedMs('listening for peers')) < 50_000);
});
