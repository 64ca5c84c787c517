/** The three kinds of cluster that the scenarios run against. */
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Cluster, EtcdClient } from 'kvorum';
import { removeDirectory, temporaryDirectory } from '../../test/support/directory.js';
import { startEtcd } from '../../test/support/etcd.js';
import { READY_MESSAGE, type ReadyLine, startServer } from '../../test/support/server.js';

export type ServerKind = 'kvorum' | 'embedded' | 'etcd';

export interface ServerOptions {
  readonly members: 1 | 3;
  /** The checkout whose build is measured. */
  readonly checkout: string;
}

export interface Server extends Processes {
  readonly kind: ServerKind;
  /** The build that is measured. */
  readonly kvorum: typeof import('kvorum');
  readonly simulator: typeof import('kvorum/simulator');
  /** A remote client, for the preparation and the checks. */
  readonly client: EtcdClient;
}

interface Processes {
  /** Client URLs. The leader's is first, so that the side that has it by chance has no advantage. */
  readonly endpoints: readonly string[];
  readonly pids: readonly number[];
  /** The command lines of `kvorum`, or of etcdctl and etcdutl. */
  readonly programs: { readonly control: readonly string[]; readonly utility: readonly string[] };
  /** The path of `kvorum-etcd` or etcd. */
  readonly memberProgram: string;
  /** The URL of the lab, with its token as the password. */
  readonly lab?: URL;
  readonly cluster?: Cluster;
  stop(): Promise<void>;
}

/** Returns the path of a file in the build of a checkout. */
function builtFile(checkout: string, path: string): string {
  return resolve(checkout, 'dist/lib/src', path);
}

export async function openServer(kind: ServerKind, options: ServerOptions): Promise<Server> {
  const load = (path: string) => import(pathToFileURL(builtFile(options.checkout, path)).href);
  const kvorum: Server['kvorum'] = await load('index.js');
  const processes = await (kind === 'etcd' ? startEtcdProcesses(options) : startKvorum(kind, kvorum, options));
  const endpoints: string[] = [];
  for (const endpoint of processes.endpoints) {
    using member = kvorum.connect({ endpoints: [endpoint] });
    await member.get('key');
    const { leader, memberId } = await member.status();
    if (leader === memberId) endpoints.unshift(endpoint);
    else endpoints.push(endpoint);
  }
  const client = kvorum.connect({ endpoints: endpoints.slice(0, 1) });
  const stop = (): Promise<void> => {
    client.close();
    return processes.stop();
  };
  return { ...processes, kind, kvorum, simulator: await load('simulator/index.js'), endpoints, client, stop };
}

async function startEtcdProcesses({ members }: ServerOptions): Promise<Processes> {
  const etcd = await startEtcd({ members });
  return {
    endpoints: etcd.endpoints.map(endpoint => `http://${endpoint}`),
    pids: etcd.members.map(({ pid }) => pid),
    programs: { control: [etcd.binaries.control], utility: [etcd.binaries.utility] },
    memberProgram: etcd.binaries.server,
    stop: etcd.stop,
  };
}

async function startKvorum(
  kind: ServerKind,
  kvorum: Server['kvorum'],
  { members, checkout }: ServerOptions,
): Promise<Processes> {
  const directory = temporaryDirectory();
  const dataDir = join(directory, 'data');
  const main = builtFile(checkout, 'cli/main.js');
  const common = {
    programs: { control: [process.execPath, main], utility: [process.execPath, main] },
    memberProgram: builtFile(checkout, 'cli/kvorum-etcd.js'),
  };
  if (kind === 'embedded') {
    const cluster = await kvorum.startCluster({ members, dataDir, logLevel: 'silent' });
    const stop = (): Promise<void> => cluster.close().then(() => removeDirectory(directory));
    return { ...common, endpoints: cluster.endpoints, pids: [process.pid], cluster, stop };
  }
  const args = [main, 'start', '--lab', '--port=0', `--members=${members}`, `--data-dir=${dataDir}`];
  const command = await startServer(undefined, process.execPath, args, READY_MESSAGE);
  const ready = JSON.parse(await command.waitForLine(READY_MESSAGE)) as ReadyLine;
  return {
    ...common,
    endpoints: ready.members.map(({ endpoint }) => endpoint),
    pids: [command.pid],
    lab: new URL((await command.waitForLine('KVORUM_LAB=', 'stdout')).replace('KVORUM_LAB=', '')),
    stop: () => command.stop('SIGTERM').then(() => removeDirectory(directory)),
  };
}
