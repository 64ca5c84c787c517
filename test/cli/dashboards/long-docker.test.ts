/** `kvorum dashboards` with a fake of Docker or Podman, and the real Docker Compose as a parser. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parse } from 'yaml';
import { dashboardsCommand } from '../../../src/cli/dashboards/command.js';
import { findContainerId } from '../../../src/cli/dashboards/engine.js';
import { runCommand } from '../../support/command.js';
import { packageRoot } from '../../support/package-root.js';
import { requireFile, requireMounts, requirePeer } from '../../support/peers.js';
import { runSubcommand } from '../../support/subcommand.js';
import { eventually } from '../../support/wait.js';
import { type ComposeFile, Machine, startService, targetsOf, testWithCluster } from './support.js';

const DOCKER_COMPOSE = join(packageRoot, 'node_modules', '.cache', 'compose', 'bin', 'docker-compose');

/** What `docker info` says about each kind of engine. */
const ENGINES = {
  'Docker Engine': { OSType: 'linux', OperatingSystem: 'Debian GNU/Linux 13', SecurityOptions: ['name=cgroupns'] },
  'Docker Desktop': { OSType: 'linux', OperatingSystem: 'Docker Desktop', SecurityOptions: ['name=cgroupns'] },
  'rootless Docker': { OSType: 'linux', OperatingSystem: 'Debian GNU/Linux 13', SecurityOptions: ['name=rootless'] },
  'rootless Podman': { host: { os: 'linux', security: { rootless: true } } },
};

/** Returns a Compose file as the real Docker Compose reads it. That needs no engine. */
async function readWithCompose(machine: Machine, file: string, input?: string): Promise<ComposeFile> {
  const flags = ['--project-name', 'test', '--file', file, 'config', '--format', 'json'];
  const env = { HOME: machine.root, DOCKER_HOST: 'unix:///nonexistent' };
  const { code, stdout, stderr } = await runCommand(DOCKER_COMPOSE, flags, { env, inheritsEnv: false, input });
  assert.deepEqual([code, stderr], [0, '']);
  // Compose escapes its output again.
  return JSON.parse(stdout.replaceAll('$$', '$')) as ComposeFile;
}

