/** kvorum-etcd as a server: readiness, bind errors and shutdown. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, readSync } from 'node:fs';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { connect as connectTls } from 'node:tls';
import { connect } from 'kvorum';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { certificates } from '../../support/certificates.js';
import { type CommandOptions, KVORUM, KVORUM_ETCD, type RunningCommand, runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsLinux, needsPosix } from '../../support/platform.js';
import { READY_MESSAGE, startServer } from '../../support/server.js';
import { NO_ELECTIONS, NO_ELECTIONS_FLAGS } from '../../support/timeouts.js';

const LOOPBACK_FLAGS = ['--listen-client-urls=http://127.0.0.1:0', '--advertise-client-urls=http://127.0.0.1:0'];

const start = (t: TestContext | undefined, args: readonly string[], options: CommandOptions) =>
  startServer(t, process.execPath, [KVORUM_ETCD, ...args], READY_MESSAGE, options);
const run = (args: readonly string[], cwd: string) => runCommand(process.execPath, [KVORUM_ETCD, ...args], { cwd });

test(
  'kvorum-etcd logs readiness as JSON, exits by SIGTERM and keeps its data across a restart',
  needsPosix('sends signals'),
  async t => {
    const path = temporaryDirectory(t);
    const [port] = await freePorts(1);
    const url = `http://localhost:${port}`;
    const flags = ['--listen-client-urls', url, '--advertise-client-urls', url];
    const first = await start(t, ['--name', 'n1', ...flags], { cwd: path });
    await first.waitForLine('serving client traffic insecurely');
    {
      await using client = connect({ endpoints: [url] });
      await client.put('greeting', 'hello');
      const [member] = await client.memberList();
      assert.deepEqual([member?.name, member?.clientUrls], ['n1', [url]]);
    }
    assert.equal((await first.stop('SIGTERM')).signal, 'SIGTERM');
    for (const line of first.stderr.trimEnd().split('\n')) assert.doesNotThrow(() => JSON.parse(line), line);
    // The bootstrap flags are ignored from now on: token, peer URLs, other members.
    const initial = ['--initial-cluster-token', 'other', '--initial-cluster', 'x=http://h:1,y=http://h:2'];
    await start(t, ['--data-dir', 'n1.etcd', ...initial, ...flags], { cwd: path });
    await using client = connect({ endpoints: [url] });
    assert.equal((await client.get('greeting'))?.value, 'hello');
    assert.equal((await client.memberList())[0]?.name, 'default');
  },
);

test('a member that runs its added members takes a new --name, and keeps its folder', async t => {
  const cwd = temporaryDirectory(t);
  for (const name of ['host-a', 'host-b']) {
    const server = await start(t, ['--name', name, '--data-dir=d', '--start-added-members', ...LOOPBACK_FLAGS], {
      cwd,
    });
    const [endpoint = ''] = /http:[^"]+/.exec(await server.waitForLine('listening for client requests')) ?? [];
    await using client = connect({ endpoints: [endpoint] });
    assert.equal((await client.memberList())[0]?.name, name);
    assert.equal(JSON.parse(await server.waitForLine('started an etcd server')).name, name);
    assert.equal((await client.put('key', name)).revision, name === 'host-a' ? 2 : 3);
    await server.stop();
  }
});

test("kvorum-etcd does not create a cluster over etcd's data", async t => {
  const path = temporaryDirectory(t);
  await mkdir(join(path, 'default.etcd', 'member', 'snap'), { recursive: true });
  await writeFile(join(path, 'default.etcd', 'member', 'snap', 'db'), '');
  const { code, stderr } = await run(LOOPBACK_FLAGS, path);
  assert.equal(code, 1);
  assert.match(stderr, /default.etcd belongs to an etcd; to import its data: kvorum snapshot restore .* --members 1/);
});

test(
  'kvorum-etcd runs through a link named etcd, with a configuration file',
  needsPosix('creates a symbolic link'),
  async t => {
    const path = temporaryDirectory(t);
    await symlink(KVORUM, join(path, 'etcd'));
    const version = await runCommand(process.execPath, [join(path, 'etcd'), '--version']);
    assert.match(version.stdout, /^etcd Version: /);
    await writeFile(
      join(path, 'etcd.yaml'),
      'name: "by-file"\nlisten-client-urls: http://127.0.0.1:0\nlisten-peer-url: x\n',
    );
    const server = await start(t, ['--name', 'ignored'], { cwd: path, env: { ETCD_CONFIG_FILE: 'etcd.yaml' } });
    const started = JSON.parse(await server.waitForLine('started an etcd server')) as {
      name: string;
      'data-dir': string;
    };
    assert.deepEqual([started.name, started['data-dir']], ['by-file', 'by-file.etcd']);
    assert.match(await server.waitForLine('unknown key'), /etcd.yaml:3: unknown key .*did you mean listen-peer-urls/);
  },
);

describe('a running kvorum-etcd', () => {
  const cwd = temporaryDirectory();
  const socketName = `kvorum-test-${randomUUID()}`;
  let socket: number | undefined;
  let urls: string[];
  let server: RunningCommand;
  const clientFlags = () => [`--listen-client-urls=${urls[0]}`, `--advertise-client-urls=${urls[0]}`];

  before(async () => {
    urls = (await freePorts(3)).map(port => `http://127.0.0.1:${port}`);
    if (process.platform === 'linux') socket = bindDatagramSocket(socketName);
    const flags = [
      ...clientFlags(),
      `--listen-metrics-urls=${urls[1]},${urls[2]}`,
      '--listen-peer-urls=http://127.0.0.1:0',
      ...NO_ELECTIONS_FLAGS,
    ];
    const env = {
      NOTIFY_SOCKET: socket === undefined ? undefined : `@${socketName}`,
    };
    server = await start(undefined, flags, { cwd, env });
  });

  after(async () => {
    await server?.stop();
    if (socket !== undefined) closeSync(socket);
  });

  test("makes a second one report the port in use in one line, with etcd's text", async () => {
    const second = await run(['--name', 'other', ...clientFlags(), '--log-level', 'warn'], cwd);
    assert.equal(second.code, 1);
    const { msg, error } = JSON.parse(second.stderr) as { msg: string; error: string };
    assert.equal(msg, 'failed to start etcd');
    assert.equal(error, `listen tcp ${new URL(urls[0] as string).host}: bind: address already in use`);
  });

  test('rejects the requests of a web page, and serves other clients', async () => {
    const put = (headers = {}) => fetch(`${urls[0]}/v3/kv/put`, { method: 'POST', body: '{"key":"YQ=="}', headers });
    assert.equal((await put({ origin: 'https://example.com' })).status, 403);
    assert.equal((await put()).status, 200);
  });

  test('serves metrics on several addresses and has set its process name', async () => {
    for (const url of urls) assert.equal((await fetch(`${url}/metrics`)).status, 200);
    if (process.platform === 'linux') assert.equal(await readFile(`/proc/${server.pid}/comm`, 'utf8'), 'kvorum-etcd\n');
  });

  test('sends READY=1 to the socket of systemd', needsLinux('systemd'), async () => {
    await server.waitForLine('notified init daemon');
    const datagram = Buffer.alloc(64);
    assert.equal(datagram.toString('utf8', 0, readSync(socket as number, datagram)), 'READY=1');
  });

  test('has become leader of its new cluster before its first election timeout', async () => {
    const loggedMs = async (words: string) => Date.parse(JSON.parse(await server.waitForLine(words)).ts);
    const waitedMs = (await loggedMs('became leader')) - (await loggedMs('listening for peers'));
    assert.ok(waitedMs < NO_ELECTIONS.electionTimeoutMs);
  });
});

/** Returns the descriptor of a socket with an abstract name. Node.js has no unix datagram sockets. */
function bindDatagramSocket(name: string): number {
  const libc = (createRequire(import.meta.url)('koffi') as typeof import('koffi')).load(null);
  const socket = libc.func('int socket(int, int, int)')(1, 2, 0);
  const address = Buffer.concat([new Uint8Array(Uint16Array.of(1).buffer), Buffer.from(`\0${name}`)]);
  assert.equal(libc.func('int bind(int, void *, uint32_t)')(socket, address, address.length), 0);
  return socket;
}

