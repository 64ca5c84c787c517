/**
 * The command lines, readiness checks and requests of third-party test harnesses that start etcd. Only the ports, the
 * directories and, for harnesses that use etcd's default port, the variables that override it are changed.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectSocket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect } from 'kvorum';
import { ETCD_VERSION } from '../../../src/base/version.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { certificates } from '../../support/certificates.js';
import { KVORUM_ETCD, type RunningCommand, readOutput, startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { eventuallyResolves } from '../../support/wait.js';

interface Place {
  readonly port: number;
  readonly url: string;
  readonly directory: string;
}

interface Harness {
  readonly name: string;
  readonly args: (place: Place) => readonly string[];
  readonly variables?: (place: Place) => NodeJS.ProcessEnv;
  /** The harness's readiness check. */
  readonly wait: (place: Place, server: RunningCommand) => Promise<unknown>;
  readonly use: (place: Place) => Promise<void>;
}

const healthy = ({ url }: Place) =>
  eventuallyResolves(async () => assert.equal((await fetch(`${url}/health`)).status, 200));
const portOpen = ({ port }: Place) =>
  eventuallyResolves(async () => {
    const socket = connectSocket(port, '127.0.0.1');
    await once(socket, 'connect');
    socket.destroy();
  });
const readyLine = (_: Place, server: RunningCommand) => server.waitForLine('ready to serve client requests');

async function putAndGet(endpoint: string): Promise<void> {
  await using client = connect({ endpoints: [endpoint] });
  await client.put('greeting', 'hello');
  assert.equal((await client.get('greeting'))?.value, 'hello');
}

const onOwnPort = ({ url }: Place) => ({ ETCD_LISTEN_CLIENT_URLS: url, ETCD_ADVERTISE_CLIENT_URLS: url });

const harnesses: readonly Harness[] = [
  {
    name: 'envtest of controller-runtime',
    args: ({ url, directory }) => [
      `--advertise-client-urls=${url}`,
      `--data-dir=${directory}`,
      `--listen-client-urls=${url}`,
      '--listen-peer-urls=http://localhost:0',
      '--unsafe-no-fsync=true',
    ],
    wait: healthy,
    use: ({ url }) => putAndGet(url),
  },
  {
    name: 'local-up-cluster of kubernetes',
    args: ({ url, directory }) => [
      '--advertise-client-urls',
      url,
      '--data-dir',
      directory,
      '--listen-client-urls',
      url,
      '--log-level=warn',
    ],
    wait: healthy,
    use: async ({ url }) => {
      const body = '{"key": "X3Rlc3Q=", "value": ""}';
      const response = await fetch(`${url}/v3/kv/put`, { method: 'POST', body });
      assert.equal(response.status, 200);
    },
  },
  {
    name: 'integration tests of kubernetes',
    args: ({ directory }) => [
      '--data-dir',
      directory,
      '--listen-client-urls',
      `unix://${directory}/etcd.sock`,
      '--advertise-client-urls',
      'http://127.0.0.111:0',
      '--listen-peer-urls',
      'http://127.0.0.1:0',
      '-log-level',
      'warn',
      '--quota-backend-bytes',
      '8589934592',
    ],
    wait: ({ directory }) => eventuallyResolves(() => putAndGet(`unix://${directory}/etcd.sock`)),
    use: ({ directory }) => putAndGet(`unix://${directory}/etcd.sock`),
  },
  {
    name: 'end-to-end tests of etcd, one member',
    args: ({ url, directory }) => [
      '--name',
      'test-0',
      '--listen-client-urls',
      url,
      '--advertise-client-urls',
      url,
      '--listen-peer-urls',
      'http://localhost:20001',
      '--initial-advertise-peer-urls',
      'http://localhost:20001',
      '--initial-cluster-token',
      'new',
      '--data-dir',
      directory,
      '--snapshot-count',
      '10000',
      '--initial-cluster',
      'test-0=http://localhost:20001',
      '--initial-cluster-state',
      'new',
    ],
    wait: readyLine,
    use: ({ url }) => putAndGet(url),
  },
  {
    name: 'jetcd-launcher',
    args: ({ port, directory }) => [
      '--name',
      'etcd0',
      '--advertise-client-urls',
      `http://0.0.0.0:${port}`,
      '--listen-client-urls',
      `http://0.0.0.0:${port}`,
      '--data-dir',
      directory,
    ],
    wait: readyLine,
    use: ({ url }) => putAndGet(url),
  },
  {
    name: 'testcontainers-go',
    args: ({ port, directory }) => [
      '--name=default',
      `--listen-client-urls=http://0.0.0.0:${port}`,
      `--advertise-client-urls=http://0.0.0.0:${port}`,
      `--data-dir=${directory}`,
    ],
    wait: portOpen,
    use: ({ url }) => putAndGet(url),
  },
  {
    name: 'pifpaf',
    args: ({ url, directory }) => [
      '--data-dir',
      directory,
      '--listen-peer-urls',
      'http://localhost:2380',
      '--listen-client-urls',
      url,
      '--advertise-client-urls',
      url,
    ],
    wait: (_, server) => server.waitForLine('listening for client requests on'),
    use: ({ url }) => putAndGet(url),
  },
  {
    name: 'patroni',
    args: ({ directory }) => ['--enable-v2=true', '--data-dir', directory],
    variables: onOwnPort,
    wait: portOpen,
    use: ({ url }) => putAndGet(url),
  },
  {
    name: 'vault',
    args: ({ url, directory }) => [
      '--name',
      's1',
      '--data-dir',
      directory,
      '--listen-client-urls',
      url,
      '--advertise-client-urls',
      url,
      '--listen-peer-urls',
      'http://0.0.0.0:2380',
      '--initial-advertise-peer-urls',
      'http://0.0.0.0:2380',
      '--initial-cluster',
      's1=http://0.0.0.0:2380',
      '--initial-cluster-token',
      'tkn',
      '--initial-cluster-state',
      'new',
      '--log-level',
      'info',
      '--logger',
      'zap',
      '--log-outputs',
      'stderr',
      '--enable-v2',
    ],
    wait: ({ url }) => eventuallyResolves(() => putAndGet(url)),
    use: ({ url }) => putAndGet(url),
  },
  {
    name: 'm3',
    args: ({ url }) => [
      '--name',
      'node1',
      '--listen-peer-urls',
      'http://0.0.0.0:2380',
      '--initial-advertise-peer-urls',
      'http://127.0.0.1:2380',
      '--listen-client-urls',
      url,
      '--advertise-client-urls',
      url,
      '--initial-cluster',
      'node1=http://127.0.0.1:2380',
    ],
    wait: portOpen,
    use: async ({ url }) => {
      await using client = connect({ endpoints: [url] });
      const members = await client.memberList();
      assert.deepEqual(
        members.map(({ name, clientUrls }) => [name, clientUrls]),
        [['node1', [url]]],
      );
    },
  },
];