for (const [engine, info] of Object.entries(ENGINES)) {
  const signal = engine === 'Docker Engine' ? 'SIGINT' : 'SIGKILL';
  testWithCluster(
    `dashboards --up scrapes a TLS cluster and a service from ${engine}, and leaves no container after ${signal}`,
    { tls: { clientCertAuth: true } },
    async ({ machine, cluster, prometheus }, t) => {
      if (!requireFile(t, DOCKER_COMPOSE)) return;
      machine.installDocker(info, prometheus, 'host' in info ? 'podman' : 'docker');
      const service = await startService(t, { '/$HOME': 'orders_total 7\n' });
      const run = await machine.up('--scrape', `shop=${service}/$HOME`).ready();
      await run.untilTargets(targetsOf(cluster.members));
      await run.untilSamples('orders_total', [`shop ${service} 7`]);
      await machine.logged('data source check');

      const { text = '' } = await machine.logged('compose up');
      assert.doesNotMatch(text, /PRIVATE KEY/);
      // The fake's Prometheus would also reach the service without the relay.
      const [, relay] = /url: (\S+)\/targets/.exec(text) ?? [];
      assert.ok(text.includes(`proxy_url: ${relay}\n`));
      const { prometheus: scraper, grafana } = (parse(text) as ComposeFile).services;
      const listenHosts = [scraper.command.at(-1)?.split(/[=:]/)[1], grafana.environment.GF_SERVER_HTTP_ADDR];
      if (engine === 'Docker Engine' || engine === 'rootless Podman') {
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
      const contents = Object.values((await readWithCompose(machine, '-', text)).configs);
      for (const name of ['grafana/dashboards/cluster.json', 'prometheus/rules/alerts.yml']) {
        const shipped = readFileSync(join(packageRoot, 'dashboards', name), 'utf8');
        assert.ok(
          contents.some(({ content }) => content === shipped),
          name,
        );
      }

      await run.stop(signal);
      await eventually(
        () => machine.leftovers(),
        left => left.length === 0,
      );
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
    assert.equal(await failed.waitForExit(), 1);
    assert.match(failed.error, /cannot create[\s\S]*\nkvorum: docker compose create exited with code 1/);
    const actions = machine.readLog().map(({ program }) => program);
    assert.deepEqual(actions, ['compose create', 'compose down', 'compose create', 'compose down']);
    assert.deepEqual(machine.leftovers(), []);
    machine.env.FAKE_FAILURE = 'create and down';
    const stuck = machine.up();
    await stuck.waitForExit();
    assert.match(stuck.error, /^kvorum: cannot remove the containers; run .* down /m);
  },
);

testWithCluster('dashboards --up uses the binaries if the Docker engine is not running', {}, async ({ machine }) => {
  machine.installDocker({ ServerErrors: ['Cannot connect to the Docker daemon'] });
  const forced = machine.up('--runtime', 'docker');
  assert.equal(await forced.waitForExit(), 1);
  assert.match(forced.error, /^kvorum: .*engine is not running.*\n$/);
  assert.match((await machine.up().ready()).out, /engine is not running.*Cannot connect to the Docker daemon/);
});

testWithCluster(
  'dashboards --up in a container shares its network if the engine runs that container, and otherwise not',
  {},
  async ({ machine, cluster, prometheus }, t) => {
    const unshare = requirePeer(t, 'unshare');
    if (unshare === undefined || !requireMounts(t)) return;
    const id = 'c0ffee12'.repeat(8);
    machine.write(`containers/${id}/hostname`, 'container\n');
    const script = 'PATH=/usr/bin:/bin mount --bind "$0" /etc/hostname && exec "$@"';
    machine.wrapper = [unshare, '-m', '/bin/sh', '-c', script, machine.at('containers', id, 'hostname')];
    for (const [engine, known, network] of [
      ['Docker Desktop', id, `container:${id}`],
      ['Docker Engine', 'another', 'host'],
    ] as const) {
      machine.installDocker(ENGINES[engine], prometheus);
      machine.env.FAKE_CONTAINER = known;
      const run = await machine.up().ready();
      await run.untilTargets(targetsOf(cluster.members));
      const { text = '' } = machine.readLog().findLast(({ program }) => program === 'compose up') ?? {};
      const services = Object.values((parse(text) as ComposeFile).services);
      assert.deepEqual(
        services.map(service => [service.network_mode, service.ports]),
        [0, 1].map(() => [network, undefined]),
      );
      assert.equal(await run.stop('SIGINT'), 0);
    }
  },
);

test("findContainerId recognizes the mounts of Docker and Podman, and not those of the machine's containers", () => {
  const id = 'c0ffee12'.repeat(8);
  const find = (root: string, mountPoint: string) =>
    findContainerId(`95 85 254:0 ${root} ${mountPoint} rw - ext4 a rw\n`);
  assert.equal(find(`/var/lib/docker/containers/${id}/hostname`, '/etc/hostname'), id);
  assert.equal(find(`/containers/overlay-containers/${id}/userdata/hostname`, '/etc/hostname'), id);
  assert.equal(find('/', `/var/lib/docker/containers/${id}/mounts/shm`), undefined);
});

testWithCluster('dashboards --up names the cause if the engine is on another machine', {}, async ({ machine }) => {
  machine.installDocker(ENGINES['Docker Engine']);
  machine.env.FAKE_FAILURE = 'remote engine';
  const run = machine.up();
  assert.equal(await run.waitForExit(), 1);
  assert.match(run.error, /^kvorum: Prometheus runs, .*another machine.*--runtime binaries$/m);
  assert.deepEqual([machine.readLog().at(-1)?.program, machine.leftovers()], ['compose down', []]);
});

test('dashboards --up fails with one line without a usable program or a cluster', async t => {
  const machine = new Machine(t);
  const expectFailure = async (message: RegExp, ...flags: string[]): Promise<void> => {
    const run = machine.up(...flags);
    assert.deepEqual([await run.waitForExit(), run.error.split('\n').length], [1, 2], run.error);
    assert.match(run.error, message);
  };
  await expectFailure(/docker is not on the PATH, and prometheus is not on the PATH/);
  await expectFailure(/Metrics view.*kvorum console.*install Grafana, see https:.*install Prometheus, see https:/);
  await expectFailure(/: podman is not on the PATH;/, '--runtime', 'podman');
  machine.installDocker(ENGINES['Docker Engine']);
  await expectFailure(/no cluster is running/);
  await expectFailure(/no server is listening/, '--endpoints', `unix://${machine.at('missing')}`);
  machine.env.FAKE_COMPOSE_VERSION = '2.9.0';
  await expectFailure(/Docker Compose 2\.23\.1 or later/);
  machine.env.FAKE_COMPOSE_VERSION = '2.30.0';
  await expectFailure(/except 2\.30\.0/);
  machine.installDocker(ENGINES['rootless Podman']);
  Object.assign(machine.env, { FAKE_COMPOSE_VERSION: '2.30.1', FAKE_FAILURE: 'no socket' });
  await expectFailure(/Podman's API socket is not active/);
  assert.deepEqual([machine.readLog(), machine.leftovers()], [[], []]);
});

testWithCluster(
  'dashboards --out writes a Compose file that mounts the certificates, whatever their path or SELinux label',
  { tls: true },
  async ({ machine, cluster }, t) => {
    if (!requireFile(t, DOCKER_COMPOSE)) return;
    await runSubcommand(dashboardsCommand, '--out', machine.at('out'), '--data-dir', machine.at('kvorum.data'));
    const { services } = await readWithCompose(machine, machine.at('out/compose.yml'));
    for (const service of Object.values(services)) assert.deepEqual(service.security_opt, ['label=disable']);
    const { volumes } = services.prometheus;
    const mounts = (volumes as unknown as { source: string; target: string }[]).slice(1);
    const files = Object.values(cluster.tls?.files ?? {}).sort();
    assert.deepEqual(
      mounts.map(({ source, target }) => [source, target]).sort(),
      files.map(path => [path, path]),
    );
  },
);
