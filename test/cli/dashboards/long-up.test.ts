/** `kvorum dashboards --up` with changing clusters, with each way to run the servers, and when something fails. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import type { ClusterOptions } from 'kvorum';
import { parse } from 'yaml';
import { dashboardsCommand } from '../../../src/cli/dashboards.js';
import { certificates } from '../../support/certificates.js';
import { startTestCluster } from '../../support/cluster.js';
import { packageRoot } from '../../support/package-root.js';
import { requireFile, requirePeer } from '../../support/peers.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually } from '../../support/wait.js';
import { type ComposeFile, Machine, targetsOf } from './support.js';

const DOCKER_COMPOSE = join(packageRoot, 'node_modules', '.cache', 'compose', 'bin', 'docker-compose');

/** What `docker info` says about each kind of engine. */
const ENGINES = {
  'Docker Engine': { OSType: 'linux', OperatingSystem: 'Debian GNU/Linux 13', SecurityOptions: ['name=cgroupns'] },
  'Docker Desktop': { OSType: 'linux', OperatingSystem: 'Docker Desktop', SecurityOptions: ['name=cgroupns'] },
  'rootless Docker': { OSType: 'linux', OperatingSystem: 'Debian GNU/Linux 13', SecurityOptions: ['name=rootless'] },
};

/** Runs `body` on a machine that has Prometheus, and a cluster in the default data directory. */
function testWithCluster(
  title: string,
  options: ClusterOptions,
  body: (context: Awaited<ReturnType<typeof setUp>>, t: TestContext) => Promise<void>,
): void {
  test(title, async t => {
    const prometheus = requirePeer(t, 'prometheus');
    if (prometheus !== undefined) await body(await setUp(t, prometheus, options), t);
  });
}

async function setUp(t: TestContext, prometheus: string, options: ClusterOptions) {
  const machine = new Machine(t);
  machine.installPrometheus(prometheus);
  const cluster = await startTestCluster(t, { members: 1, dataDir: machine.at('kvorum.data'), ...options });
  return { machine, cluster, prometheus };
}

/** Returns a Compose file as the real Docker Compose reads it. That needs no engine. */
async function readWithCompose(machine: Machine, file: string): Promise<ComposeFile> {
  const flags = ['--project-name', 'test', '--file', file, 'config', '--format', 'json'];
  const env = { HOME: machine.root, DOCKER_HOST: 'unix:///nonexistent' };
  const { stdout, stderr } = await promisify(execFile)(DOCKER_COMPOSE, flags, { env });
  assert.equal(stderr, '');
  // Compose escapes its output again.
  return JSON.parse(stdout.replaceAll('$$', '$')) as ComposeFile;
}

testWithCluster(
  'dashboards --up follows a cluster with TLS and users through membership changes and a restart on other ports',
  { members: 3, tls: { clientCertAuth: true } },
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
  { members: 3, tls: { clientCertAuth: true } },
  async ({ cluster, prometheus }, t) => {
    const elsewhere = new Machine(t);
    elsewhere.installPrometheus(prometheus);
    const [first] = cluster.members;
    assert.ok(first);
    const files = Object.entries(cluster.tls?.files ?? {});
    const tls = files.map(([name, path]) => `--${name === 'ca' ? 'cacert' : name}=${path}`);
    const run = await elsewhere.up('--endpoints', first.endpoint, ...tls).ready();
    await run.untilTargets(targetsOf(cluster.members));
    await cluster.addMember();
    await first.kill();
    await run.untilTargets([...targetsOf([first], 0), ...targetsOf(cluster.members.slice(1))]);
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
  assert.equal(await rejected.ended, 1);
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
    assert.match(runs[0].out, /^Grafana +not found; .*https:\/\/grafana\.com/m);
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
    assert.equal(await machine.up('--out', 'out').ended, 1);
    assert.deepEqual([readFileSync(machine.at('out/compose.yml'), 'utf8'), machine.readLog()], ['mine', []]);
    const run = machine.up('--out', 'out', '--overwrite');
    assert.ok((await machine.logged('grafana')).dashboards?.includes('mine.json'));
    assert.equal(await run.stop('SIGTERM'), 0);
    assert.ok(readdirSync(machine.at('out/prometheus')).includes('targets.json'));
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
  });
}

testWithCluster(
  'dashboards --up leaves no process after kill -9, even one that ignores SIGTERM',
  {},
  async ({ machine }) => {
    machine.installGrafana();
    machine.env.FAKE_FAILURE = 'ignores SIGTERM';
    const run = await machine.up().ready();
    assert.equal(machine.leftovers().length, 4);
    await run.stop('SIGKILL');
    await eventually(() => machine.leftovers().length === 0);
  },
);

testWithCluster(
  'dashboards --up shows the output of a server that exits, and stops the other',
  {},
  async ({ machine }) => {
    machine.installGrafana();
    machine.env.FAKE_FAILURE = 'grafana';
    const run = machine.up();
    assert.equal(await run.ended, 1);
    assert.match(run.error, /the database is locked[\s\S]*\nkvorum: Grafana has exited \(code 1\)/);
    assert.deepEqual([run.out, machine.leftovers()], ['', []]);
  },
);

