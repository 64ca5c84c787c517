/** One test of the built package for each of its main jobs, for `npm test`. The system tier has their other cases. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { connect } from 'kvorum';
import type { BenchReport } from '../src/cli/bench/report/report.js';
import { runBench } from './cli/bench/support.js';
import { startTestCluster, useTestCluster } from './support/cluster.js';
import { KVORUM, readOutput } from './support/command.js';
import { temporaryDirectory } from './support/directory.js';
import { scrape } from './support/exposition.js';
import { startKvorumServer } from './support/server.js';
import { ETCDCTL_TIMEOUT_FLAGS, FAST_ELECTIONS, HANG_TIMEOUT_MS, NO_ELECTIONS_FLAGS } from './support/timeouts.js';
import { eventually, eventuallyResolves } from './support/wait.js';

test('a cluster whose leader is killed elects another, keeps its data and accepts writes', async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS);
  using client = connect({ endpoints: cluster.endpoints });
  // With short timeouts, an election on a busy machine can fail any call.
  await eventuallyResolves(() => client.put('before', '1'));
  const killed = await cluster.waitForLeader({ timeoutMs: HANG_TIMEOUT_MS });
  await killed.kill();
  assert.notEqual(await cluster.waitForLeader({ timeoutMs: HANG_TIMEOUT_MS }), killed);
  await eventuallyResolves(() => client.put('after', '2'));
  await killed.start();
  const { kvs } = await eventuallyResolves(() => cluster.client({ member: killed }).getAll({ prefix: '' }));
  assert.deepEqual(
    kvs.map(({ key, value }) => `${key}=${value}`),
    ['after=2', 'before=1'],
  );
});

test('a cluster that restarts on its data directory has its keys and revisions', async t => {
  const dataDir = temporaryDirectory(t);
  const first = await startTestCluster(t, { dataDir });
  const { revision } = await first.client().put('greeting', 'hello');
  await first.close();
  const second = await startTestCluster(t, { dataDir });
  const found = await second.client().get('greeting');
  assert.deepEqual([found?.value, found?.modRevision], ['hello', revision]);
});

test('kvorum start runs three members, which the commands put, get and stop find in the same folder', async t => {
  const cwd = temporaryDirectory(t);
  const { command, endpoints } = await startKvorumServer(t, ['start', '--port=0', ...NO_ELECTIONS_FLAGS], { cwd });
  const kvorum = (...args: string[]) => readOutput(process.execPath, [KVORUM, ...args], { cwd });
  assert.equal(endpoints.length, 3);
  assert.equal(await kvorum('put', 'greeting', 'hello', ...ETCDCTL_TIMEOUT_FLAGS), 'OK\n');
  assert.equal(await kvorum('get', 'greeting', ...ETCDCTL_TIMEOUT_FLAGS), 'greeting\nhello\n');
  await kvorum('stop');
  await command.waitForExit();
});

test('the metrics of every member show a leader and count a put', async t => {
  const cluster = await startTestCluster(t);
  await cluster.client().put('greeting', 'hello');
  const readAll = async (series: string): Promise<number[]> =>
    (await Promise.all(cluster.endpoints.map(scrape))).map(metrics => metrics.value(series));
  for (const series of ['etcd_server_has_leader', 'etcd_mvcc_put_total']) {
    await eventually(
      () => readAll(series),
      values => values.join() === '1,1,1',
    );
  }
});

test('kvorum bench reports as many puts as the cluster has applied', async t => {
  const cluster = await startTestCluster(t);
  const output = await runBench('put', '--target', cluster.endpoints.join(), '--total=100', '--json=-');
  const [outcome] = (JSON.parse(output) as BenchReport).outcomes;
  const { revision } = await cluster.client().getAll({ prefix: '' });
  assert.deepEqual([outcome?.requests, outcome?.errors, revision], [100, [], 101]);
});

describe('useCluster', () => {
  const etcd = useTestCluster({ setup: ({ client }) => client.put('initial', '1') });

  for (const name of ['first', 'second']) {
    test(`the fixture gives the ${name} test only the keys of its setup`, async () => {
      const { kvs } = await etcd.client.getAll({ prefix: '' });
      assert.deepEqual(
        kvs.map(({ key }) => key),
        ['initial'],
      );
      await etcd.client.put(name, '1');
    });
  }
});
