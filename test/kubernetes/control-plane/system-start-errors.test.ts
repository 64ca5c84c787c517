/** Starts of Kubernetes that fail. They use the bundle, and need no kube-apiserver. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { StartError } from 'kvorum';
import { type KubernetesOptions, startKubernetes } from 'kvorum/kubernetes';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { createFakeApiServer, HANGING_SCRIPT, isRunning, waitForFakeApiServer } from './fake-api-server.js';

const COMMON = { cacheDir: false, timeoutMs: HANG_TIMEOUT_MS } as const;

function listWorkspaces(): string[] {
  return readdirSync(tmpdir()).filter(name => name.startsWith(`kvorum-kubernetes-${process.pid}-`));
}

test("startKubernetes rejects an invalid option with the library's StartError, and names the option", async () => {
  const cases: readonly [object, string][] = [
    [{ manifest: [] }, 'manifests'],
    [{ manifests: 'config/crd' }, 'manifests'],
    [{ node: 'yes' }, 'node'],
    [{ port: 65_536 }, 'port'],
    [{ timeoutMs: Number.NaN }, 'timeoutMs'],
    [{ timeoutMs: Number.POSITIVE_INFINITY }, 'timeoutMs'],
    [{ cacheDir: true }, 'cacheDir'],
    [{ signal: new AbortController() }, 'signal'],
    [{ cluster: Promise.resolve() }, 'await'],
    [{ apiServerFlags: ['--v=2'] }, 'apiServerFlags'],
    [{ apiServerFlags: { '--v': 2 } }, '--v'],
    [{ apiServerFlags: { v: [2] } }, 'apiServerFlags.v'],
    [{ apiServerFlags: { 'etcd-prefix': '/other' } }, 'etcd-prefix'],
    [{ apiServerFlags: { bind_address: '127.0.0.2' } }, 'bind_address'],
  ];
  for (const [options, name] of cases) {
    await assert.rejects(startKubernetes(options as KubernetesOptions), error => {
      assert.ok(error instanceof StartError);
      assert.equal(error.code, 'KVORUM_INVALID_OPTION', error.message);
      assert.ok(error.message.includes(name), error.message);
      return true;
    });
  }
  await assert.rejects(startKubernetes('config/crd' as never), { code: 'KVORUM_INVALID_ARGUMENT' });
});

test('startKubernetes names the install command if kube-apiserver is missing', async t => {
  await assert.rejects(startKubernetes({ binaries: temporaryDirectory(t) }), {
    code: 'KVORUM_UNSUPPORTED_ENVIRONMENT',
    message: /kvorum kubernetes install/,
  });
});

test('a start that fails leaves nothing behind, and a running cluster usable', needsPosix('runs scripts'), async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const checkpoint = await cluster.checkpoint();
  const start = (binaries: string, options: KubernetesOptions = {}) =>
    startKubernetes({ ...COMMON, binaries, cluster, ...options });

  await t.test('an exit is reported with the last error of the log, on one line', async t => {
    const script = String.raw`printf 'Error: first\nE0101 00:00:00.0 1 run.go:72] bad \033[31m flag\nusage\n'; exit 3`;
    await assert.rejects(start(createFakeApiServer(t, script)), {
      code: 'KVORUM_KUBERNETES_EXITED',
      message: String.raw`kube-apiserver exited with code 3: bad \x1b[31m flag`,
    });
  });

  await t.test('flags reach the program as they are, without a shell', async t => {
    const binaries = createFakeApiServer(t, String.raw`printf '%s\n' "$@" > "$0.args"; exit 1`);
    const value = `a b'"; $(exit) *`;
    await assert.rejects(start(binaries, { apiServerFlags: { 'audit-log-path': value, profiling: true } }));
    const args = readFileSync(join(binaries, 'kube-apiserver.args'), 'utf8').split('\n');
    assert.deepEqual(args.filter(arg => /^--(audit-log-path|profiling|etcd-servers)=/.test(arg)).sort(), [
      `--audit-log-path=${value}`,
      `--etcd-servers=${cluster.endpoints}`,
      '--profiling=true',
    ]);
  });

  await t.test('a version that a program does not have is rejected before the program runs', async t => {
    const binaries = createFakeApiServer(t, '[ "$1" = --version ] && echo Kubernetes v1.34.10+vendor || exit 7');
    for (const name of ['kube-controller-manager', 'kube-scheduler'])
      writeFileSync(join(binaries, name), '#!/bin/sh\necho Kubernetes v1.33.0\n', { mode: 0o755 });
    const code = 'KVORUM_UNSUPPORTED_ENVIRONMENT';
    for (const version of ['1.28', '1.3', '1.34.1'])
      await assert.rejects(start(binaries, { version }), { code, message: new RegExp(`is ${version},.* 1\\.34\\.10`) });
    await assert.rejects(start(binaries, { version: '1.34', controllers: true }), {
      code,
      message: /manager is 1\.33/,
    });
    await assert.rejects(start(createFakeApiServer(t, 'exit 1'), { version: '1.34' }), { code, message: /no version/ });
    for (const version of ['1.34', 'v1.34.10', 'latest'])
      await assert.rejects(start(binaries, { version }), { code: 'KVORUM_KUBERNETES_EXITED', message: /code 7/ });
  });

  await t.test('a port that another process has taken is replaced', async t => {
    const script = `[ -e "$0.ran" ] && { echo second; exit 1; }; : > "$0.ran"
      echo 'Error: address already in use'; exit 1`;
    await assert.rejects(start(createFakeApiServer(t, script)), { message: /second$/ });
  });

  await t.test('a release that is too old is reported as such', async t => {
    for (const error of ['unknown flag: --enable-priority-and-fairness', ':8080: bind: address already in use']) {
      const starting = start(createFakeApiServer(t, `echo 'Error: ${error}'; exit 1`));
      await assert.rejects(starting, { code: 'KVORUM_KUBERNETES_EXITED', message: /install Kubernetes 1\.20/ });
    }
  });

  await t.test('a port of the options that is in use is reported', async t => {
    const server = createServer().listen(0, '127.0.0.1');
    t.after(() => server.close());
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    await assert.rejects(start(createFakeApiServer(t, 'exit 1'), { port }), { code: 'KVORUM_ADDRESS_IN_USE' });
  });

  await t.test('a start that exceeds timeoutMs fails', async t => {
    const starting = start(createFakeApiServer(t, HANGING_SCRIPT), { timeoutMs: 200 });
    await assert.rejects(starting, { code: 'KVORUM_KUBERNETES_TIMEOUT' });
  });

  await t.test('until a start is aborted, restores and a second start are rejected', async t => {
    const binaries = createFakeApiServer(t, HANGING_SCRIPT);
    const aborter = new AbortController();
    const starting = start(binaries, { signal: aborter.signal });
    const pid = await waitForFakeApiServer(binaries);
    await assert.rejects(start(binaries), { code: 'KVORUM_KUBERNETES_RUNNING' });
    await assert.rejects(checkpoint.restore(), { code: 'KVORUM_KUBERNETES_RUNNING' });
    const reason = new Error('interrupted');
    aborter.abort(reason);
    await assert.rejects(starting, reason);
    assert.equal(isRunning(pid), false);
  });

  await t.test('a cluster that needs a password is rejected', async t => {
    const { user, auth } = cluster.client();
    await user.add('root', undefined);
    await user.grantRole('root', 'root');
    await auth.enable();
    await assert.rejects(start(createFakeApiServer(t, 'exit 1')), { code: 'KVORUM_INVALID_OPTION', message: /auth/ });
  });

  assert.deepEqual(listWorkspaces(), []);
  await checkpoint.restore();

  await t.test('closing the cluster ends the start', async t => {
    const binaries = createFakeApiServer(t, HANGING_SCRIPT);
    const rejected = assert.rejects(start(binaries), { code: 'KVORUM_CLUSTER_CLOSED' });
    const pid = await waitForFakeApiServer(binaries);
    await cluster.close();
    assert.equal(isRunning(pid), false);
    await rejected;
    await assert.rejects(start(binaries), { code: 'KVORUM_CLUSTER_CLOSED' });
    assert.deepEqual(listWorkspaces(), []);
  });
});
