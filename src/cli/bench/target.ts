/**
 * What is measured: a cluster that runs, or one that is started for the run: kvorum in a process of its own (its threads
 * must not share one with the load), or a real etcd of three processes. Both have durable data in a temporary directory.
 */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connect } from '../../client/connect.js';
import { bundledPath } from '../../host/bundled.js';
import { DataDirectory } from '../../host/data/directory.js';
import { temporaryPath } from '../../host/data/temporary.js';
import { freePorts } from '../../host/endpoint/ports.js';
import { inherited } from '../../host/inherited.js';
import { invalidOption, StartError } from '../../host/start-error.js';
import { Server } from './server.js';

export interface Target {
  readonly name: string;
  /** `host:port`, or with TLS `https://host:port` (whose certificate is not checked: the load is what is measured). */
  readonly endpoints: readonly string[];
  /** The cluster's processes; none when it was not started here. */
  readonly pids: readonly number[];
  close(): Promise<void>;
}

/** Has targets, by their names, for as long as they are used: clusters are started for it. Rejects with StartError. */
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

/** `embedded`, URLs with commas between them, or a program that is an etcd. Rejects with StartError. */
async function openTarget(name: string): Promise<Target> {
  if (name === 'embedded') return await startKvorum();
  if (!name.includes(':')) return await startEtcd(name);
  const endpoints = name.split(',').map(url => {
    const address = url.replace(/^http:\/\//, '').replace(/\/$/, '');
    if (!/^(https:\/\/)?[^:/]+:\d+$/.test(address))
      throw invalidOption(`${url} is not an endpoint; name them like http://127.0.0.1:2379`);
    return address;
  });
  return { name, endpoints, pids: [], close: async () => undefined };
}

/** Whether `openTarget` starts a new cluster for this name. */
export function isStartedHere(name: string): boolean {
  return name === 'embedded' || !name.includes(':');
}

const command = bundledPath('src/cli/main.js');
const members = 3;
/** Large values for some seconds are more than the two gigabytes that etcd allows by default. */
const quotaFlags = ['--quota-backend-bytes', String(8 * 2 ** 30)];

async function startKvorum(): Promise<Target> {
  return await inDirectory('embedded', async (directory, lock) => {
    const urls = Array.from({ length: members }, () => 'http://127.0.0.1:0').join(',');
    const places = ['--data-dir', join(directory, 'data'), '--listen-client-urls', urls];
    const { execArgv, env } = inherited();
    const flags = [...execArgv, command, 'start', ...places, ...quotaFlags, '--log-format', 'json'];
    const server = new Server(process.execPath, flags, { env, lock, stopSignal: 'SIGTERM' });
    const ready = server.lineWith(/ready to serve client requests/);
    const endpointsOf = (line: string) => (JSON.parse(line) as { members: { endpoint: string }[] }).members;
    const endpoints = ready.then(line => endpointsOf(line).map(({ endpoint }) => endpoint.replace('http://', '')));
    return { servers: [server], endpoints };
  });
}

async function startEtcd(program: string): Promise<Target> {
  const version = await versionOf(program);
  return await inDirectory(`etcd ${version}`, async (directory, lock) => {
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
      const places = ['--name', name, '--data-dir', join(directory, name), ...client, ...peer];
      const flags = [...places, '--initial-cluster', cluster, '--logger', 'zap', ...quotaFlags];
      // Three that stop in good order look for a new leader first, and there is nothing to save.
      return new Server(program, flags, { env, lock, stopSignal: 'SIGKILL' });
    });
    // A member says so once it belongs to a cluster that has a leader.
    const ready = Promise.all(servers.map(server => server.lineWith(/serving client traffic (in)?securely/)));
    return { servers, endpoints: ready.then(() => plans.map(({ endpoint }) => endpoint)) };
  });
}

/** A single client calls the first endpoint: without the way from a follower to the leader clusters can be compared. */
async function leaderFirst(endpoints: readonly string[]): Promise<string[]> {
  const leads = async (endpoint: string): Promise<boolean> => {
    const client = connect({ endpoints: endpoint });
    const { memberId, leader } = await client.status().finally(() => client.close());
    return memberId === leader;
  };
  const leader = (await Promise.all(endpoints.map(leads))).indexOf(true);
  return [...endpoints.slice(Math.max(leader, 0)), ...endpoints.slice(0, Math.max(leader, 0))];
}

async function versionOf(program: string): Promise<string> {
  const printed = await promisify(execFile)(program, ['--version']).catch(() => ({ stdout: '' }));
  const version = /^etcd Version: (\S+)/.exec(printed.stdout)?.[1];
  if (version !== undefined) return version;
  throw invalidOption(`${program} is neither an endpoint, like http://127.0.0.1:2379, nor an etcd program`);
}

interface Started {
  readonly servers: readonly Server[];
  /** Once all of them serve. */
  readonly endpoints: Promise<readonly string[]>;
}

/** Starts servers with a temporary directory, which is in use for as long as this process or one of them lives. */
async function inDirectory(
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
