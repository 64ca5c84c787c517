/** Runs examples/service with the packed package: with a real Prometheus, and under tools that reload it. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { findRunningCluster } from '../../src/cli/connect/running-cluster.js';
import { pages } from '../docs/pages.js';
import { readOutput, startCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requirePeer } from '../support/peers.js';
import { OWN_RESERVATIONS_ENV, reservePortOf } from '../support/ports.js';
import { Prometheus } from '../support/prometheus.js';
import { eventually } from '../support/wait.js';
import { installExample, npm } from './example.js';

const cwd = temporaryDirectory();
before(async () => {
  await installExample('service', cwd);
  const packages = ['vite@8', '@prometheus-io/client@0.16', 'prom-client-14@npm:prom-client@14', 'pino-8@npm:pino@8'];
  await npm(cwd, ['install', '--include=dev', '--prefer-offline', '--no-audit', '--no-fund', ...packages]);
});

/** Returns the block of the guide that contains `text`. */
function readBlock(text: string): string {
  const { blocks } = pages.find(({ path }) => path === 'docs/application.md') ?? assert.fail();
  return blocks.find(block => block.text.includes(text))?.text ?? assert.fail(`no block has ${text}`);
}

/** Returns the URLs of the members and the console in `folder`, and keeps other tests from their ports. */
async function readUrls(t: TestContext, folder: string): Promise<string[]> {
  const { members, labUrl = '' } = (await findRunningCluster(join(folder, 'kvorum.data'))) ?? assert.fail('no cluster');
  const urls = [...members.flatMap(({ clientUrls }) => clientUrls), labUrl];
  for (const url of urls) await reservePortOf(t, url);
  return urls;
}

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
    () => findMembers('etcd_mvcc_put_total{job="etcd"} > 0 and on () flag_changes_total{job="flags"} == 1'),
    members => members.length === 3,
  );
  assert.deepEqual(await findMembers('last_over_time(process_cpu_seconds_total[5m])'), [undefined]);

  await eventually(() => kvorum('lab', 'kill', 'leader').then(Boolean, () => false));
  const [killed] = await eventually(
    () => findMembers('ALERTS{alertname="KvorumMemberDown"} and on (instance) up == 0'),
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
  assert.ok(records.every(({ pid, level }) => pid === service.pid && typeof level === 'number'));
  assert.ok(records.some(({ msg }) => msg === consoleUrl));
  assert.ok(records.some(({ member, msg }) => member === killed && msg === 'killing the member'));
  assert.equal(records.at(-1).msg, 'closed');
});

test("under node --watch, the example has the guide's module, and a save keeps its data, ports and console", async t => {
  assert.ok(readFileSync(join(cwd, 'cluster.js'), 'utf8').endsWith(readBlock('reuse: true')));
  const service = startCommand(t, process.execPath, ['--watch', 'server.js'], {
    cwd,
    env: { PORT: '0', ...OWN_RESERVATIONS_ENV },
    detached: true,
  });
  const waitForStart = (count: number) =>
    service.waitFor(
      `start ${count}`,
      () => [...service.stdout.matchAll(/Server listening at (http:[^"]+)/g)][count - 1]?.[1],
    );
  const origin = await waitForStart(1);
  await eventually(async () => (await fetch(`${origin}/flags/saved`, { method: 'PUT', body: 'on' })).status === 204);
  const urls = await readUrls(t, cwd);
  for (const count of [2, 3]) {
    appendFileSync(join(cwd, 'cluster.js'), '// saved\n');
    const flag = `${await waitForStart(count)}/flags/saved`;
    await eventually(async () => (await (await fetch(flag)).text()) === 'on');
    assert.deepEqual(await readUrls(t, cwd), urls);
  }
});

/** Vite's development server, with a handler that it loads for each request, as frameworks do. */
const VITE_SERVER = `
import { createServer, createServerModuleRunner } from 'vite';

const vite = await createServer({
  logLevel: 'error',
  server: { host: '127.0.0.1', port: 0 },
  plugins: [{
    name: 'handler',
    configureServer(server) {
      const runner = createServerModuleRunner(server.environments.ssr);
      server.middlewares.use(async (_, response) => {
        const body = await runner.import('/handler.js').then(({ handle }) => handle()).catch(({ code }) => ({ code }));
        response.end(JSON.stringify(body));
      });
    },
  }],
});
await vite.listen();
console.log('listening at', vite.resolvedUrls.local[0]);
`;

/** Clears the registry when it is reloaded, as an application must that creates metrics. */
const createViteHandler = (version: number) => `
import { register } from 'prom-client';
import { getCluster, logger } from './cluster.js';
import { readMetrics, setFlag } from './flags.js';

register.clear();
export async function handle() {
  const cluster = await getCluster();
  globalThis.firstCluster ??= cluster;
  await setFlag('version', '${version}');
  const membersUp = (await readMetrics()).match(/^kvorum_member_up.* 1$/gm)?.length;
  return { version: ${version}, name: logger.bindings().name, isFirst: cluster === globalThis.firstCluster, membersUp };
}`;

test("under Vite, the guide's modules keep their cluster, series and log at a save, and reject another option", async t => {
  const root = join(cwd, 'vite');
  mkdirSync(root);
  const save = (name: string, text: string) => writeFileSync(join(root, name), text);
  const module = readBlock('reuse: true');
  const saveModule = (name: string) => save('cluster.js', module.replace('pino()', `pino({ name: '${name}' })`));
  save('server.js', VITE_SERVER);
  save('cluster.js', module);
  save('flags.js', readBlock('setFlag'));
  save('handler.js', createViteHandler(1));
  const vite = startCommand(t, process.execPath, ['server.js'], { cwd: root });
  const [url = ''] = /http:\S+/.exec(await vite.waitForLine('listening at', 'stdout')) ?? [];
  // The watcher misses a save that precedes its first scan, or that closely follows another one.
  const saveUntil = (expected: object, saveFiles: () => void) =>
    eventually(
      async () => {
        const body = await (await fetch(url)).json();
        if (!isDeepStrictEqual(body, expected)) saveFiles();
        return body;
      },
      body => isDeepStrictEqual(body, expected),
    );
  for (const version of [1, 2, 3]) {
    await saveUntil({ version, name: `v${version}`, isFirst: true, membersUp: 3 }, () => {
      saveModule(`v${version}`);
      save('handler.js', createViteHandler(version));
    });
  }
  await saveUntil({ code: 'KVORUM_INVALID_OPTION' }, () =>
    save('cluster.js', module.replace('lab: true', 'lab: false')),
  );
  await saveUntil({ version: 3, name: 'last', isFirst: true, membersUp: 3 }, () => saveModule('last'));
  await readOutput(join(cwd, 'node_modules', '.bin', 'kvorum'), ['lab', 'kill', 'm1'], { cwd: root });
  await vite.waitForLine(/"name":"last".*"member":"m1".*"killing the member"/, 'stdout');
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
  writeFileSync(join(cwd, 'others.js'), OTHER_VERSIONS);
  await npm(cwd, ['run', 'typecheck']);
  assert.equal(
    await readOutput(process.execPath, ['others.js'], { cwd }),
    'kvorum_member_starts_total{member="m1",service="flags"} 1 true 0\n'.repeat(3),
  );
});
