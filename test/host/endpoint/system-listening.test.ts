/**
 * Listen addresses: names with several IP addresses, unix sockets, advertised URLs, TCP keepalive, and the reservation
 * of a stopped member's ports.
 */
import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import dns from 'node:dns';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { connect as connectTcp } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, startCluster } from 'kvorum';
import { reachableHost } from '../../../src/host/config/connection-limits.js';
import { parseClientUrl, urlOf } from '../../../src/host/config/listen-address.js';
import { listenAt } from '../../../src/host/endpoint/listening.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { isPortFree } from '../../../src/runtime/port-reservation.js';
import { certificates } from '../../support/certificates.js';
import { withTestDefaults } from '../../support/cluster.js';
import { startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsLinux, needsPosix } from '../../support/platform.js';
import { ONE_THREAD } from '../threads.js';
import { assertKeepAliveDelay } from './tcp-keep-alive.js';

test('localhost resolves to 127.0.0.1 when it is also ::1, as in Go', localhost);
test(
  'a stale unix socket is replaced, but a socket in use and other files are not',
  needsPosix('listens on unix sockets'),
  sockets,
);
test('a cluster serves on unix sockets, with and without TLS', needsPosix('listens on unix sockets'), onSockets);
test('parseClientUrl round-trips valid URLs and rejects invalid ones', urls);
test('a wildcard listener advertises an address of this machine', everyInterface);

async function localhost(t: TestContext): Promise<void> {
  const both = [
    { address: '::1', family: 6 },
    { address: '127.0.0.1', family: 4 },
  ];
  const lookup = (_host: string, _options: unknown, done: (error: null, addresses: typeof both) => void) =>
    done(null, both);
  t.mock.method(dns, 'lookup', lookup as never);
  const hosts: string[] = [];
  const listen = async (host: string): Promise<void> => void hosts.push(host);
  await listenAt({ host: 'localhost', port: 2379, secure: false }, 'listenClientUrls', listen);
  both.pop();
  await listenAt({ host: 'localhost', port: 2379, secure: false }, 'listenClientUrls', listen);
  assert.deepEqual(hosts, ['127.0.0.1', '::1']);
}

async function sockets(t: TestContext): Promise<void> {
  const directory = temporaryDirectory(t);
  const [left, file] = [join(directory, 'left'), join(directory, 'file')];
  const program = `require('node:net').createServer().listen(process.argv[1], () => console.log('listening'))`;
  const child = startCommand(t, process.execPath, ['-e', program, left]);
  await child.waitForLine('listening', 'stdout');
  const start = (path: string) =>
    startCluster({ members: 1, listenClientUrls: [`unix://${path}`], logLevel: 'silent' });
  await assert.rejects(start(left), { message: /left is in use; stop what listens there or .* listenClientUrls$/ });
  await child.stop();
  assert.ok(existsSync(left));
  await (await start(left)).close();
  assert.ok(!existsSync(left));
  writeFileSync(file, '');
  await assert.rejects(start(file), { message: /file exists and is not a socket/ });
  await assert.rejects(start(join(directory, 'no', 'socket')), { message: /there is no directory .*no; choose/ });
}

async function onSockets(t: TestContext): Promise<void> {
  const directory = temporaryDirectory(t);
  const { ca, of } = await certificates();
  const listenClientUrls = [`unix://${directory}/plain`, `unixs://${directory}/secure`];
  const listenMetricsUrls = [`unix://${directory}/metrics`, 'http://127.0.0.1:0'];
  const { certFile, keyFile } = of.server;
  const options = { listenClientUrls, listenMetricsUrls, tls: { certFile, keyFile }, logLevel: 'silent' } as const;
  await using cluster = await startCluster(withTestDefaults({ ...ONE_THREAD, ...options }));
  assert.deepEqual(cluster.endpoints, listenClientUrls);
  assert.equal(cluster.insecureListenerWarning, undefined);
  for (const endpoint of cluster.endpoints) {
    using client = connect({ endpoints: endpoint, tls: { ca: ca.cert } });
    await client.put('from', endpoint);
    assert.equal((await client.get('from'))?.value.toString(), endpoint);
    const members = await client.memberList();
    assert.deepEqual(members.flatMap(({ clientUrls }) => clientUrls).sort(), listenClientUrls);
  }
  const metrics = connectTcp(`${directory}/metrics`);
  metrics.write('GET /metrics HTTP/1.0\r\n\r\n');
  assert.match(String(await once(metrics, 'data')), /^HTTP\/1\.1 200 OK/);
  metrics.destroy();
  const [first] = cluster.members;
  await cluster.moveLeader('m2');
  await first?.kill();
  await first?.start();
  using again = connect({ endpoints: listenClientUrls[0] as string });
  assert.equal((await again.get('from'))?.value.toString(), listenClientUrls[1]);
}

