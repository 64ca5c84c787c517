/**
 * The command lines, readiness checks and requests of third-party test harnesses that start etcd. Only the ports, the
 * directories and, for harnesses that use etcd's default port, the variables that override it are changed.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectSocket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { connect } from 'kvorum';
import { ETCD_VERSION } from '../../../src/base/version.js';
import { freePorts } from '../../../src/host/endpoint/ports.js';
import { certificates } from '../../support/certificates.js';
import { temporaryDirectory } from '../../support/directory.js';
import { kvorumEtcd, runToEnd, type Started, startEtcdCommand } from '../../support/kvorum-etcd.js';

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
  readonly wait: (place: Place, server: Started) => Promise<unknown>;
  readonly use: (place: Place) => Promise<void>;
}

/** Polls until the server responds, like harnesses that do not read the log. */
async function until<T>(ask: () => Promise<T | undefined>): Promise<T> {
  for (;;) {
    const response = await ask().catch(() => undefined);
    if (response !== undefined) return response;
    await delay(20);
  }
}

const healthy = ({ url }: Place) =>
  until(async () => ((await fetch(`${url}/health`)).status === 200 ? true : undefined));
const portOpen = ({ port }: Place) =>
  until(async () => {
    const socket = connectSocket(port, '127.0.0.1');
    await once(socket, 'connect');
    socket.destroy();
    return true;
  });
const readyLine = (_: Place, server: Started) => server.line('ready to serve client requests');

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
    wait: ({ directory }) =>
      until(async () => {
        await putAndGet(`unix://${directory}/etcd.sock`);
        return true;
      }),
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
    wait: (_, server) => server.line('listening for client requests on'),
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
    wait: ({ url }) =>
      until(async () => {
        await putAndGet(url);
        return true;
      }),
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
    const server = startEtcdCommand(t, args(place), place.directory, variables?.(place));
    await Promise.race([wait(place, server), server.end().then(how => assert.fail(`${how}: ${server.text()}`))]);
    await use(place);
    assert.equal(await server.end('SIGTERM'), 'SIGTERM');
    for (const line of server.text().trimEnd().split('\n')) if (line !== '') JSON.parse(line);
  });
}

test('kvorum-etcd serves TLS that is configured only by variables, as apisix does', async t => {
  const place = await findPlace(t);
  const { ca, of } = await certificates();
  const url = place.url.replace('http:', 'https:');
  const server = startEtcdCommand(t, [], place.directory, {
    ETCD_LISTEN_CLIENT_URLS: url,
    ETCD_ADVERTISE_CLIENT_URLS: url,
    ETCD_CERT_FILE: of.server.certFile,
    ETCD_KEY_FILE: of.server.keyFile,
    ETCD_DATA_DIR: join(place.directory, 'etcd_data'),
  });
  await server.line('serving client traffic securely');
  await using client = connect({ endpoints: [url], tls: { ca: ca.cert } });
  await client.put('greeting', 'hello');
});

test('kvorum-etcd responds to the probes that scripts run before they start it', async t => {
  const { directory } = await findPlace(t);
  const script = `etcd() { "${process.execPath}" "${kvorumEtcd}" "$@"; }
    etcd --version | grep Version | head -n 1 | cut -d " " -f 3`;
  assert.equal(runToEnd('/bin/sh', ['-c', script], directory).stdout.trim(), ETCD_VERSION);
});

async function findPlace(t: TestContext): Promise<Place> {
  const path = temporaryDirectory(t);
  const [port = 0] = await freePorts(1);
  return { port, url: `http://127.0.0.1:${port}`, directory: path };
}
