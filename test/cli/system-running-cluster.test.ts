/** The ports and the record of a running cluster, and how commands choose their cluster. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type ClusterOptions, startCluster } from 'kvorum';
import { clusterOptions, readFlags } from '../../src/cli/args/cluster-options.js';
import { keepKvorumEndpoints } from '../../src/cli/connect/default-endpoints.js';
import { prepareServer } from '../../src/cli/connect/prepare-server.js';
import { findRunningCluster, findTarget, listEndpoints } from '../../src/cli/connect/running-cluster.js';
import { connectTo } from '../../src/cli/connect/server.js';
import { controlCommand } from '../../src/cli/control/subcommands.js';
import { dashboardsCommand } from '../../src/cli/dashboards/command.js';
import { exportCommand } from '../../src/cli/key-file/export.js';
import { memberCommand } from '../../src/cli/member/command.js';
import { migrateCommand } from '../../src/cli/migrate/command.js';
import { reclaimCommand } from '../../src/cli/reclaim/command.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { RECORD_FILE } from '../../src/host/data/running-record.js';
import { MEMBER_PORTS_FILE, SAVED_FILE_NAMES } from '../../src/host/data/saved-files.js';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { STABLE_ELECTIONS } from '../lab/lab-fixture.js';
import { certificates } from '../support/certificates.js';
import { followerOf, startTestCluster, waitUntilSettled } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { assertMode } from '../support/platform.js';
import { reservePortOf } from '../support/ports.js';
import { runSubcommand } from '../support/subcommand.js';
import { ETCDCTL_TIMEOUT_FLAGS, HANG_TIMEOUT_MS, NO_ELECTIONS, NO_ELECTIONS_FLAGS } from '../support/timeouts.js';

const NOT_RUNNING = { code: 'KVORUM_CLUSTER_NOT_RUNNING' };

async function startInDirectory(t: TestContext, options: ClusterOptions = { members: 1 }) {
  const dataDir = join(temporaryDirectory(t), 'data');
  return { dataDir, record: join(dataDir, RECORD_FILE), cluster: await startTestCluster(t, { dataDir, ...options }) };
}

async function put(dataDir: string, value: string, ...flags: string[]): Promise<void> {
  const args = ['key', value, '--data-dir', dataDir, ...ETCDCTL_TIMEOUT_FLAGS, ...flags];
  const { code, error } = await runSubcommand(controlCommand('put'), ...args);
  assert.deepEqual([code, error], [0, '']);
}

test('the record is private, follows the members, and is removed when the cluster closes', async t => {
  const { dataDir, record, cluster } = await startInDirectory(t);
  const endpoints = async () => listEndpoints((await findRunningCluster(dataDir)) ?? assert.fail('no record'));
  assertMode(record, 0o600);
  const [first] = cluster.endpoints;
  const added = await cluster.addMember({ learner: true });
  assert.deepEqual(await endpoints(), [first, added.endpoint]);
  await added.kill();
  assert.deepEqual(await endpoints(), [first]);
  await added.start();
  assert.deepEqual(await endpoints(), [first, added.endpoint]);
  await cluster.removeMember(added);
  assert.deepEqual(
    (await findRunningCluster(dataDir))?.members.map(({ name }) => name),
    ['m1'],
  );
  await cluster.member('m1').stop();
  await assert.rejects(endpoints(), { code: 'KVORUM_MEMBER_NOT_RUNNING' });
  await cluster.close();
  assert.equal(existsSync(record), false);
});

test('a stale, copied or damaged record is rejected, although another cluster has its ports', async t => {
  const { dataDir, record, cluster } = await startInDirectory(t);
  const find = (directory: string) => findTarget({}, { ETCD_DATA_DIR: directory }, { waitMs: 0 });
  const copy = `${dataDir}-copy`;
  cpSync(dataDir, copy, { recursive: true, filter: path => !path.endsWith('m1') });
  await assert.rejects(find(copy), NOT_RUNNING);

  const text = readFileSync(record, 'utf8');
  for (const damaged of ['', 'null', text.slice(0, 40), JSON.stringify({ ...JSON.parse(text), members: [{}] })]) {
    writeFileSync(record, damaged);
    await assert.rejects(find(dataDir), NOT_RUNNING);
  }
  writeFileSync(record, text);
  const { server } = await find(dataDir);
  const ports = [await reservePortOf(t, server.endpoints[0])];
  await cluster.close();
  await startTestCluster(t, { members: 1, ports });
  await assert.rejects(find(dataDir), NOT_RUNNING);
  // The process of this record is alive, as after the reuse of its id.
  // Its reserved port is replaced with one that no parallel test can reserve.
  writeFileSync(record, JSON.stringify({ ...JSON.parse(text), reservedPort: 10_239 }));
  await assert.rejects(find(dataDir), NOT_RUNNING);
  await startTestCluster(t, { dataDir, members: 1 });
  assert.notDeepEqual((await find(dataDir)).server.endpoints, server.endpoints);
});

test('a restore accepts a directory in which only the addresses of an earlier cluster are left', async t => {
  const { dataDir, record, cluster } = await startInDirectory(t);
  await cluster.client().put('key', 'saved');
  await cluster.snapshot(`${dataDir}.db`);
  const restored = temporaryDirectory(t);
  for (const name of [RECORD_FILE, ...SAVED_FILE_NAMES]) cpSync(record, join(restored, name));
  const second = await startTestCluster(t, { dataDir: restored, members: 1, fromSnapshot: `${dataDir}.db` });
  assert.equal((await second.client().get('key'))?.value, 'saved');
  assert.deepEqual((await findTarget({ 'data-dir': restored }, {})).server.endpoints, second.endpoints);
  await using fork = await second.fork();
  assert.equal(await findRunningCluster(fork.dataDir), undefined);
});

test('a command does not reconnect to another cluster on the ports of its own, but to its own', async t => {
  const { dataDir, cluster } = await startInDirectory(t);
  const ports = [await reservePortOf(t, cluster.endpoints[0])];
  const server = await prepareServer(await findTarget({ 'data-dir': dataDir }, {}));
  await cluster.close();
  const other = await startTestCluster(t, { members: 1, ports });
  using refused = connectTo({ ...server, connectTimeoutMs: 200 });
  await assert.rejects(refused.put('key', 'wrong'));
  assert.equal(await other.client().get('key'), undefined);
  await other.close();
  await startTestCluster(t, { dataDir, members: 1, ports });
  using client = connectTo({ ...server, connectTimeoutMs: HANG_TIMEOUT_MS });
  await client.put('key', 'right');
});

test('a flag wins over a variable, and a folder without a cluster uses the default endpoints', async t => {
  const { dataDir, cluster } = await startInDirectory(t);
  const choose = async (...args: Parameters<typeof findTarget>) => (await findTarget(...args)).server.endpoints;
  const environment = { ETCD_DATA_DIR: dataDir, ETCDCTL_ENDPOINTS: '127.0.0.1:2' };
  assert.deepEqual(await choose({ endpoints: '127.0.0.1:1' }, environment), ['127.0.0.1:1']);
  assert.deepEqual(await choose({ 'data-dir': dataDir }, environment), cluster.endpoints);
  assert.deepEqual(await choose({}, environment), ['127.0.0.1:2']);
  assert.deepEqual(await choose({}, { ETCD_DATA_DIR: dataDir }), cluster.endpoints);
  const missing = `${dataDir}-missing`;
  assert.deepEqual(await choose({}, { ETCD_DATA_DIR: missing }, { defaultEndpoints: '127.0.0.1:3' }), ['127.0.0.1:3']);
  await assert.rejects(choose({ 'data-dir': missing }, {}, { waitMs: 0 }), NOT_RUNNING);
});

test('--endpoints and --data-dir must name the same cluster', async t => {
  const { dataDir, cluster } = await startInDirectory(t);
  const { port } = new URL(cluster.endpoints[0] as string);
  for (const endpoint of [`http://127.0.0.1:${port}/`, `127.0.0.1:${port}`, `localhost:${port}`, `:${port}`]) {
    await put(dataDir, endpoint, '--endpoints', endpoint);
  }
  const conflicts = [
    { 'data-dir': dataDir, endpoints: `127.0.0.1:${port},127.0.0.1:1` },
    { 'data-dir': `${dataDir}-missing`, endpoints: `127.0.0.1:${port}` },
  ];
  for (const flags of conflicts) await assert.rejects(findTarget(flags, {}), { code: 'KVORUM_INVALID_OPTION' });
});

test('with --data-dir, no command changes or reads the cluster of ETCDCTL_ENDPOINTS', async t => {
  const { dataDir, cluster } = await startInDirectory(t);
  const shared = await startTestCluster(t, { members: 1, token: 'shared' });
  const trace = shared.trace();
  setVariable(t, 'ETCDCTL_ENDPOINTS', shared.endpoints.join());
  await cluster.client().put('app/mode', 'dev');
  const commands = [
    [exportCommand],
    [snapshotCommand, 'save', `${dataDir}.db`],
    [controlCommand('del'), '--prefix', 'app/', ...ETCDCTL_TIMEOUT_FLAGS],
    [reclaimCommand],
    [memberCommand, 'list'],
  ] as const;
  for (const [command, ...args] of commands) {
    assert.equal((await runSubcommand(command, ...args, '--data-dir', dataDir)).code, 0, args.join(' '));
  }
  assert.deepEqual([await cluster.client().get('app/mode'), trace.read()], [undefined, []]);
});

test("a command of kvorum's own uses only those default endpoints at which kvorum listens", async t => {
  const { endpoints } = await startTestCluster(t, { members: 1 });
  const paths: unknown[] = [];
  const etcd = createHttpServer((request, response) => {
    paths.push(request.url);
    response.end('etcd_server_has_leader 1\n');
  }).listen(0, '127.0.0.1');
  await once(etcd, 'listening');
  t.after(() => etcd.close());
  const others = [(etcd.address() as AddressInfo).port, ...(await freePorts(1))].map(port => `127.0.0.1:${port}`);
  assert.deepEqual(await keepKvorumEndpoints({ endpoints: [...others, ...endpoints] }, 0), { endpoints });
  const message = new RegExp(`--endpoints ${others[0]}$`);
  await assert.rejects(keepKvorumEndpoints({ endpoints: others }, 0), { ...NOT_RUNNING, message });
  assert.deepEqual(paths, ['/metrics', '/metrics']);
});

test('put succeeds with users while the first member is partitioned, paused or killed', async t => {
  const { dataDir, cluster } = await startInDirectory(t, { ...STABLE_ELECTIONS, bcryptCost: 4 });
  const client = cluster.client();
  await client.user.add('root', 'secret');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
  await waitUntilSettled(cluster);
  const m1 = cluster.member('m1');
  const faults = { partitioned: () => cluster.partition([m1]), paused: () => m1.pause(), killed: () => m1.kill() };
  for (const [name, inject] of Object.entries(faults)) {
    await inject();
    await cluster.waitForLeader({ not: m1, timeoutMs: HANG_TIMEOUT_MS });
    await put(dataDir, name, '--user', 'root:secret');
    assert.equal((await client.get('key'))?.value, name);
  }
});

test('commands reach a cluster with generated certificates without TLS flags', async t => {
  const { dataDir, cluster } = await startInDirectory(t, { members: 1, tls: { autoTls: true, clientCertAuth: true } });
  await put(dataDir, 'found');
  await put(dataDir, 'named', '--endpoints', cluster.endpoints[0] as string);
  assert.match((await runSubcommand(memberCommand, 'list', '--data-dir', dataDir)).out, /m1 {2}https:/);
  await runSubcommand(snapshotCommand, 'save', `${dataDir}.db`, '--data-dir', dataDir);
  assert.ok(existsSync(`${dataDir}.db`));
  const out = `${dataDir}-out`;
  await runSubcommand(
    migrateCommand,
    '--hosts',
    'm1=127.0.0.1',
    '--out',
    out,
    '--from-data-dir',
    dataDir,
    '--plaintext',
  );
  assert.ok(readFileSync(join(out, 'README.md'), 'utf8').includes(`--live --from-data-dir ${dataDir} `));
});

test("commands reach a cluster with the user's certificate without the CA", async t => {
  const { certFile, keyFile } = (await certificates()).of.server;
  const options = { members: 1, listenClientUrls: ['https://127.0.0.1:0'], tls: { certFile, keyFile } };
  const { dataDir, cluster } = await startInDirectory(t, options);
  await put(dataDir, 'found');
  assert.equal((await cluster.client().get('key'))?.value, 'found');
});

/** Sets a variable for one test. */
function setVariable(context: TestContext, name: string, value: string): void {
  const previous = process.env[name];
  process.env[name] = value;
  context.after(() => {
    if (previous === undefined) delete process.env[name];
    else process.env[name] = previous;
  });
}

