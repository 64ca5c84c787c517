/** A cluster with a data directory returns to the free ports of its last run. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { cpSync, existsSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterOptions, connect } from 'kvorum';
import pino from 'pino';
import { IDENTITY_FILE } from '../../../src/host/data/identity.js';
import { LAB_ADDRESS_FILE, MEMBER_PORTS_FILE } from '../../../src/host/data/saved-files.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { reservePortOf } from '../../support/ports.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { withDeadline } from '../../support/wait.js';

const FREE = 'http://127.0.0.1:0';

const portOf = (url: string): number => Number(new URL(url).port);

/** Starts a cluster, and keeps other tests from its ports until this one ends. */
async function start(t: TestContext, options: ClusterOptions) {
  const warnings: string[] = [];
  const logger = pino({}, { write: line => void warnings.push(JSON.parse(line).msg) });
  const cluster = await startTestCluster(t, { ...options, logger, logLevel: 'warn' });
  const urls = await listUrls(cluster);
  for (const url of urls) await reservePortOf(t, url);
  return { cluster, urls, warnings };
}

/** Like {@link start}, and closes the cluster. */
async function run(t: TestContext, options: ClusterOptions) {
  const { cluster, ...result } = await start(t, options);
  await cluster.close();
  return result;
}

async function listUrls(cluster: Cluster): Promise<string[]> {
  const listed = await cluster.client().memberList();
  const ofMembers = cluster.members.flatMap(({ name, metricsUrl }) => [
    ...(listed.find(member => member.name === name)?.clientUrls ?? []),
    metricsUrl,
  ]);
  return [...ofMembers, cluster.consoleUrl].filter(url => url !== undefined);
}

/** Listens on the port of `url` until the returned function is called. */
async function occupy(url: string): Promise<() => Promise<unknown>> {
  const server = createServer().listen(portOf(url), '127.0.0.1').unref();
  await once(server, 'listening');
  return () => once(server.close(), 'close');
}

test('a restart keeps every free port of initial members, added members and the lab, and rewrites no file', async t => {
  const dataDir = temporaryDirectory(t);
  const initialMembers = ['a', 'b'].map((name, at) => ({
    name,
    peerUrls: [`http://127.0.0.1:${2380 + at}`],
    listenClientUrls: [FREE, FREE],
  }));
  const options = { dataDir, initialMembers, listenMetricsUrls: [FREE, FREE], lab: true, strictReconfigCheck: false };
  const { cluster } = await start(t, options);
  await cluster.addMember({ learner: true });
  const urls = await listUrls(cluster);
  assert.equal(new Set(urls).size, 9);
  for (const url of urls) await reservePortOf(t, url);
  await cluster.close();
  const readTimes = () =>
    [MEMBER_PORTS_FILE, LAB_ADDRESS_FILE, IDENTITY_FILE].map(
      name => statSync(join(dataDir, name), { bigint: true }).ctimeNs,
    );
  const before = readTimes();
  assert.deepEqual(await run(t, options), { urls, warnings: [] });
  assert.deepEqual(readTimes(), before);
});

test('a port that is taken is replaced with a warning, and the next start keeps the replacement', async t => {
  const options = { dataDir: temporaryDirectory(t), lab: true };
  const first = await run(t, options);
  const [m1, m2 = '', m3, lab = ''] = first.urls;
  const releases = [await occupy(m2), await occupy(lab)];
  const second = await run(t, options);
  const [, newM2 = '', , newLab = ''] = second.urls;
  assert.deepEqual(second.urls, [m1, newM2, m3, newLab]);
  assert.notEqual(new URL(newLab).hash, new URL(lab).hash, 'the other program may have the earlier token');
  assert.deepEqual(
    second.warnings.map(text => text.match(/\d+/g)?.map(Number)),
    [[portOf(m2), portOf(newM2)], [portOf(lab)]],
  );
  for (const release of releases) await release();
  assert.deepEqual(await run(t, options), { urls: second.urls, warnings: [] });
});

test('an added member keeps one replacement for as long as its own port is taken', async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1 };
  const { cluster } = await start(t, options);
  const { endpoint } = await cluster.addMember({ learner: true });
  await reservePortOf(t, endpoint);
  await cluster.close();
  t.after(await occupy(endpoint));
  const { urls } = await run(t, options);
  assert.deepEqual([urls.length, urls.includes(endpoint)], [2, false]);
  assert.deepEqual((await run(t, options)).urls, urls);
});

test('the members that remain after a removal keep their own ports', async t => {
  const options = { dataDir: temporaryDirectory(t), strictReconfigCheck: false };
  const { cluster, urls } = await start(t, options);
  await cluster.moveLeader('m2');
  await cluster.removeMember('m1');
  await cluster.close();
  assert.deepEqual((await run(t, options)).urls, urls.slice(1));
});

test("fixed ports are not saved, and may be another member's last free port", async t => {
  const dataDir = temporaryDirectory(t);
  const fixed = await freePorts(2);
  await run(t, { dataDir, ports: fixed });
  assert.ok(!existsSync(join(dataDir, MEMBER_PORTS_FILE)));
  const { urls } = await run(t, { dataDir, members: 2 });
  await run(t, { dataDir, ports: fixed });
  assert.deepEqual((await run(t, { dataDir, members: 2 })).urls, urls);
  const [ofM1 = ''] = urls;
  assert.equal((await run(t, { dataDir, ports: [0, portOf(ofM1)] })).urls[1], ofM1);
});

test('a copy of the directory, a fork and a proxy take none of the saved ports', async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1, lab: true };
  const { urls } = await run(t, options);
  const copy = temporaryDirectory(t);
  cpSync(options.dataDir, copy, { recursive: true });
  await start(t, { ...options, dataDir: copy });
  const { cluster, ...restarted } = await start(t, options);
  assert.deepEqual(restarted, { urls, warnings: [] });
  await using fork = await cluster.fork();
  assert.ok(!existsSync(join(fork.dataDir, MEMBER_PORTS_FILE)));
  await cluster.member('m1').stop();
  assert.notDeepEqual((await cluster.proxy('app')).endpoints, cluster.endpoints);
});

test('a damaged file of ports is replaced', async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1 };
  const { dataDir } = options;
  for (const text of ['', 'null', JSON.stringify({ 'm1 client 0': 70_000 })]) {
    writeFileSync(join(dataDir, MEMBER_PORTS_FILE), text);
    const { urls } = await run(t, options);
    assert.deepEqual(await run(t, options), { urls, warnings: [] }, text);
  }
});

test("another program's watch continues after a restart", async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1 };
  const { cluster } = await start(t, options);
  using client = connect({ endpoints: cluster.endpoints, connectTimeoutMs: HANG_TIMEOUT_MS });
  const watch = client.watch('key');
  await watch.created;
  await cluster.close();
  await (await start(t, options)).cluster.client().put('key', 'value');
  const { value } = await withDeadline(watch[Symbol.asyncIterator]().next(), () => 'the event');
  assert.equal(value?.kv.value, 'value');
});
