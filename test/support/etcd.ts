/**
 * Real etcd servers for the tests and benchmarks.
 *
 * Two releases are used. 3.4 is what the machine's package manager installs (Debian: etcd-server, etcd-client) and is
 * looked up on the PATH. 3.5 is looked up in node_modules/.cache, where `npm run peers` puts it, and then on the PATH.
 * This module downloads nothing. `requireEtcd` fails a test whose peer is missing under CI, and skips it with a notice
 * elsewhere.
 *
 * A cluster started here is removed when `stop()` resolves or when this process exits.
 */
import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { readOutput } from './command.js';
import { removeDirectory, temporaryDirectory } from './directory.js';
import { packageRoot } from './package-root.js';
import { assertPeersAllowed, missingPeer, PEERS_HINT } from './peers.js';
import { startServer } from './server.js';

export type EtcdVersion = '3.4' | '3.5';

/** The two binaries of an etcd release, and their exact version, e.g. `3.4.23`. */
export interface EtcdBinaries {
  readonly release: EtcdVersion;
  readonly version: string;
  readonly server: string;
  readonly control: string;
}

export interface EtcdMember {
  readonly name: string;
  /** Client address, `host:port`. */
  readonly endpoint: string;
  readonly dataDirectory: string;
  readonly pid: number;
}

export interface EtcdCluster {
  readonly binaries: EtcdBinaries;
  readonly members: readonly EtcdMember[];
  readonly endpoints: readonly string[];
  /** Kills a member's process and keeps its data. */
  kill(member: number): Promise<void>;
  /** Restarts a killed member with the same addresses and data, and resolves when it serves clients. */
  restart(member: number): Promise<void>;
  /** Kills all processes and removes the data directories. */
  stop(): Promise<void>;
}

export interface StartEtcdOptions {
  readonly members: 1 | 3;
  readonly version: EtcdVersion;
  /** Parent of the data directories. Default: the system's temporary directory. */
  readonly parentDirectory?: string;
  /** Additional server flags for every member. */
  readonly flags?: readonly string[];
  /** Flags that set up TLS for clients; with them the client URLs are https. */
  readonly tls?: readonly string[] | undefined;
}

/** Both releases print this once the member has joined a cluster that has a leader and listens for clients. */
const READY_PATTERN = /serving client traffic (in)?securely/;
const START_ATTEMPTS_MAX = 5;

const found = new Map<EtcdVersion, Promise<EtcdBinaries | undefined>>();

/** Finds the programs of a release. Resolves to undefined if they are not installed. */
export function findEtcd(release: EtcdVersion): Promise<EtcdBinaries | undefined> {
  assertPeersAllowed();
  let binaries = found.get(release);
  if (binaries === undefined) {
    binaries = release === '3.4' ? findOnPath(release) : findRelease35();
    found.set(release, binaries);
  }
  return binaries;
}

/**
 * Returns the binaries of a release for a test. If they are missing, throws in CI (`process.env.CI`). Elsewhere it
 * skips the test, prints a warning and returns undefined.
 */
export async function requireEtcd(test: TestContext, release: EtcdVersion): Promise<EtcdBinaries | undefined> {
  const binaries = await findEtcd(release);
  if (binaries === undefined) missingPeer(test, `etcd ${release}`);
  return binaries;
}

/** Starts a cluster and resolves when every member serves clients. Throws when the release is not available. */
export async function startEtcd(options: StartEtcdOptions): Promise<EtcdCluster> {
  const binaries = await findEtcd(options.version);
  if (binaries === undefined) throw new Error(`etcd ${options.version} is not available; ${PEERS_HINT}`);
  for (let attempt = 1; ; attempt++) {
    try {
      return await startOnce(binaries, options);
    } catch (error) {
      // Free ports are found by binding and releasing them, so another process may have taken one since.
      if (attempt === START_ATTEMPTS_MAX || !String(error).includes('address already in use')) throw error;
    }
  }
}

