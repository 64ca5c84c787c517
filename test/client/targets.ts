/**
 * The targets of the client tests: etcd over the network, kvorum over the network, and kvorum in this process.
 *
 * Each target is a dedicated server that can be killed and restarted with its data.
 */
import { type TestContext, test } from 'node:test';
import { connect, type EtcdClient, startCluster } from 'kvorum';
import { freePorts, requireEtcd } from '../support/etcd.js';
import { createTempDirectory, type ServerProcess, startServer } from '../support/server-process.js';

export interface Target {
  readonly isKvorum: boolean;
  /** Returns a client. Each remote client has its own connection. All are closed with the target. */
  client(): EtcdClient;
  /** Stops the server, as a crash would. */
  down(): Promise<void>;
  /** Restarts the server. */
  up(): Promise<void>;
  close(): Promise<void>;
}

export type StartTarget = (test: TestContext) => Promise<Target | undefined>;

const IN_PROCESS = 'kvorum, in process';

/** The start function of each target. It resolves with undefined if it has marked the test as skipped. */
const TARGETS: Readonly<Record<string, StartTarget>> = {
  'etcd 3.4': startEtcdTarget,
  'kvorum, remote': startKvorumTarget('network'),
  [IN_PROCESS]: startKvorumTarget('process'),
};

export type Case = (target: Target) => Promise<void>;

/** Runs the cases sequentially against every target, with one server per target. */
export function againstEveryTarget(cases: Readonly<Record<string, Case>>): void {
  runAgainst(Object.keys(TARGETS), cases);
}

/** Like `againstEveryTarget`, but without the in-process client, for services that exist only over the network. */
export function againstEveryServer(cases: Readonly<Record<string, Case>>): void {
  runAgainst(
    Object.keys(TARGETS).filter(name => name !== IN_PROCESS),
    cases,
  );
}

function runAgainst(names: readonly string[], cases: Readonly<Record<string, Case>>): void {
  for (const name of names) {
    const start = TARGETS[name]!;
    test(name, async context => {
      const target = await start(context);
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
}

/** Returns the next `count` elements, or fewer if the iterator ends. */
export async function take<Element>(iterator: AsyncIterator<Element>, count: number): Promise<Element[]> {
  const elements: Element[] = [];
  while (elements.length < count) {
    const { value, done } = await iterator.next();
    if (done === true) break;
    elements.push(value);
  }
  return elements;
}

/** Resolves with the signal's reason once it is aborted. */
export function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise(resolve => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener('abort', () => resolve(signal.reason), { once: true });
  });
}

async function startEtcdTarget(test: TestContext): Promise<Target | undefined> {
  const binaries = await requireEtcd(test, '3.4');
  if (binaries === undefined) return undefined;
  const directory = await createTempDirectory('kvorum-client-etcd-');
  const [clientPort, peerPort] = await freePorts(2);
  const clientUrl = `http://127.0.0.1:${clientPort}`;
  const peerUrl = `http://127.0.0.1:${peerPort}`;
  const flags = [
    '--name',
    'm1',
    '--data-dir',
    directory.path,
    '--logger',
    'zap',
    '--initial-cluster',
    `m1=${peerUrl}`,
    '--listen-client-urls',
    clientUrl,
    '--advertise-client-urls',
    clientUrl,
    '--listen-peer-urls',
    peerUrl,
    '--initial-advertise-peer-urls',
    peerUrl,
  ];
  let server: ServerProcess | undefined;
  const up = async (): Promise<void> => {
    const isReady = (line: string) => line.includes('serving client traffic insecurely') || undefined;
    server = (await startServer('etcd 3.4', binaries.server, flags, isReady)).server;
  };
  const down = async (): Promise<void> => {
    await server?.end();
    server = undefined;
  };
  const clients = new Clients(() => connect({ endpoints: clientUrl }));
  await up();
  const close = async (): Promise<void> => {
    clients.close();
    await down();
    await directory.remove();
  };
  return { isKvorum: false, client: () => clients.open(), down, up, close };
}

/** Returns the start function of a single-member cluster whose clients use `transport`. */
function startKvorumTarget(transport: 'network' | 'process'): StartTarget {
  return async () => {
    const cluster = await startCluster({ members: 1, logLevel: 'silent', keepProcessAlive: true });
    const member = cluster.members[0]!;
    const remote = (): EtcdClient => connect({ endpoints: cluster.endpoints });
    const clients = new Clients(transport === 'network' ? remote : () => cluster.client());
    const close = async (): Promise<void> => {
      if (transport === 'network') clients.close();
      await cluster.close();
    };
    const [down, up] = [() => member.kill(), () => member.start()];
    return { isKvorum: true, client: () => clients.open(), down, up, close };
  };
}

class Clients {
  readonly #open: () => EtcdClient;
  readonly #clients: EtcdClient[] = [];

  constructor(open: () => EtcdClient) {
    this.#open = open;
  }

  open(): EtcdClient {
    const client = this.#open();
    this.#clients.push(client);
    return client;
  }

  close(): void {
    for (const client of this.#clients) client.close();
  }
}