for (const { name, args, variables, wait, use } of harnesses) {
  test(name, async t => {
    const place = await findPlace(t);
    const server = startIn(t, place, args(place), variables?.(place));
    await Promise.race([wait(place, server), server.closed.then(() => assert.fail(`${server}`))]);
    await use(place);
    assert.equal((await server.stop('SIGTERM')).signal, 'SIGTERM');
    for (const line of server.stderr.trimEnd().split('\n')) if (line !== '') JSON.parse(line);
  });
}

test('kvorum-etcd serves TLS that is configured only by variables, as apisix does', async t => {
  const place = await findPlace(t);
  const { ca, of } = await certificates();
  const url = place.url.replace('http:', 'https:');
  const server = startIn(t, place, [], {
    ETCD_LISTEN_CLIENT_URLS: url,
    ETCD_ADVERTISE_CLIENT_URLS: url,
    ETCD_CERT_FILE: of.server.certFile,
    ETCD_KEY_FILE: of.server.keyFile,
    ETCD_DATA_DIR: join(place.directory, 'etcd_data'),
  });
  await server.waitForLine('serving client traffic securely');
  await using client = connect({ endpoints: [url], tls: { ca: ca.cert } });
  await client.put('greeting', 'hello');
});

test('kvorum-etcd responds to the probes that scripts run before they start it', async t => {
  const { directory } = await findPlace(t);
  const script = `etcd() { "${process.execPath}" "${KVORUM_ETCD}" "$@"; }
    etcd --version | grep Version | head -n 1 | cut -d " " -f 3`;
  assert.equal((await readOutput('/bin/sh', ['-c', script], { cwd: directory })).trim(), ETCD_VERSION);
});

async function findPlace(t: TestContext): Promise<Place> {
  const path = temporaryDirectory(t);
  const [port = 0] = await freePorts(1);
  return { port, url: `http://127.0.0.1:${port}`, directory: path };
}

function startIn(
  t: TestContext,
  { directory }: Place,
  args: readonly string[],
  env?: NodeJS.ProcessEnv,
): RunningCommand {
  return startCommand(t, process.execPath, [KVORUM_ETCD, ...args], { cwd: directory, env });
}
