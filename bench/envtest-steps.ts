/**
 * Starts etcd and kube-apiserver in the steps of envtest, and prints the milliseconds that this took. For
 * kubernetes-tests.ts.
 *
 *   node dist/bench/envtest-steps.js ETCD KUBE_APISERVER
 *
 * Like envtest, it runs each program with --help to discover its flags, starts etcd without fsync, polls each health
 * check every 100 ms, and then waits for the default namespace. Unlike envtest, it does not count the time to generate
 * certificates.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { freePorts } from '../src/host/endpoint/ports.js';
import { Workspace } from '../src/host/workspace/workspace.js';
import { ApiClient } from '../src/kubernetes/api-client.js';
import { issueServingCertificate, writeCredentials } from '../src/kubernetes/credentials.js';
import { DEFAULT_FLAGS } from '../src/kubernetes/flags.js';
import { type Program, runProgram } from '../src/kubernetes/program.js';

const [etcd = 'etcd', apiServer = 'kube-apiserver'] = process.argv.slice(2);
// Go's default, which kvorum would otherwise raise.
process.env.GOGC ??= '100';

const workspace = new Workspace('envtest');
const [clientPort, peerPort, apiPort] = (await freePorts(3)) as [number, number, number];
const credentials = writeCredentials(workspace, apiPort, await issueServingCertificate());
const api = new ApiClient(credentials);
const etcdUrl = `http://127.0.0.1:${clientPort}`;
const isOk = async (path: string): Promise<boolean> => (await api.send('GET', path)).status === 200;
// Loads Node's HTTP client before the clock starts.
await fetch('data:,');

const startedMs = performance.now();
spawnSync(etcd, ['--help']);
const store = runProgram(workspace, etcd, {
  'data-dir': join(workspace.directory, 'etcd'),
  'listen-client-urls': etcdUrl,
  'advertise-client-urls': etcdUrl,
  'listen-peer-urls': `http://127.0.0.1:${peerPort}`,
  'unsafe-no-fsync': true,
});
await poll(store, 100, async () => (await fetch(`${etcdUrl}/health`)).ok);
spawnSync(apiServer, ['--help']);
const server = runProgram(workspace, apiServer, {
  ...DEFAULT_FLAGS,
  ...credentials.flags,
  'etcd-servers': etcdUrl,
  'enable-priority-and-fairness': undefined,
  profiling: undefined,
});
await poll(server, 100, () => isOk('/healthz'));
await poll(server, 50, () => isOk('/api/v1/namespaces/default'));
console.log(performance.now() - startedMs);
api.close();
await workspace.close();

async function poll(program: Program, intervalMs: number, check: () => Promise<boolean>): Promise<void> {
  while (!(await check().catch(() => false))) {
    const exit = await Promise.race([program.exited, delay(intervalMs)]);
    if (exit !== undefined) throw exit;
  }
}
