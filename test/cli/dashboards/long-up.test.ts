/** `kvorum dashboards --up` with the real Prometheus and a fake Grafana: changing clusters, and failures. */
import assert from 'node:assert/strict';
import { appendFileSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { dashboardsCommand } from '../../../src/cli/dashboards/command.js';
import { listFiles } from '../../../src/cli/dashboards/templates.js';
import { certificates } from '../../support/certificates.js';
import { followerOf, startTestCluster } from '../../support/cluster.js';
import { readDashboards } from '../../support/dashboards.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requirePeer } from '../../support/peers.js';
import { needsLinux } from '../../support/platform.js';
import { Prometheus } from '../../support/prometheus.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually } from '../../support/wait.js';
import { checkPanels } from './panels.js';
import { Machine, setUp, startService, targetsOf, testWithCluster } from './support.js';

test(
  'dashboards --up scrapes the cluster of its folder, prints the URLs, and leaves nothing after Ctrl-C',
  needsLinux('reads /proc'),
  async t => {
    const prometheus = requirePeer(t, 'prometheus');
    if (prometheus === undefined) return;
    const machine = new Machine(t);
    machine.installPrometheus(prometheus);
    machine.installGrafana();
    machine.env.GF_DATABASE_URL = 'postgres://the-users-own';
    const cluster = await startTestCluster(t, { members: 3, dataDir: machine.at('kvorum.data') });
    const before = readdirSync(machine.root);

    const run = await machine.up().ready();
    assert.ok((await fetch(`${run.urlOf('Grafana')}/api/health`)).ok);
    await run.untilTargets(targetsOf(cluster.members));
    const [sample] = await run.query('etcd_server_has_leader{member="m2"}');
    assert.match(sample?.metric.cluster ?? '', /^up-HOME-it-s-[\da-f]{6}$/);
    const targets = await (await fetch(`${run.urlOf('Prometheus')}/api/v1/targets`)).text();
    assert.equal(targets.match(/"scrapeInterval":"1s"/g)?.length, 3);

    const { settings = {}, dashboards } = await machine.logged('grafana');
    assert.deepEqual(dashboards, [...readDashboards().keys()]);
    assert.deepEqual([settings.GF_SERVER_HTTP_ADDR, settings.GF_DATABASE_URL], ['127.0.0.1', undefined]);
    for (const name of ['REPORTING_ENABLED', 'CHECK_FOR_UPDATES', 'CHECK_FOR_PLUGIN_UPDATES']) {
      assert.equal(settings[`GF_ANALYTICS_${name}`], 'false', name);
    }
    assert.ok(run.out.includes(`admin, ${settings.GF_SECURITY_ADMIN_PASSWORD})`));
    await machine.logged('data source check');
    await checkPanels(run, cluster);

    assert.equal(await run.stop('SIGINT'), 0);
    assert.deepEqual(machine.leftovers(), []);
    assert.deepEqual(readdirSync(machine.root), before);
  },
);
test('dashboards --out lets Prometheus scrape a cluster that requires client certificates, and copies no key', async t => {
  if (requirePeer(t, 'prometheus') === undefined) return;
  const directory = temporaryDirectory(t);
  const [dataDir, out] = [join(directory, 'the $HOME #1'), join(directory, 'out')];
  await startTestCluster(t, { members: 1, dataDir, tls: { clientCertAuth: true } });
  await runSubcommand(dashboardsCommand, '--out', out, '--data-dir', dataDir);
  for (const name of listFiles(out, '.')) assert.doesNotMatch(readFileSync(join(out, name), 'utf8'), /PRIVATE KEY/);
  const prometheus = await Prometheus.start(out);
  try {
    await eventually(
      () => prometheus.query('up{member="m1", cluster=~"the-HOME-1-.+"} == 1'),
      samples => samples.length === 1,
    );
  } finally {
    await prometheus.end();
  }
});

testWithCluster(
  'dashboards --up follows a cluster with TLS and users through membership changes and a restart on other ports',
  { members: 3, strictReconfigCheck: false, tls: { clientCertAuth: true } },
  async ({ machine, cluster }, t) => {
    const { user, auth } = cluster.client();
    await user.add('root', 'secret');
    await user.grantRole('root', 'root');
    await auth.enable();
    const run = await machine.up().ready();
    await run.untilTargets(targetsOf(cluster.members));
    const [before] = await run.query('up');

    const added = await cluster.addMember();
    await run.untilTargets(targetsOf(cluster.members));
    await cluster.removeMember(added);
    const members = cluster.members.filter(({ name }) => name !== added.name);
    await run.untilTargets(targetsOf(members));

    const stopped = targetsOf(members, 0);
    await cluster.close();
    await run.untilTargets(stopped);
    // The new cluster has another CA.
    rmSync(machine.at('kvorum.data'), { recursive: true });
    const next = await startTestCluster(t, { members: 1, dataDir: machine.at('kvorum.data'), tls: true });
    await run.untilTargets(targetsOf(next.members));
    assert.equal((await run.query('up'))[0]?.metric.cluster, before?.metric.cluster);
    assert.match(run.error, /^cannot scrape m1: .*\n[\s\S]*^scraping m1 again$/m);
  },
);

testWithCluster(
  'dashboards --up --endpoints finds an added member, and keeps a killed one as a target that is down',
  { members: 3, strictReconfigCheck: false, tls: { clientCertAuth: true } },
  async ({ cluster, prometheus }, t) => {
    const elsewhere = new Machine(t);
    elsewhere.installPrometheus(prometheus);
    const first = followerOf(cluster);
    const files = Object.entries(cluster.tls?.files ?? {});
    const tls = files.map(([name, path]) => `--${name === 'ca' ? 'cacert' : name}=${path}`);
    const run = await elsewhere.up('--endpoints', first.endpoint, ...tls).ready();
    assert.doesNotMatch(run.out, /kvorum console/);
    await run.untilTargets(targetsOf(cluster.members));
    await cluster.addMember();
    await first.kill();
    await run.untilTargets([
      ...targetsOf([first], 0),
      ...targetsOf(cluster.members.filter(member => member !== first)),
    ]);
  },
);

test("dashboards --up asks for a client certificate if a cluster with the user's certificates requires one", async t => {
  const prometheus = requirePeer(t, 'prometheus');
  if (prometheus === undefined) return;
  const { ca, of } = await certificates();
  const { certFile, keyFile } = of.server;
  const tls = { certFile, keyFile, trustedCaFile: ca.certFile, clientCertAuth: true };
  const { machine, cluster } = await setUp(t, prometheus, { tls });
  const rejected = machine.up();
  assert.equal(await rejected.waitForExit(), 1);
  assert.match(rejected.error, /^kvorum: cannot scrape the cluster .*--cert and --key.*\n$/);
  const run = await machine.up('--cert', of.client.certFile, '--key', of.client.keyFile).ready();
  await run.untilTargets(targetsOf(cluster.members));
});

testWithCluster(
  'dashboards --up runs twice at once without Grafana, and names two clusters differently',
  {},
  async ({ machine, cluster }, t) => {
    const socket = `unix://${machine.at('s')}`;
    const other = await startTestCluster(t, {
      members: 1,
      dataDir: machine.at('b/kvorum.data'),
      listenClientUrls: [socket],
    });
    const runs = [machine.up(), machine.up(), machine.up('--data-dir', 'b/kvorum.data')] as const;
    await Promise.all(runs.map(run => run.ready()));
    assert.match(runs[0].out, /^Grafana +not found; .*https:\/\/grafana\.com.*\n +.*docker is not on the PATH\n/m);
    assert.match(runs[0].out, /Metrics view.*kvorum console prints/);
    assert.match(runs[2].out, /kvorum console --data-dir b\/kvorum\.data prints/);
    assert.equal(await runs[0].stop('SIGHUP'), 0);
    await runs[1].untilTargets(targetsOf(cluster.members));
    await runs[2].untilTargets(targetsOf(other.members));
    const names = runs.map(({ out }) => /^Cluster +(\S+)/m.exec(out)?.[1]);
    assert.deepEqual([names[0] === names[1], names[1] === names[2]], [true, false]);
  },
);

testWithCluster(
  "dashboards --up --out also loads the user's dashboards, and starts nothing if a file of the user is in the way",
  {},
  async ({ machine }) => {
    machine.installGrafana();
    machine.write('out/compose.yml', 'mine');
    machine.write('out/grafana/dashboards/mine.json', '{}');
    assert.equal(await machine.up('--out', 'out').waitForExit(), 1);
    assert.deepEqual([readFileSync(machine.at('out/compose.yml'), 'utf8'), machine.readLog()], ['mine', []]);
    const run = machine.up('--out', 'out', '--overwrite');
    assert.ok((await machine.logged('grafana')).dashboards?.includes('mine.json'));
    assert.equal(await run.stop('SIGTERM'), 0);
    assert.ok(readdirSync(machine.at('out/prometheus')).includes('targets.json'));
  },
);

testWithCluster(
  "dashboards --up --scrape forms one job of each name, reports a failing target, and drops the members' series",
  {},
  async ({ machine }, t) => {
    const embedded = 'etcd_server_has_leader{member="m1"} 0\n';
    const pages: Record<string, string> = { '/metrics': `orders_total 1\n${embedded}`, '/more': 'orders_total 2\n' };
    const [first, second] = [await startService(t, pages), await startService(t, pages)];
    const targets = [`shop=${first}`, `shop=${first}/more`, `shop=${second}`, `late=${second}/late`];
    const run = await machine.up(...targets.map(target => `--scrape=${target}`)).ready();
    assert.ok(run.out.includes(`\nJob         shop (${first}, ${second})\nJob         late (${second})\n`), run.out);
    await run.untilSamples('orders_total', [`shop ${first}/metrics 1`, `shop ${first}/more 2`, `shop ${second} 1`]);
    await run.untilSamples('up{job="late"}', [`late ${second} 0`]);
    assert.deepEqual(await run.query('etcd_server_has_leader{job!="etcd"}'), []);
    await eventually(() => run.error.includes(`cannot scrape http://${second}/late: `));
    pages['/late'] = 'orders_total 3\n';
    await run.untilSamples('up{job="late"}', [`late ${second} 1`]);
    await eventually(() => run.error.includes(`scraping http://${second}/late again\n`));
  },
);

testWithCluster(
  'dashboards --up --out scrapes a job that the user has added to the files, and so does a Prometheus of the user',
  {},
  async ({ machine }, t) => {
    const service = await startService(t, { '/metrics': 'orders_total 1\n', '/metrics?all=1': 'orders_total 2\n' });
    const flags = ['--out', machine.at('out'), '--data-dir', machine.at('kvorum.data')];
    await runSubcommand(dashboardsCommand, ...flags, '--scrape', `no=${service}`);
    const job = `  - { job_name: mine, params: { all: ["1"] }, static_configs: [{ targets: ["${service}"] }] }\n`;
    appendFileSync(machine.at('out/prometheus/prometheus.yml'), job);
    const run = await machine.up(...flags).ready();
    await run.untilSamples('orders_total', [`no ${service} 1`, `mine ${service} 2`]);
    const prometheus = await Prometheus.start(machine.at('out'));
    try {
      await eventually(
        () => prometheus.query('orders_total{job="no"} == 1 or orders_total{job="mine"} == 2'),
        samples => samples.length === 2,
      );
    } finally {
      await prometheus.end();
    }
  },
);

for (const [layout, program, home, plugins, words] of [
  ['Debian', 'usr/sbin/grafana-server', 'usr/share/grafana', 'public/app/plugins/datasource', []],
  ['Homebrew', 'Cellar/grafana/13/bin/grafana', 'Cellar/grafana/13/share/grafana', 'none', ['server']],
] as const) {
  testWithCluster(`dashboards --up finds Grafana's home in the layout of ${layout}`, {}, async ({ machine }) => {
    machine.installGrafana(program, home, plugins);
    machine.up();
    const { args = [], settings } = await machine.logged('grafana');
    assert.deepEqual(args.slice(0, -1), [...words, `--homepath=${machine.at(home)}`]);
    // Grafana may download only if it lacks the Prometheus plugin.
    assert.equal(settings?.GF_PLUGINS_PREINSTALL_DISABLED, String(plugins !== 'none'));
    assert.equal(settings?.GF_PLUGINS_PREINSTALL_SYNC, plugins === 'none' ? 'prometheus' : undefined);
  });
}

testWithCluster(
  "dashboards --up prints Grafana's URL only when its data source works, and fails if Grafana exits afterward",
  {},
  async ({ machine }) => {
    machine.installGrafana('grafana/bin/grafana', 'grafana', 'none');
    machine.env.FAKE_FAILURE = 'slow data source';
    const run = await machine.up().ready();
    assert.ok(machine.readLog().some(({ program }) => program === 'data source check'));
    assert.ok((await fetch(`${run.urlOf('Grafana')}/api/health`)).ok);
    process.kill((await machine.logged('grafana')).pid as number, 'SIGKILL');
    assert.equal(await run.waitForExit(), 1);
    assert.match(run.error, /^kvorum: Grafana was ended by SIGKILL/m);
  },
);

testWithCluster(
  'dashboards --up runs Prometheus alone if Grafana cannot download its plugin',
  {},
  async ({ machine, cluster }) => {
    machine.installGrafana('grafana/bin/grafana', 'grafana', 'none');
    machine.env.FAKE_FAILURE = 'offline';
    const run = await machine.up().ready();
    assert.match(run.out, /^Grafana +exited with code 1, .*grafana\.com.*--runtime$/m);
    await run.untilTargets(targetsOf(cluster.members));
    assert.equal(await run.stop('SIGINT'), 0);
    assert.match(run.error, /failed to install plugin/);
    assert.deepEqual(machine.leftovers(), []);
  },
);

testWithCluster(
  'dashboards --up starts Grafana 9, which cannot check its data source, offline and without a warning',
  {},
  async ({ machine }) => {
    machine.installGrafana('grafana/bin/grafana', 'grafana', 'public/app/plugins/datasource');
    Object.assign(machine.env, { FAKE_FAILURE: 'offline', FAKE_GRAFANA_VERSION: '9.2.10' });
    const run = await machine.up().ready();
    assert.ok((await fetch(`${run.urlOf('Grafana')}/api/health`)).ok);
    assert.equal(await run.stop('SIGINT'), 0);
    assert.doesNotMatch(run.error, /warning|download/);
  },
);

testWithCluster(
  'dashboards --up leaves no process after kill -9, even one that ignores SIGTERM',
  {},
  async ({ machine }) => {
    machine.installGrafana();
    machine.env.FAKE_FAILURE = 'ignores SIGTERM';
    const run = await machine.up().ready();
    assert.equal(machine.leftovers().length, 4);
    await run.stop('SIGKILL');
    await eventually(
      () => machine.leftovers(),
      left => left.length === 0,
    );
  },
);

testWithCluster(
  'dashboards --up shows the output of a server that exits, and stops the other',
  {},
  async ({ machine }) => {
    machine.installGrafana();
    machine.env.FAKE_FAILURE = 'grafana';
    const run = machine.up();
    assert.equal(await run.waitForExit(), 1);
    assert.match(run.error, /the database is locked[\s\S]*\nkvorum: Grafana exited with code 1/);
    assert.deepEqual([run.out, machine.leftovers()], ['', []]);
  },
);