for (const [engine, info] of Object.entries(ENGINES)) {
  const signal = engine === 'Docker Engine' ? 'SIGINT' : 'SIGKILL';
  testWithCluster(
    `dashboards --up scrapes a TLS cluster from ${engine}, and leaves no container after ${signal}`,
    { tls: { clientCertAuth: true } },
    async ({ machine, cluster, prometheus }, t) => {
      if (!requireFile(t, DOCKER_COMPOSE)) return;
      machine.installDocker(info, prometheus);
      const run = await machine.up().ready();
      await run.untilTargets(targetsOf(cluster.members));
      await machine.logged('data source check');

      const { text = '' } = await machine.logged('compose up');
      assert.doesNotMatch(text, /PRIVATE KEY/);
      const { prometheus: scraper, grafana } = (parse(text) as ComposeFile).services;
      const listenHosts = [scraper.command.at(-1)?.split(/[=:]/)[1], grafana.environment.GF_SERVER_HTTP_ADDR];
      if (engine === 'Docker Engine') {
        assert.deepEqual([scraper.network_mode, grafana.network_mode], ['host', 'host']);
        assert.deepEqual(listenHosts, ['127.0.0.1', '127.0.0.1']);
      } else {
        const published = (['Prometheus', 'Grafana'] as const).map(name => new URL(run.urlOf(name)));
        assert.deepEqual(
          [scraper.ports, grafana.ports],
          published.map(({ host, port }) => [`${host}:${port}`]),
        );
        assert.deepEqual(listenHosts, ['0.0.0.0', '0.0.0.0']);
        // In a container with its own network, loopback is the container itself.
        assert.doesNotMatch(text, /http:\/\/127\.0\.0\.1/);
      }
      writeFileSync(machine.at('compose.yml'), text);
      const contents = Object.values((await readWithCompose(machine, machine.at('compose.yml'))).configs);
      for (const name of ['grafana/dashboards/cluster.json', 'prometheus/rules/alerts.yml']) {
        const shipped = readFileSync(join(packageRoot, 'dashboards', name), 'utf8');
        assert.ok(
          contents.some(({ content }) => content === shipped),
          name,
        );
      }

      await run.stop(signal);
      await eventually(() => machine.leftovers().length === 0);
    },
  );
}

testWithCluster(
  'dashboards --up cleans up after a failed or interrupted download of the images',
  {},
  async ({ machine }) => {
    machine.installDocker(ENGINES['Docker Engine']);
    machine.env.FAKE_FAILURE = 'slow download';
    const interrupted = machine.up();
    await machine.logged('compose create');
    assert.equal(await interrupted.stop('SIGINT'), 0);
    machine.env.FAKE_FAILURE = 'create';
    const failed = machine.up();
    assert.equal(await failed.ended, 1);
    assert.match(failed.error, /cannot create[\s\S]*\nkvorum: docker compose create has exited/);
    const actions = machine.readLog().map(({ program }) => program);
    assert.deepEqual(actions, ['compose create', 'compose down', 'compose create', 'compose down']);
    assert.deepEqual(machine.leftovers(), []);
    machine.env.FAKE_FAILURE = 'create and down';
    const stuck = machine.up();
    await stuck.ended;
    assert.match(stuck.error, /^kvorum: cannot remove the containers; run .* down /m);
  },
);

testWithCluster('dashboards --up uses the binaries if the Docker engine is not running', {}, async ({ machine }) => {
  machine.installDocker({ ServerErrors: ['Cannot connect to the Docker daemon'] });
  const forced = machine.up('--runtime', 'docker');
  assert.equal(await forced.ended, 1);
  assert.match(forced.error, /^kvorum: .*engine is not running.*\n$/);
  machine.up();
  await machine.logged('prometheus');
});

test('dashboards --up fails with one line without a usable program or a cluster', async t => {
  const machine = new Machine(t);
  const expectFailure = async (message: RegExp, ...flags: string[]): Promise<void> => {
    const run = machine.up(...flags);
    assert.deepEqual([await run.ended, run.error.split('\n').length], [1, 2], run.error);
    assert.match(run.error, message);
  };
  await expectFailure(/docker is not on the PATH, and prometheus is not on the PATH/);
  machine.installDocker(ENGINES['Docker Engine']);
  await expectFailure(/no cluster is running/);
  await expectFailure(/no server is listening/, '--endpoints', `unix://${machine.at('missing')}`);
  machine.env.FAKE_COMPOSE_VERSION = '2.9.0';
  await expectFailure(/Docker Compose 2\.23\.1 or later/);
  assert.deepEqual([machine.readLog(), machine.leftovers()], [[], []]);
});

testWithCluster(
  'dashboards --out writes a Compose file that mounts the certificates, whatever their path',
  { tls: true },
  async ({ machine, cluster }, t) => {
    if (!requireFile(t, DOCKER_COMPOSE)) return;
    await runSubcommand(dashboardsCommand, '--out', machine.at('out'), '--data-dir', machine.at('kvorum.data'));
    const { volumes } = (await readWithCompose(machine, machine.at('out/compose.yml'))).services.prometheus;
    const mounts = (volumes as unknown as { source: string; target: string }[]).slice(1);
    const files = Object.values(cluster.tls?.files ?? {}).sort();
    assert.deepEqual(
      mounts.map(({ source, target }) => [source, target]).sort(),
      files.map(path => [path, path]),
    );
  },
);
