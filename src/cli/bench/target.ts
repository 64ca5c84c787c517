/**
 * The target of a benchmark: a running cluster, or one that is started for the run. That is either kvorum in a separate
 * process (it must not share one with the load generator) or three etcd processes. Both sync their data to a temporary
 * directory.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '../../client/connect.js';
import { bundledPath } from '../../host/bundled.js';
import { DataDirectory } from '../../host/data/directory.js';
import { temporaryPath } from '../../host/data/temporary.js';
import { freePorts } from '../../host/endpoint/ports.js';
import { inheritedOptions } from '../../host/exec-argv.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import { Server } from './server.js';

export interface Target {
  readonly name: string;
  /** `host:port`, or `https://host:port` for TLS. The benchmark does not verify certificates. */
  readonly endpoints: readonly string[];
  /** The IDs of the cluster's processes. Empty if the cluster was not started for the run. */
  readonly pids: readonly number[];
  close(): Promise<void>;
}

/** Opens the named targets, calls `use`, and closes them. Rejects with StartError. */
export async function withTargets<Result>(
  names: readonly string[],
  use: (targets: readonly Target[]) => Promise<Result>,
): Promise<Result> {
  const targets: Target[] = [];
  try {
    for (const name of names) targets.push(await openTarget(name));
    return await use(targets);
  } finally {
    for (const target of targets) await target.close();
  }
}

/** Opens `embedded`, a comma-separated list of URLs, or an etcd binary. Rejects with StartError. */
async function openTarget(name: string): Promise<Target> {
  if (name === 'embedded') return await startKvorum();
  if (!name.includes(':')) return await startEtcd(name);
  const endpoints = name.split(',').map(url => {
    const address = url.replace(/^http:\/\//, '').replace(/\/$/, '');
    if (!/^(https:\/\/)?[^:/]+:\d+$/.test(address))
      throw invalidOption(`invalid endpoint ${url}: expected a URL like http://127.0.0.1:2379`);
    return address;
  });
  return { name, endpoints, pids: [], close: async () => undefined };
}

/** Whether `openTarget` starts a new cluster for this name. */
export function isStartedHere(name: string): boolean {
  return name === 'embedded' || !name.includes(':');
}

const MAIN_PATH = bundledPath('src/cli/main.js');
const members = 3;
/** A few seconds of large values exceed etcd's default quota of 2 GiB. */
const QUOTA_FLAGS = ['--quota-backend-bytes', String(8 * 2 ** 30)];

async function startKvorum(): Promise<Target> {
  return await startInDirectory('embedded', async (directory, lock) => {
    const urls = Array.from({ length: members }, () => 'http://127.0.0.1:0').join(',');
    const locationFlags = ['--data-dir', join(directory, 'data'), '--listen-client-urls', urls];
    const { execArgv, env } = inheritedOptions();
    const flags = [...execArgv, MAIN_PATH, 'start', ...locationFlags, ...QUOTA_FLAGS, '--log-format', 'json'];
    const server = new Server(process.execPath, flags, { env, lock, stopSignal: 'SIGTERM' });
    const ready = server.waitForLine(/ready to serve client requests/);
    const endpointsOf = (line: string) => (JSON.parse(line) as { members: { endpoint: string }[] }).members;
    const endpoints = ready.then(line => endpointsOf(line).map(({ endpoint }) => endpoint.replace('http://', '')));
    return { servers: [server], endpoints };
  });
}

async function startEtcd(program: string): Promise<Target> {
  const version = await readEtcdVersion(program);
  return await startInDirectory(`etcd ${version}`, async (directory, lock) => {
    const ports = await freePorts(2 * members);
    const plans = Array.from({ length: members }, (_, at) => ({
      name: `m${at + 1}`,
      endpoint: `127.0.0.1:${ports[2 * at]}`,
      peerUrl: `http://127.0.0.1:${ports[2 * at + 1]}`,
    }));
    const cluster = plans.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ETCD_')));
    const servers = plans.map(({ name, endpoint, peerUrl }) => {
      const client = ['--listen-client-urls', `http://${endpoint}`, '--advertise-client-urls', `http://${endpoint}`];
      const peer = ['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl];
      const locationFlags = ['--name', name, '--data-dir', join(directory, name), ...client, ...peer];
      const flags = [...locationFlags, '--initial-cluster', cluster, '--logger', 'zap', ...QUOTA_FLAGS];
      // A graceful stop would first transfer leadership, and the data is not needed.
      return new Server(program, flags, { env, lock, stopSignal: 'SIGKILL' });
    });
    // A member logs this line once its cluster has a leader.
    const ready = Promise.all(servers.map(server => server.waitForLine(/serving client traffic (in)?securely/)));
    return { servers, endpoints: ready.then(() => plans.map(({ endpoint }) => endpoint)) };
  });
}

/**
 * Moves the leader's endpoint to the front. A single client uses the first one, and forwarding would skew the results.
 */
async function leaderFirst(endpoints: readonly string[]): Promise<string[]> {
  const leads = async (endpoint: string): Promise<boolean> => {
    const client = connect({ endpoints: endpoint });
    const { memberId, leader } = await client.status().finally(() => client.close());
    return memberId === leader;
  };
  const leader = (await Promise.all(endpoints.map(leads))).indexOf(true);
  return [...endpoints.slice(Math.max(leader, 0)), ...endpoints.slice(0, Math.max(leader, 0))];
}

async function readEtcdVersion(program: string): Promise<string> {
  const printed = await promisify(execFile)(program, ['--version']).catch(() => ({ stdout: '' }));
  const version = /^etcd Version: (\S+)/.exec(printed.stdout)?.[1];
  if (version !== undefined) return version;
  throw invalidOption(`${program} is neither an endpoint, like http://127.0.0.1:2379, nor an etcd binary`);
}

interface Started {
  readonly servers: readonly Server[];
  /** Resolves when all servers are ready. */
  readonly endpoints: Promise<readonly string[]>;
}

/** Starts servers in a temporary directory, which stays locked while this process or any of them is running. */
async function startInDirectory(
  name: string,
  start: (path: string, lockDescriptor: number) => Promise<Started>,
): Promise<Target> {
  const directory = DataDirectory.open(temporaryPath('bench-'), { ephemeral: true });
  let servers: readonly Server[] = [];
  const close = async (): Promise<void> => {
    await Promise.all(servers.map(server => server.stop()));
    directory.close();
  };
  try {
    const started = await start(directory.path, directory.lockDescriptor);
    servers = started.servers;
    return { name, endpoints: await leaderFirst(await started.endpoints), pids: servers.map(({ pid }) => pid), close };
  } catch (error) {
    await close();
    throw new StartError('KVORUM_START_FAILED', `${name} did not start: ${(error as Error).message}`);
  }
}
