/**
 * The targets of the client tests: kvorum over the network, and kvorum in this process.
 *
 * Each target is a dedicated server that can be killed and restarted with its data. The long tests replace the targets,
 * to run the same cases against etcd, with TLS and through proxies.
 */
import { describe, type TestContext, test } from 'node:test';
import { connect, type EtcdClient, startCluster, type TlsOptions } from 'kvorum';
import { certificates } from '../support/certificates.js';
import { withTestDefaults } from '../support/cluster.js';
import { type EtcdVersion, requireEtcd, startEtcd } from '../support/etcd.js';
import { startGrpcProxy } from '../support/grpc-proxy.js';
import { requireNginx, startNginx } from '../support/nginx.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { withDeadline } from '../support/wait.js';

export interface Target {
  readonly server: TargetSettings['server'];
  /** The URL that remote clients connect to. */
  readonly endpoint: string;
  /** Returns a client. Each remote client has its own connection. All are closed with the target. */
  client(): EtcdClient;
  /** Stops the server, as a crash would. */
  down(): Promise<void>;
  /** Restarts the server. */
  up(): Promise<void>;
  close(): Promise<void>;
}

/** A server, and the way in which clients reach it. */
export interface TargetSettings {
  readonly server: 'kvorum' | `etcd ${EtcdVersion}`;
  /** Uses the cluster's own client instead of a connection. */
  readonly isInProcess?: boolean;
  /** Traces everything, and sends everything through a rule that delays it by a millisecond. */
  readonly isIntercepted?: boolean;
  /** Uses mutual TLS on every connection. */
  readonly tls?: boolean;
  /** Puts nginx in front of the server, with these directives. */
  readonly nginx?: readonly string[];
  /** Puts `etcd grpc-proxy` in front of an etcd server. */
  readonly hasGrpcProxy?: boolean;
}

type Server = Omit<Target, 'client'> & Partial<Pick<Target, 'client'>>;

let targets: Readonly<Record<string, TargetSettings>> = {
  'kvorum, remote': { server: 'kvorum' },
  'kvorum, in process': { server: 'kvorum', isInProcess: true },
};

type Case = (target: Target) => Promise<void>;

/** Runs the cases sequentially against every target. Each target has its own server, so the targets run concurrently. */
export function againstEveryTarget(cases: Readonly<Record<string, Case>>): void {
  runAgainst(Object.entries(targets), cases);
}

/** Replaces the targets of the test files that are loaded afterward. */
export function setTargets(others: Readonly<Record<string, TargetSettings>>): void {
  targets = others;
}

function runAgainst(named: readonly [string, TargetSettings][], cases: Readonly<Record<string, Case>>): void {
  describe('targets', { concurrency: true }, () => {
    for (const [name, settings] of named) {
      test(name, async context => {
        const target = await startTarget(context, settings);
        if (target === undefined) return;
        try {
          for (const [title, run] of Object.entries(cases)) {
            await context.test(title, () => run(target));
          }
        } finally {
          await target.close();
        }
      });
    }
  });
}

/** Returns the next `count` elements, or fewer if the iterator ends. */
export async function take<Element>(iterator: AsyncIterator<Element>, count: number): Promise<Element[]> {
  const elements: Element[] = [];
  const read = async (): Promise<void> => {
    while (elements.length < count) {
      const { value, done } = await iterator.next();
      if (done === true) break;
      elements.push(value);
    }
  };
  await withDeadline(read(), () => `${count} elements, of which ${elements.length} have arrived`);
  return elements;
}

/** Resolves with the signal's reason once it is aborted. */
export function aborted(signal: AbortSignal): Promise<unknown> {
  const reason = new Promise(resolve => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener('abort', () => resolve(signal.reason), { once: true });
  });
  return withDeadline(reason, 'the abort of a signal');
}

/** Starts a target. Resolves with undefined if it has marked the test as skipped. */
export async function startTarget(t: TestContext, settings: TargetSettings): Promise<Target | undefined> {
  const { tls = false, nginx: directives } = settings;
  const program = directives && requireNginx(t);
  if (directives !== undefined && program === undefined) return undefined;
  const server = await (settings.server === 'kvorum' ? startKvorumMember(settings) : startEtcdServer(t, settings));
  if (server === undefined) return undefined;
  const nginx =
    program === undefined || directives === undefined
      ? undefined
      : await startNginx(program, { upstream: server.endpoint, tls, directives }).catch(async (error: unknown) => {
          await server.close();
          throw error;
        });
  const { endpoint } = nginx ?? server;
  const options = {
    endpoints: endpoint,
    connectTimeoutMs: HANG_TIMEOUT_MS,
    ...(tls ? { tls: await clientTls() } : {}),
  };
  const clients: EtcdClient[] = [];
  const connectClient = (): EtcdClient => {
    const client = connect(options);
    clients.push(client);
    return client;
  };
  const close = async (): Promise<void> => {
    for (const client of clients) client.close();
    await nginx?.[Symbol.asyncDispose]();
    await server.close();
  };
  return { client: connectClient, ...server, endpoint, close };
}

async function clientTls(): Promise<TlsOptions> {
  const { ca, of } = await certificates();
  return { ca: ca.cert, cert: of.client.cert, key: of.client.key };
}

/** The certificate is also valid for clients, because etcd's gateway connects to its own server with it. */
async function serverTls() {
  const { ca, of } = await certificates();
  return { certFile: of.successor.certFile, keyFile: of.successor.keyFile, trustedCaFile: ca.certFile };
}

async function startEtcdServer(
  t: TestContext,
  { server, tls, hasGrpcProxy }: TargetSettings,
): Promise<Server | undefined> {
  const version = server.replace('etcd ', '') as EtcdVersion;
  if ((await requireEtcd(t, version)) === undefined) return undefined;
  const files = tls ? await serverTls() : undefined;
  const flags = files && [
    `--cert-file=${files.certFile}`,
    `--key-file=${files.keyFile}`,
    `--trusted-ca-file=${files.trustedCaFile}`,
    '--client-cert-auth',
  ];
  const etcd = await startEtcd({ members: 1, version, tls: flags });
  const endpoint = `${tls ? 'https' : 'http'}://${etcd.endpoints[0]}`;
  const direct = { server, endpoint, down: () => etcd.kill(0), up: () => etcd.restart(0), close: etcd.stop };
  if (!hasGrpcProxy) return direct;
  const proxy = await startGrpcProxy(etcd.binaries, endpoint).catch(async (error: unknown) => {
    await etcd.stop();
    throw error;
  });
  const close = async (): Promise<void> => {
    await proxy[Symbol.asyncDispose]();
    await etcd.stop();
  };
  return { ...direct, endpoint: proxy.endpoint, close };
}

async function startKvorumMember({ isInProcess, isIntercepted, tls }: TargetSettings): Promise<Server> {
  const cluster = await startCluster(
    withTestDefaults({
      members: 1,
      logLevel: 'silent',
      keepProcessAlive: true,
      ...(tls
        ? { listenClientUrls: ['https://127.0.0.1:0'], tls: { ...(await serverTls()), clientCertAuth: true } }
        : {}),
    }),
  );
  if (isIntercepted) {
    cluster.trace({ watchEvents: true, keepAlives: true });
    cluster.inject({ delayMs: 1, times: Number.POSITIVE_INFINITY });
  }
  const member = cluster.members[0]!;
  return {
    server: 'kvorum',
    endpoint: cluster.endpoints[0]!,
    ...(isInProcess ? { client: () => cluster.client() } : {}),
    down: () => member.kill(),
    up: () => member.start(),
    close: () => cluster.close(),
  };
}
