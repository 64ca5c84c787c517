/** Runs the mirror of `migrate --live` in the test's process, and reads the files of `migrate --out`. */
import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { parse } from 'yaml';
import { type MirrorOptions, mirror } from '../../../src/cli/migrate/live/mirror.js';
import { type Channel, EtcdClient } from '../../../src/client/client.js';
import { connect } from '../../../src/client/connect.js';
import type { Method } from '../../../src/wire/methods.js';
import { startTestCluster } from '../../support/cluster.js';
import { withDeadline } from '../../support/wait.js';

type Options = Pick<MirrorOptions, 'source' | 'target'> & Partial<MirrorOptions>;

/** Returns a client that is closed after the test. */
export function connectFor(t: TestContext, endpoints: readonly string[]): EtcdClient {
  const client = connect({ endpoints });
  t.after(() => client.close());
  return client;
}

/** Starts a cluster of one member, and returns its endpoint and a client. */
export async function startSingle(t: TestContext, options: ClusterOptions = {}) {
  const cluster = await startTestCluster(t, { members: 1, ...options });
  return { endpoint: cluster.endpoints[0] as string, client: connectFor(t, cluster.endpoints) };
}

/** Starts a source, fills it, and starts a target from its snapshot. */
export async function restoredPair(t: TestContext, fill: (source: EtcdClient) => Promise<unknown>) {
  const { client: source, endpoint } = await startSingle(t, { bcryptCost: 4 });
  await fill(source);
  const { client: target } = await startSingle(t, { bcryptCost: 4, token: 'target', from: endpoint });
  return { source, target, snapshotRevision: (await source.status()).revision };
}

export async function emptyPair(t: TestContext, targetOptions: ClusterOptions = {}) {
  const [source, target] = await Promise.all([startSingle(t), startSingle(t, { token: 'target', ...targetOptions })]);
  return { source: source.client, target: target.client };
}

/** Returns a client whose unary calls go through `intercept`. */
export function intercepted(
  { channel }: EtcdClient,
  intercept: (method: Method, send: () => Promise<Uint8Array>) => Promise<Uint8Array>,
): EtcdClient {
  const wrapper: Channel = {
    unary: (method, request, options) => intercept(method, () => channel.unary(method, request, options)),
    stream: (...args) => channel.stream(...args),
  };
  return new EtcdClient(wrapper);
}

/** Copies, verifies and ends, as after an immediate Ctrl-C. */
export function mirrorOnce(options: Options) {
  return startMirror({ ...options, stop: AbortSignal.abort() }).result;
}

export function startMirror(options: Options) {
  const stop = new AbortController();
  const lines: string[] = [];
  const events = new EventEmitter();
  const log = (line: string): void => {
    lines.push(line);
    events.emit('line');
  };
  const defaults = { mayOverwrite: false, comparesAuth: true, quietMs: 0, snapshotRevision: undefined };
  const result = mirror({ ...defaults, stop: stop.signal, log, ...options });
  result.catch(() => {});
  return {
    lines,
    result,
    /** Resolves when a line has matched; rejects if the mirror ends first. */
    async logged(pattern: RegExp): Promise<void> {
      const search = async () => {
        while (!lines.some(line => pattern.test(line))) {
          await Promise.race([once(events, 'line'), result.then(() => assert.fail(lines.join('\n')))]);
        }
      };
      await withDeadline(search(), () => `${pattern} in:\n${lines.join('\n')}`);
    },
    stop() {
      stop.abort();
      return withDeadline(result, () => `the end of the mirror:\n${lines.join('\n')}`);
    },
  };
}

/** Asserts that both clusters have the same keys, values, lease attachments, leases and granted TTLs. */
export async function assertSameContent(source: EtcdClient, target: EtcdClient): Promise<void> {
  assert.deepEqual(await contentOf(target), await contentOf(source));
}

async function contentOf(client: EtcdClient): Promise<object> {
  const { kvs } = await client.getAll({ prefix: '' });
  const ids = (await client.leases()).sort();
  const leases = ids.map(async id => [id, (await client.leaseTimeToLive(id))?.grantedTtlSeconds]);
  return { keys: kvs.map(({ key, value, lease }) => [key, value, lease]), leases: await Promise.all(leases) };
}

/** Returns the command line of the systemd unit. */
export function unitCommand(folder: string): string {
  const unit = readFileSync(join(folder, 'etcd.service'), 'utf8').replaceAll('\\\n', '');
  return /^ExecStart=(.*)$/m.exec(unit)?.[1] as string;
}

/** Returns the command line of the static pod. */
export function podCommand(folder: string): string {
  const { spec } = parse(readFileSync(join(folder, 'etcd.yaml'), 'utf8')) as {
    spec: { containers: { command: string[] }[] };
  };
  return spec.containers[0]?.command.join(' ') as string;
}