function urls(): void {
  for (const url of ['http://127.0.0.1:2379', 'https://[::1]:0', 'unix:///run/etcd.sock', 'unixs://etcd.sock:1']) {
    assert.equal(urlOf(parseClientUrl(url)), url);
  }
  assert.equal(urlOf(parseClientUrl('unix:/run/a%20b')), 'unix:///run/a b');
  for (const none of ['unix:', 'unix://', 'unix:etcd.sock', 'unixx:///a', 'http:///run/a']) {
    assert.throws(() => parseClientUrl(none), { code: 'KVORUM_INVALID_OPTION' }, none);
  }
  assert.throws(() => parseClientUrl(`unix:///${'a'.repeat(200)}`), { code: 'KVORUM_INVALID_OPTION' });
}

async function everyInterface(): Promise<void> {
  const own = Object.values(networkInterfaces()).flatMap(addresses => addresses ?? []);
  const others = own.filter(({ family, internal }) => family === 'IPv4' && !internal).map(({ address }) => address);
  const reachable = others[0] ?? '127.0.0.1';
  assert.deepEqual(['0.0.0.0', '::', '127.0.0.2', 'a.example'].map(reachableHost), [
    reachable,
    reachable,
    '127.0.0.2',
    'a.example',
  ]);
  await using cluster = await startCluster({ listenClientUrls: ['http://0.0.0.0:0'], logLevel: 'silent' });
  const [member] = await cluster.client().memberList();
  const { port } = new URL(cluster.endpoints[0] as string);
  assert.deepEqual(member?.clientUrls, [`http://${reachable}:${port}`]);
  using client = connect({ endpoints: member?.clientUrls ?? [] });
  await client.put('a', 'b');
  if (own.some(({ address }) => address === '::1'))
    assert.equal((await fetch(`http://[::1]:${port}/version`)).status, 200);
}

test("every port uses etcd's TCP keepalive delay", needsLinux('reads /proc'), async t => {
  const listenClientUrls = ['http://127.0.0.1:0', 'http://127.0.0.1:0'];
  const initialMembers = [{ name: 'm1', peerUrls: ['http://127.0.0.1:2380'], listenClientUrls }];
  const listenMetricsUrls = ['http://127.0.0.1:0'];
  await using cluster = await startCluster({ initialMembers, listenMetricsUrls, logLevel: 'silent' });
  const [member] = await cluster.client().memberList();
  const urls = [...(member?.clientUrls ?? []), cluster.members[0]?.metricsUrl as string];
  assert.equal(urls.length, 3);
  for (const url of urls) await assertKeepAliveDelay(t, url);
});

for (const end of ['kill', 'stop'] as const) {
  test(`after ${end}() a member's ports refuse clients, and are reserved until the cluster closes`, async () => {
    await using cluster = await startCluster({ members: 1, listenMetricsUrls: ['http://127.0.0.1:0'] });
    const member = cluster.members[0]!;
    const ports = [member.endpoint, member.metricsUrl!].map(url => Number(new URL(url).port));
    await member[end]();
    assert.deepEqual(await Promise.all(ports.map(isPortFree)), [false, false]);
    await assert.rejects(once(connectTcp(ports[0]!, '127.0.0.1'), 'connect'), { code: 'ECONNREFUSED' });
    await member.start();
    await cluster.client().put('back', 'again');
    await cluster.close();
    assert.deepEqual(await Promise.all(ports.map(isPortFree)), [true, true]);
  });
}

test('port selection skips a reserved port', async t => {
  const [reserved = 0] = await freePorts(1);
  const { mock } = t.mock.method(crypto, 'randomInt');
  syncBuiltinESMExports();
  mock.mockImplementationOnce(() => reserved);
  assert.notDeepEqual(await freePorts(1), [reserved]);
  mock.mockImplementationOnce(() => reserved);
  const tried: unknown[] = [];
  const address = { host: '127.0.0.1', port: 0, secure: false };
  await listenAt(address, 'listenClientUrls', async (_, port) => void tried.push(port));
  assert.deepEqual([tried.length, tried.includes(reserved)], [1, false]);
  assert.equal(mock.calls.filter(({ result }) => (result as unknown) === reserved).length, 2);
});