test('member, snapshot save and dashboards use ETCDCTL_ENDPOINTS', async context => {
  const path = temporaryDirectory(context);
  const cluster = await startTestCluster(context, { members: 1, token: 'the-one-that-is-meant' });
  const [url] = cluster.endpoints;
  // The second endpoint is unreachable. Every command must accept the list of all endpoints.
  setVariable(context, 'ETCDCTL_ENDPOINTS', `${url},127.0.0.1:${(await freePorts(1))[0]}`);
  const { out } = await runSubcommand(memberCommand, 'list');
  assert.ok(out.includes(url as string), out);
  assert.equal((await runSubcommand(snapshotCommand, 'save', join(path, 'saved.db'))).code, 0);
  assert.equal((await runSubcommand(dashboardsCommand, '--out', path)).code, 0);
  const [{ targets }, ...others] = JSON.parse(readFileSync(join(path, 'prometheus', 'targets.json'), 'utf8'));
  assert.deepEqual([targets, others], [[new URL(url as string).host], []]);
});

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
  await using cluster = await startCluster({ ...clusterOptions(values, [taken, other]), ...NO_ELECTIONS });
  const ports = cluster.endpoints.map(portOf);
  assert.ok((ports[0] as number) > taken && (ports[1] as number) > other, String(ports));
  const logged = readFileSync(log, 'utf8').match(/"msg":"port[^"]*in use[^"]*"/g);
  assert.deepEqual(logged, [`"msg":"ports ${taken}, ${other} in use; took ${ports.join(', ')}"`]);
  // A member keeps its port: if another process has taken it, the restart fails.
  const follower = followerOf(cluster);
  await follower.kill();
  const blocker = createServer().listen(portOf(follower.endpoint), '127.0.0.1');
  await once(blocker, 'listening');
  await assert.rejects(follower.start(), { message: /is in use/ });
  blocker.close();
});

test("a second cluster takes no killed member's port, as its default port or as that of its last run", async t => {
  const stopped = await startTestCluster(t, { members: 1 });
  const ports = stopped.endpoints.map(portOf);
  const [port = 0] = ports;
  await stopped.member('m1').kill();
  const other = await startInDirectory(t);
  await other.cluster.close();
  const ownPath = join(other.dataDir, MEMBER_PORTS_FILE);
  const own = readFileSync(ownPath, 'utf8');
  writeFileSync(ownPath, own.replace(new RegExp(`: ?${portOf(other.cluster.endpoints[0] as string)}\\b`), `:${port}`));
  for (const options of [{ ports, nextFreePorts: true }, { dataDir: other.dataDir }]) {
    const { endpoints } = await startTestCluster(t, { members: 1, logLevel: 'silent', ...options });
    assert.notDeepEqual(endpoints, stopped.endpoints);
    assert.notDeepEqual(endpoints, other.cluster.endpoints);
  }
  await stopped.member('m1').start();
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
  await using cluster = await startCluster(read('--listen-client-urls=http://127.0.0.1:0', ...NO_ELECTIONS_FLAGS));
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
