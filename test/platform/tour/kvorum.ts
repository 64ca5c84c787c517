/** The installed package as the steps use it: its commands, its library and its JSON API. */
import assert from 'node:assert/strict';
import type { SpawnOptions } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { type AddressInfo, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Cluster, ClusterOptions, EtcdClient } from 'kvorum';
import { type Child, startScript } from './processes.js';

/** Flags that keep a client command from giving up on a slow machine. */
export const TIMEOUT_FLAGS = ['--dial-timeout=10m', '--command-timeout=10m'];
/** The same for `connect`. */
export const CONNECT_TIMEOUT_MS = 600_000;

const RETRY_DELAY_MS = 200;

/** Starts one of the package's commands. */
export function startCommand(name: 'kvorum' | 'kvorum-etcd', args: readonly string[], options?: SpawnOptions): Child {
  const require = createRequire(import.meta.url);
  const { bin } = require('kvorum/package.json') as { bin: Record<typeof name, string> };
  return startScript([join(dirname(require.resolve('kvorum/package.json')), bin[name]), ...args], options);
}

/** Runs `kvorum`, checks its exit code, and resolves to its output. */
export function kvorum(args: readonly string[], exitCode = 0): Promise<string> {
  return startCommand('kvorum', args).finish(exitCode);
}

/** Runs `kvorum start` with three members on free ports, and waits until it is ready. */
export async function startServer(
  flags: readonly string[],
): Promise<{ server: Child; endpoints: [string, string, string] }> {
  const server = startCommand('kvorum', ['start', '--port', '0', ...flags]);
  const { members } = JSON.parse(await waitUntilReady(server)) as { members: { endpoint: string }[] };
  return { server, endpoints: members.map(({ endpoint }) => endpoint) as [string, string, string] };
}

/** Resolves to the log line with which a server reports that it is ready. */
export async function waitUntilReady(server: Child): Promise<string> {
  return (await server.waitForOutput(/^.*ready to serve client requests.*\r?\n/m))[0];
}

/** Runs `work` with a cluster in this process, and closes the cluster. */
export async function withCluster(
  options: ClusterOptions,
  work: (cluster: Cluster, client: EtcdClient) => Promise<unknown>,
): Promise<void> {
  const { startCluster } = await import('kvorum');
  const cluster = await startCluster({ logLevel: 'error', ...options });
  try {
    await work(cluster, cluster.client());
  } finally {
    await cluster.close();
  }
}

/** Calls the JSON API. Retries while the cluster is unavailable, since a slow machine can cause an election. */
export async function post<Response>(endpoint: string, path: string, body: object = {}): Promise<Response> {
  for (; ; await delay(RETRY_DELAY_MS)) {
    const response = await fetch(`${endpoint}${path}`, { method: 'POST', body: JSON.stringify(body) });
    const text = await response.text();
    if (response.status === 503) continue;
    assert.ok(response.ok, `${path}: ${response.status} ${text}`);
    return JSON.parse(text) as Response;
  }
}

export async function put(endpoint: string, key: string, value: string): Promise<void> {
  await post(endpoint, '/v3/kv/put', { key: btoa(key), value: btoa(value) });
}

export async function get(endpoint: string, key: string): Promise<string | undefined> {
  const { kvs } = await post<{ kvs?: [{ value: string }] }>(endpoint, '/v3/kv/range', { key: btoa(key) });
  return kvs && atob(kvs[0].value);
}

/** Returns `count` different loopback URLs whose ports are free. */
export async function freeUrls(count: number): Promise<string[]> {
  const servers = Array.from({ length: count }, () => createServer().listen(0, '127.0.0.1'));
  await Promise.all(servers.map(server => once(server, 'listening')));
  const urls = servers.map(server => `http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  await Promise.all(servers.map(server => once(server.close(), 'close')));
  return urls;
}
