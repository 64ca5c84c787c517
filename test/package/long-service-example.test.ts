/** Runs examples/service with the packed package and a real Prometheus. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { readOutput, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requirePeer } from '../support/peers.js';
import { Prometheus } from '../support/prometheus.js';
import { eventually } from '../support/wait.js';
import { installExample, npm } from './example.js';

const cwd = temporaryDirectory();
before(() => installExample('service', cwd));

test("the service example logs the cluster's records, and Prometheus sees a failover at its /metrics", async t => {
  if (requirePeer(t, 'prometheus') === undefined) return;
  const service = startCommand(t, process.execPath, ['server.js'], { cwd, env: { PORT: '0' } });
  const [origin = ''] = /http:[^"]+/.exec(await service.waitForLine('Server listening', 'stdout')) ?? [];
  const kvorum = (...args: string[]) => readOutput(join(cwd, 'node_modules', '.bin', 'kvorum'), args, { cwd });
  const consoleUrl = (await kvorum('console')).trim();
  assert.match(await (await fetch(consoleUrl)).text(), /<html/);

  const config = join(cwd, 'prometheus', 'prometheus.yml');
  writeFileSync(config, readFileSync(config, 'utf8').replace('127.0.0.1:3000', new URL(origin).host));
  const prometheus = await Prometheus.start(cwd, 2);
  t.after(() => prometheus.end());
  const findMembers = async (query: string) => (await prometheus.query(query)).map(({ metric }) => metric.member);
  const flag = `${origin}/flags/dark-mode`;
  // A busy machine can cause an election.
  await eventually(async () => (await fetch(flag, { method: 'PUT', body: 'on' })).status === 204);
  await eventually(
    () => findMembers('etcd_mvcc_put_total > 0 and on (instance) flag_changes_total == 1'),
    members => members.length === 3,
  );
  assert.deepEqual(await findMembers('last_over_time(process_cpu_seconds_total[5m])'), [undefined]);

  await eventually(() => kvorum('lab', 'kill', 'leader').then(Boolean, () => false));
  const [killed] = await eventually(
    () => findMembers('kvorum_member_up == 0'),
    members => members.length === 1,
  );
  await eventually(
    () => findMembers('etcd_server_is_leader == 1'),
    leaders => leaders.length === 1 && leaders[0] !== killed,
  );
  await eventually(async () => (await (await fetch(flag)).text()) === 'on');

  await kvorum('stop');
  const { code, stdout, stderr } = await service.waitForExit();
  assert.deepEqual([code, stderr], [0, '']);
  const records = stdout.split('\n').flatMap(line => (line === '' ? [] : JSON.parse(line)));
  assert.ok(records.every(({ name, level }) => name === 'flags' && typeof level === 'number'));
  assert.ok(records.some(({ msg }) => msg === consoleUrl));
  assert.ok(records.some(({ member, msg }) => member === killed && msg === 'killing the member'));
  assert.equal(records.at(-1).msg, 'closed');
});

/** Uses a registry and a logger of other versions than kvorum's, and prints what they have received. */
const OTHER_VERSIONS = `
import { Registry as Successor } from '@prometheus-io/client';
import { startCluster } from 'kvorum';
import { pino } from 'pino-8';
import { Registry as Older } from 'prom-client-14';

const openMetrics = new Successor();
openMetrics.setContentType(/** @type {never} */ (Successor.OPENMETRICS_CONTENT_TYPE));
for (const metricsRegistry of [new Older(), new Successor(), openMetrics]) {
  let hasLogged = false;
  const logger = pino({ level: 'silent' }, { write: line => void (hasLogged ||= line.includes('"member":"m1"')) });
  metricsRegistry.setDefaultLabels({ service: 'flags' });
  const cluster = await startCluster({ members: 1, metricsRegistry, logger, logLevel: 'info' });
  const series = /^kvorum_member_starts_total.*/m.exec(await metricsRegistry.metrics());
  await cluster.close();
  console.log(series?.[0], hasLogged, (await metricsRegistry.getMetricsAsJSON()).length);
}
`;

test('the service example compiles, and @prometheus-io/client, prom-client 14 and pino 8 work too', async () => {
  const packages = ['@prometheus-io/client@0.16', 'prom-client-14@npm:prom-client@14', 'pino-8@npm:pino@8'];
  await npm(cwd, ['install', '--include=dev', '--prefer-offline', '--no-audit', '--no-fund', ...packages]);
  writeFileSync(join(cwd, 'others.js'), OTHER_VERSIONS);
  await npm(cwd, ['run', 'typecheck']);
  assert.equal(
    await readOutput(process.execPath, ['others.js'], { cwd }),
    'kvorum_member_starts_total{member="m1",service="flags"} 1 true 0\n'.repeat(3),
  );
});