test('kvorum-etcd warns about expired certificates and serves them', async t => {
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.expiredServer;
  const [port = 0] = await freePorts(1);
  const urls = [`--listen-client-urls=https://127.0.0.1:${port}`, '--listen-peer-urls=https://127.0.0.1:0'];
  const files = ['--', '--peer-'].flatMap(prefix => [`${prefix}cert-file=${certFile}`, `${prefix}key-file=${keyFile}`]);
  const { stderr } = await start(t, [...LOOPBACK_FLAGS, ...urls, ...files], { cwd: temporaryDirectory(t) });
  assert.match(stderr, /"warn".*--cert-file: .* expired/);
  assert.match(stderr, /"warn".*--peer-cert-file: .* expired/);
  await assert.rejects(once(connectTls({ host: '127.0.0.1', port, ca: ca.cert }), 'secureConnect'), {
    code: 'CERT_HAS_EXPIRED',
  });
});

test('kvorum-etcd fails and names a variable that it cannot follow, instead of starting empty', async t => {
  const env = { ...process.env, ETCD_FROM: 'neither a file nor a server' };
  const options = { cwd: temporaryDirectory(t), env };
  const { code, stderr } = await runCommand(process.execPath, [KVORUM_ETCD, ...LOOPBACK_FLAGS], options);
  assert.equal(code, 1);
  assert.match(stderr, /"fatal".*ETCD_FROM/);
});

test('kvorum-etcd does not start with --client-cert-auth and only http URLs', async t => {
  const { code, stderr } = await run([...LOOPBACK_FLAGS, '--client-cert-auth'], temporaryDirectory(t));
  assert.equal(code, 1);
  assert.match(stderr, /"fatal".*--client-cert-auth cannot be enforced/);
});
