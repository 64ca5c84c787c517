/** The option `metricsRegistry`. test/package/long-service-example.test.ts uses other copies of prom-client. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { type ClusterOptions, startCluster } from 'kvorum';
import prometheus, { Counter, Registry, type RegistryContentType } from 'prom-client';
import { leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { Exposition, scrape } from '../../support/exposition.js';
import { eventually } from '../../support/wait.js';

const OF_PROCESS = /^(process_|nodejs_|os_fd_)/;
/** The families whose values only change with a request. */
const OF_REQUESTS = /^(grpc_server_|etcd_mvcc_put_total|kvorum_request_fine_seconds|kvorum_member_info)/;

/** Returns the series of one member in a registry's text, written as in that member's /metrics. */
function listSeries(text: string, member: string): Map<string, number> {
  const series = new Map<string, number>();
  for (const [, name, labels = '', value] of text.matchAll(/^(\w+)\{(.*)\} (\S+)$/gm)) {
    const pairs: string[] = labels.match(/\w+="[^"]*"/g) ?? [];
    if (!pairs.includes(`member="${member}"`)) continue;
    const own = pairs.filter(pair => !pair.startsWith('member=') || name === 'kvorum_member_info');
    const le = own.filter(pair => pair.startsWith('le='));
    const sorted = [...own.filter(pair => !le.includes(pair)).sort(compareNames), ...le];
    series.set(sorted.length === 0 ? `${name}` : `${name}{${sorted}}`, Number(value));
  }
  return series;
}

function compareNames(left: string, right: string): number {
  return (left.split('=')[0] as string) < (right.split('=')[0] as string) ? -1 : 1;
}

async function readByMember(registry: Registry<RegistryContentType>, name: string): Promise<Record<string, number>> {
  const { values = [] } = (await registry.getMetricsAsJSON()).find(metric => metric.name === name) ?? {};
  return Object.fromEntries(values.map(({ labels, value }) => [labels.member, value]));
}

test("a registry has the series of every member's /metrics, except those of the process, in both formats", async t => {
  const registry = new Registry<RegistryContentType>();
  const backupDir = temporaryDirectory(t);
  const cluster = await startTestCluster(t, { metricsRegistry: registry, metrics: 'extensive', backupDir });
  for (const { endpoint } of cluster.members) {
    await fetch(`${endpoint}/v3/kv/put`, { method: 'POST', body: '{"key":"YQ=="}' }).then(response => response.text());
  }
  await waitUntilSettled(cluster);
  const { PROMETHEUS_CONTENT_TYPE, OPENMETRICS_CONTENT_TYPE } = Registry;
  for (const contentType of [PROMETHEUS_CONTENT_TYPE, OPENMETRICS_CONTENT_TYPE, PROMETHEUS_CONTENT_TYPE]) {
    registry.setContentType(contentType);
    for (const { name, endpoint } of cluster.members) {
      // A member adds a series when it first has a value for it, which may be between the two scrapes.
      const { families, own, text } = await eventually(
        async () => {
          const families = [...(await scrape(endpoint)).families].filter(([family]) => !OF_PROCESS.test(family));
          const own = new Map(families.flatMap(([, { series }]) => [...series]));
          return { families, own, text: await registry.metrics() };
        },
        ({ own, text }) => own.get('etcd_mvcc_put_total') === 3 && own.size === listSeries(text, name).size,
      );
      const exported = listSeries(text, name);
      assert.deepEqual([...exported.keys()], [...own.keys()]);
      const ofRequests = (series: Map<string, number>) => [...series].filter(([key]) => OF_REQUESTS.test(key));
      assert.deepEqual(ofRequests(exported), ofRequests(own));
      assert.equal(exported.get('kvorum_request_fine_seconds_bucket{method="KV/Put",le="+Inf"}'), 1);
      assert.ok([...exported.keys()].some(key => key.startsWith('kvorum_backups_total')));
      const types = [...new Exposition(text).families].map(([family, { type }]) => `${family} ${type}`);
      assert.equal(types.length, families.length);
      if (contentType === OPENMETRICS_CONTENT_TYPE) {
        assert.ok(types.includes('etcd_mvcc_put counter') && types.includes('etcd_server_health_success unknown'));
      } else {
        assert.deepEqual(
          types,
          families.map(([family, { type }]) => `${family} ${type}`),
        );
      }
    }
  }
});