interface MemberPlan {
  readonly name: string;
  readonly endpoint: string;
  readonly peerUrl: string;
  readonly dataDirectory: string;
}

async function startOnce(binaries: EtcdBinaries, options: StartEtcdOptions): Promise<EtcdCluster> {
  const directory = temporaryDirectory(undefined, { parent: options.parentDirectory });
  const ports = await freePorts(options.members * 2);
  const plans = Array.from({ length: options.members }, (_, i) => ({
    name: `m${i + 1}`,
    endpoint: `127.0.0.1:${ports[i * 2]}`,
    peerUrl: `http://127.0.0.1:${ports[i * 2 + 1]}`,
    dataDirectory: join(directory, `m${i + 1}`),
  }));
  const initialCluster = plans.map(plan => `${plan.name}=${plan.peerUrl}`).join(',');
  const start = (plan: MemberPlan) =>
    startServer(undefined, binaries.server, serverFlags(plan, initialCluster, options), READY_PATTERN);
  const outcomes = await Promise.allSettled(plans.map(start));
  const servers = outcomes.flatMap(outcome => (outcome.status === 'fulfilled' ? [outcome.value] : []));
  const stop = async () => {
    await Promise.all(servers.map(server => server.stop()));
    removeDirectory(directory);
  };
  const failed = outcomes.find(outcome => outcome.status === 'rejected');
  if (failed !== undefined) {
    await stop();
    throw failed.reason;
  }
  const members = plans.map(({ name, endpoint, dataDirectory }, i) => ({
    name,
    endpoint,
    dataDirectory,
    pid: servers[i]?.pid ?? 0,
  }));
  return {
    binaries,
    members,
    endpoints: members.map(member => member.endpoint),
    kill: async member => void (await servers[member]!.stop()),
    restart: async member => {
      servers[member] = await start(plans[member]!);
    },
    stop,
  };
}

function serverFlags(plan: MemberPlan, initialCluster: string, { flags = [], tls }: StartEtcdOptions): string[] {
  const url = `${tls === undefined ? 'http' : 'https'}://${plan.endpoint}`;
  return [
    '--name',
    plan.name,
    '--data-dir',
    plan.dataDirectory,
    '--logger',
    'zap',
    '--listen-client-urls',
    url,
    '--advertise-client-urls',
    url,
    '--listen-peer-urls',
    plan.peerUrl,
    '--initial-advertise-peer-urls',
    plan.peerUrl,
    '--initial-cluster',
    initialCluster,
    '--initial-cluster-token',
    initialCluster,
    ...flags,
    ...(tls ?? []),
  ];
}

async function findOnPath(release: EtcdVersion): Promise<EtcdBinaries | undefined> {
  const server = await onPath('etcd');
  const control = await onPath('etcdctl');
  if (server === undefined || control === undefined) return undefined;
  return describeBinaries(release, server, control);
}

/** Prefers the copy that `npm run peers` has downloaded. */
function findRelease35(): Promise<EtcdBinaries | undefined> {
  const folder = join(packageRoot, 'node_modules', '.cache', 'etcd-3.5', 'usr', 'bin');
  const server = join(folder, 'etcd');
  return existsSync(server) ? describeBinaries('3.5', server, join(folder, 'etcdctl')) : findOnPath('3.5');
}

/** Checks the version that the binary reports, because the PATH may contain another release. */
async function describeBinaries(release: EtcdVersion, server: string, control: string) {
  const stdout = await readOutput(server, ['--version']);
  const version = /etcd Version: (\S+)/.exec(stdout)?.[1];
  return version?.startsWith(`${release}.`) ? { release, version, server, control } : undefined;
}

async function onPath(program: string): Promise<string | undefined> {
  for (const directory of (process.env.PATH ?? '').split(delimiter)) {
    const candidate = join(directory, program);
    try {
      await access(candidate, constants.X_OK);
      return candidate;
    } catch {
      // Not in this directory.
    }
  }
  return undefined;
}
