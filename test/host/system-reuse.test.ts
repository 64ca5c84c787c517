/** The option `reuse` in one thread. system-reuse-holders.test.ts has other threads and processes. */
import assert from 'node:assert/strict';
import { readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join, relative, sep } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runInNewContext } from 'node:vm';
import * as kvorum from 'kvorum';
import { type Cluster, type ClusterOptions, startCluster } from 'kvorum';
import pino from 'pino';
import { Counter, Registry, type RegistryContentType } from 'prom-client';
import { startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { measureLiveMemory } from '../support/live-memory.js';
import { packageRoot } from '../support/package-root.js';
import { needsPosix } from '../support/platform.js';
import { reservePortOf } from '../support/ports.js';
import { eventually } from '../support/wait.js';

const M1_IS_UP = /^kvorum_member_up\{member="m1"\} 1$/m;

/** Returns an application's `getCluster`, whose clusters are closed when the test ends. */
function createGetter(t: TestContext, shared: ClusterOptions = {}) {
  const clusters = new Set<Cluster>();
  t.after(() => Promise.all([...clusters].map(cluster => cluster.close())));
  const dataDir = join(temporaryDirectory(t), 'data');
  const getCluster = async (options: ClusterOptions = {}, start = startCluster): Promise<Cluster> => {
    const cluster = await start({ dataDir, members: 1, reuse: true, ...shared, ...options });
    clusters.add(cluster);
    return cluster;
  };
  return { dataDir, getCluster };
}

function createLogger(level = 'info') {
  const records: Record<string, unknown>[] = [];
  return { logger: pino({ level }, { write: line => void records.push(JSON.parse(line)) }), records };
}

/** Evaluates the package again, as a module runner does that has cleared its cache. */
function reloadPackage(): typeof kvorum {
  const require = createRequire(import.meta.url);
  const folder = realpathSync(join(packageRoot, 'dist', 'lib')) + sep;
  const loaded = { ...require.cache };
  const clear = (): void => {
    for (const path of Object.keys(require.cache)) if (path.startsWith(folder)) delete require.cache[path];
  };
  clear();
  const reloaded = require('kvorum');
  // The other tests need the first evaluation, which loads some of its files later.
  clear();
  Object.assign(require.cache, loaded);
  return reloaded;
}

test('concurrent and later calls with reuse get one cluster, also from another evaluation of the package', async t => {
  const { dataDir, getCluster } = createGetter(t);
  const reloaded = reloadPackage().startCluster;
  assert.notEqual(reloaded, startCluster);
  const relativeDir = relative('.', dataDir) + sep;
  const starts = await Promise.all([getCluster(), getCluster({}, reloaded), getCluster({ dataDir: relativeDir })]);
  assert.equal(new Set([...starts, await getCluster(), await getCluster({}, reloadPackage().startCluster)]).size, 1);
  assert.notEqual(await createGetter(t).getCluster(), starts[0]);
});

test('every exported error class accepts the errors of that class from another evaluation, and no others', () => {
  const listClasses = (exports: object) =>
    Object.values(exports).filter(value => value?.prototype instanceof Error) as ErrorConstructor[];
  const classes = listClasses(kvorum);
  const compare = (
    others: readonly ErrorConstructor[],
    isInstance: (error: object, type: ErrorConstructor) => boolean,
  ) => others.map(other => classes.map(type => isInstance(Object.create(other.prototype), type)));
  const byName = (list: ErrorConstructor[]) => list.sort((a, b) => a.name.localeCompare(b.name));
  assert.ok(byName(classes).length >= 9);
  assert.deepEqual(
    compare(byName(listClasses(reloadPackage())), (error, type) => error instanceof type),
    compare(classes, (error, type) => Object.prototype.isPrototypeOf.call(type.prototype, error)),
  );
  class UserError extends kvorum.EtcdError {}
  const errors = [new UserError(2, ''), new kvorum.EtcdError(2, ''), null];
  assert.deepEqual(
    errors.map(error => error instanceof UserError),
    [true, false, false],
  );
});

test(
  'reuse finds the cluster through a link to a directory that does not exist yet',
  needsPosix('makes a link'),
  async t => {
    const { dataDir, getCluster } = createGetter(t);
    const link = join(temporaryDirectory(t), 'link');
    symlinkSync(join(dataDir, '..'), link);
    const [first, second] = await Promise.all([getCluster({ dataDir: join(link, 'data') }), getCluster()]);
    assert.equal(first, second);
  },
);

test('reuse needs a dataDir, and rejects invalid options also while the cluster is open', async t => {
  const { getCluster } = createGetter(t, { logFormat: 'json' });
  await assert.rejects(startCluster({ reuse: true }), { code: 'KVORUM_INVALID_OPTION', message: /needs a dataDir/ });
  const cluster = await getCluster();
  const invalid: object[] = [{ resue: true }, { metricsRegistry: {} }, { logger: createLogger().logger }];
  for (const options of invalid) await assert.rejects(getCluster(options), { code: 'KVORUM_INVALID_OPTION' });
  assert.equal(await getCluster(), cluster);
});

test('reuse compares options by value, and names those that differ', async t => {
  const initialKeys = { a: Buffer.from('1'), b: { list: [1, 2] } };
  const { getCluster } = createGetter(t, { initialKeys, ports: [0], electionTimeoutMs: 2_000 });
  const cluster = await getCluster();
  const equal: object[] = [
    { initialKeys: { b: { list: [1, 2] }, a: Buffer.from('1') } },
    { ports: runInNewContext('[0]') },
    { lab: false, tls: undefined, backupDir: null, maxTxnOps: 128, authTokenTtlSeconds: 0 },
  ];
  for (const options of equal) assert.equal(await getCluster(options), cluster);
  const different: [options: object, names: string][] = [
    [{ lab: true }, 'lab'],
    [{ electionTimeoutMs: undefined }, 'electionTimeoutMs'],
    [{ logLevel: 'warn' }, 'logLevel'],
    [{ initialKeys: { ...initialKeys, a: Buffer.from('2') } }, 'initialKeys'],
    [{ members: 2, ports: [0, 0] }, 'members and ports'],
  ];
  const { logger, records } = createLogger();
  for (const [options, names] of different) {
    const expected = { code: 'KVORUM_INVALID_OPTION', message: new RegExp(` ${names}; restart `) };
    await assert.rejects(getCluster({ ...options, logger }), expected);
  }
  initialKeys.b.list.push(3);
  await assert.rejects(getCluster(), { code: 'KVORUM_INVALID_OPTION', message: /initialKeys/ });
  await cluster.close();
  assert.deepEqual(records, [], 'a rejected call does not replace the logger');
});

test('a failed start rejects the equal calls that wait for it, and no other or later call', async t => {
  const { dataDir, getCluster } = createGetter(t);
  const initialKeys = `${dataDir}.yaml`;
  const [first, equal, corrected] = await Promise.allSettled([
    getCluster({ initialKeys }),
    getCluster({ initialKeys }),
    getCluster(),
  ]);
  assert.deepEqual([first.status, equal.status], ['rejected', 'rejected']);
  assert.ok(corrected.status === 'fulfilled');
  await corrected.value.close();
  rmSync(dataDir, { recursive: true });
  await assert.rejects(getCluster({ initialKeys }), { code: 'KVORUM_FILE_ACCESS' });
  writeFileSync(initialKeys, 'key: value\n');
  assert.equal((await (await getCluster({ initialKeys })).client().get('key'))?.value, 'value');
});

test('calls during close() wait, and share a new cluster with the same data, ports and registry', async t => {
  const metricsRegistry = new Registry();
  const { getCluster } = createGetter(t, { metricsRegistry });
  const first = await getCluster();
  await first.client().put('key', 'value');
  await reservePortOf(t, first.endpoints[0]);
  void first.close();
  const [second, third] = await Promise.all([getCluster({ lab: true }), getCluster({ lab: true })]);
  assert.deepEqual([second === first, second === third, second.endpoints], [false, true, first.endpoints]);
  assert.equal((await second.client().get('key'))?.value, 'value');
  assert.match(await metricsRegistry.metrics(), M1_IS_UP);
});

test(
  'the first call after the deletion of the directory gets a new cluster',
  needsPosix('deletes open files'),
  async t => {
    const { dataDir, getCluster } = createGetter(t, { logLevel: 'silent' });
    const first = await getCluster();
    await first.client().put('key', 'value');
    rmSync(dataDir, { recursive: true, maxRetries: 10 });
    assert.equal(await (await getCluster()).client().get('key'), undefined);
    assert.ok(first.closed);
  },
);

test('the latest logger gets the records of host, members and fork, and a call without one keeps it', async t => {
  const { getCluster } = createGetter(t);
  const cluster = await getCluster();
  const { logger: earlyView } = cluster;
  await using fork = await cluster.fork();
  const [older, latest] = [createLogger(), createLogger()];
  await getCluster({ logger: older.logger });
  earlyView.info('to the older');
  await getCluster({ logger: latest.logger });
  await getCluster();
  const olderCount = older.records.length;
  assert.ok(older.records.some(({ msg }) => msg === 'to the older'));

  await cluster.member('m1').kill();
  await cluster.member('m1').start();
  await eventually(() => latest.records.some(({ msg, member }) => msg === 'became leader' && member === 'm1'));
  await fork.close();
  assert.ok(latest.records.some(({ msg }) => msg === 'closed'));
  assert.equal(older.records.length, olderCount);
});

test('logLevel applies to each new logger, and a cluster without one keeps its outputs after a fork', async t => {
  const { getCluster } = createGetter(t, { logLevel: 'error' });
  const cluster = await getCluster({ logger: createLogger().logger });
  const { logger, records } = createLogger('debug');
  await getCluster({ logger });
  cluster.logger.warn('dropped');
  cluster.logger.error('kept');
  assert.deepEqual(
    records.map(({ msg }) => msg),
    ['kept'],
  );

  const path = join(temporaryDirectory(t), 'log');
  const plain = await createGetter(t).getCluster({ logOutputs: [path], logLevel: 'info' });
  await (await plain.fork()).close();
  await plain.close();
  assert.equal(readFileSync(path, 'utf8').match(/"msg":"closed"/g)?.length, 2);
});

test('the latest registry has the series with their values, also if it was cleared or merged', async t => {
  const { getCluster } = createGetter(t);
  await (await getCluster()).client().put('key', 'value');
  const listNames = async (registry: Registry<RegistryContentType>) => (await registry.metrics()).match(/^# TYPE .*/gm);
  const assertTakesOver = async (metricsRegistry: Registry<RegistryContentType>) => {
    await getCluster({ metricsRegistry });
    await eventually(async () => /^etcd_mvcc_put_total\{member="m1"\} 1$/m.test(await metricsRegistry.metrics()));
  };
  const first = new Registry();
  await assertTakesOver(first);
  const names = await listNames(first);
  first.clear();
  await assertTakesOver(first);
  await getCluster();
  assert.deepEqual(await listNames(first), names);

  const openMetrics = new Registry<RegistryContentType>();
  openMetrics.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
  await assertTakesOver(openMetrics);
  assert.deepEqual(first.getMetricsAsArray(), []);
  await assertTakesOver(first);
  assert.deepEqual([await listNames(first), openMetrics.getMetricsAsArray()], [names, []]);

  const merged = Registry.merge([first]);
  await assertTakesOver(merged);
  const conflicting = new Registry();
  const own = new Counter({ name: 'grpc_server_started_total', help: 'Calls.', registers: [conflicting] });
  await assert.rejects(getCluster({ metricsRegistry: conflicting }), { code: 'KVORUM_INVALID_OPTION' });
  assert.deepEqual([await listNames(merged), conflicting.getMetricsAsArray()], [names, [own]]);
  await (await getCluster()).close();
  assert.deepEqual(merged.getMetricsAsArray(), []);
});

test('500 reloads retain no logger, registry or listener, and a closed cluster is not retained', async t => {
  const options = { dataDir: temporaryDirectory(t), members: 1, reuse: true };
  const listeners = process.listenerCount('exit');
  const references: WeakRef<object>[] = [];
  const countLive = async () => {
    await measureLiveMemory();
    return references.filter(reference => reference.deref() !== undefined).length;
  };
  const reload = async (): Promise<WeakRef<Cluster>> => {
    const objects = { logger: createLogger().logger, metricsRegistry: new Registry() };
    references.push(...Object.values(objects).map(object => new WeakRef(object)));
    const cluster = await startCluster({ ...options, ...objects });
    await cluster.client().put('key', 'value');
    return new WeakRef(cluster);
  };
  const cluster = await reload();
  t.after(() => cluster.deref()?.close());
  for (let count = 1; count < 500; count++) await reload();
  // The cluster keeps the objects of the first and the last call, and the member the logger of its last record.
  await eventually(countLive, live => live <= 5);
  await cluster.deref()?.close();
  await eventually(countLive, live => live === 0);
  assert.equal(process.listenerCount('exit'), listeners);
});

test('without reuse, the error of a second start on a directory, registry or port names the option', async t => {
  const metricsRegistry = new Registry();
  const { dataDir, getCluster } = createGetter(t);
  const { endpoints } = await getCluster({ metricsRegistry });
  const starts: [ClusterOptions, code: string][] = [
    [{ dataDir }, 'KVORUM_DATA_DIR_IN_USE'],
    [{ metricsRegistry }, 'KVORUM_INVALID_OPTION'],
    [{ listenClientUrls: endpoints }, 'KVORUM_ADDRESS_IN_USE'],
  ];
  for (const [options, code] of starts) {
    await assert.rejects(startCluster({ members: 1, ...options }), { code, message: /reuse: true/ });
  }
});

test('reuse does not return a cluster that was started without it, but waits for one that is closing', async t => {
  const { dataDir, getCluster } = createGetter(t);
  const first = await startTestCluster(t, { dataDir, members: 1 });
  await assert.rejects(getCluster(), { code: 'KVORUM_DATA_DIR_IN_USE', message: /this process.*in every call$/ });
  void first.close();
  assert.equal((await getCluster()).closed, false);
});