test("a registry's default labels, reset and aggregation keep the labels and values of the cluster", async t => {
  const registry = new Registry();
  await startTestCluster(t, { members: 1, metricsRegistry: registry });
  registry.setDefaultLabels({ service: 'shop', member: 'none' });
  assert.equal(listSeries(await registry.metrics(), 'm1').get('kvorum_member_up{service="shop"}'), 1);
  const findUp = async () => (await registry.getMetricsAsJSON()).find(({ name }) => name === 'kvorum_member_up');
  assert.deepEqual((await findUp())?.values, [{ labels: { member: 'm1', service: 'shop' }, value: 1 }]);
  registry.setDefaultLabels({});
  registry.resetMetrics();
  assert.deepEqual((await findUp())?.values, [{ labels: { member: 'm1' }, value: 1 }]);
  const aggregated = prometheus.AggregatorRegistry.aggregate([await registry.getMetricsAsJSON()]);
  assert.deepEqual(await readByMember(aggregated, 'kvorum_member_up'), { m1: 1 });
});

test('the series follow the membership, and a leader that is down is reported as down and not as a leader', async t => {
  const registry = new Registry();
  const cluster = await startTestCluster(t, { metricsRegistry: registry, strictReconfigCheck: false });
  const learner = await cluster.addMember({ name: 'extra', learner: true });
  assert.deepEqual(await readByMember(registry, 'kvorum_member_up'), { m1: 1, m2: 1, m3: 1, extra: 1 });
  await cluster.removeMember(learner);
  assert.doesNotMatch(await registry.metrics(), /member="extra"/);

  const leader = leaderOf(cluster);
  const readLeader = async (name: string) => (await readByMember(registry, name))[leader.name];
  await eventually(async () => (await readLeader('etcd_server_is_leader')) === 1);
  await leader.kill();
  assert.deepEqual(
    await Promise.all(['kvorum_member_up', 'etcd_server_is_leader', 'etcd_server_has_leader'].map(readLeader)),
    [0, undefined, undefined],
  );
  await leader.start();
  assert.equal(await readLeader('kvorum_member_starts_total'), 2);
  assert.notEqual(await readLeader('etcd_server_is_leader'), undefined);
});

test("close() and a failed start remove the cluster's metrics from a registry, and no others", async t => {
  const registry = new Registry<RegistryContentType>();
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
  const own = new Counter({ name: 'orders', help: 'Orders.', registers: [registry] });
  const cluster = await startTestCluster(t, { members: 1, metricsRegistry: registry });
  const merged = Registry.merge([registry as Registry]);
  assert.match(await registry.metrics(), /member="m1"/);
  await cluster.close();
  assert.deepEqual(registry.getMetricsAsArray(), [own]);
  assert.doesNotMatch(await merged.metrics(), /member="m1"/);

  const other = await startTestCluster(t, { members: 1 });
  const failures: [ClusterOptions, code: string][] = [
    [{ ports: [Number(new URL(other.endpoints[0] as string).port)] }, 'KVORUM_ADDRESS_IN_USE'],
    [{ members: 1, quotaBackendBytes: 1, initialKeys: { key: 'value' } }, 'KVORUM_NO_SPACE'],
  ];
  for (const [options, code] of failures) {
    await assert.rejects(startCluster({ ...options, logLevel: 'silent', metricsRegistry: registry }), { code });
    assert.deepEqual(registry.getMetricsAsArray(), [own]);
  }
});

test('a registry takes one open cluster, and neither a rejected start nor a fork changes its metrics', async t => {
  const registry = new Registry();
  const options = { members: 1, metricsRegistry: registry };
  const dataDir = join(temporaryDirectory(t), 'data');
  const [first] = await Promise.all([
    startTestCluster(t, options),
    assert.rejects(startCluster({ ...options, dataDir }), { code: 'KVORUM_INVALID_OPTION', message: /open cluster/ }),
  ]);
  assert.ok(!existsSync(dataDir));
  await (await first.fork()).close();
  assert.deepEqual(await readByMember(registry, 'kvorum_member_up'), { m1: 1 });

  registry.clear();
  await startTestCluster(t, options);
  await first.close();
  assert.deepEqual(await readByMember(registry, 'kvorum_member_up'), { m1: 1 });
});

test("a registry that has one of the cluster's names, and a value that is no registry, are rejected", async () => {
  for (const [name, contentType] of [
    ['grpc_server_started_total', Registry.PROMETHEUS_CONTENT_TYPE],
    ['grpc_server_started', Registry.OPENMETRICS_CONTENT_TYPE],
  ] as const) {
    const registry = new Registry<RegistryContentType>();
    registry.setContentType(contentType);
    const own = new Counter({ name, help: 'Calls.', registers: [registry] });
    const expected = { code: 'KVORUM_INVALID_OPTION', message: new RegExp(`the metric ${name};`) };
    await assert.rejects(startCluster({ metricsRegistry: registry }), expected);
    assert.deepEqual(registry.getMetricsAsArray(), [own]);
  }
  for (const metricsRegistry of [prometheus, Registry, true]) {
    const expected = { code: 'KVORUM_INVALID_OPTION', message: /must be a prom-client registry/ };
    await assert.rejects(startCluster({ metricsRegistry } as unknown as ClusterOptions), expected);
  }
});
