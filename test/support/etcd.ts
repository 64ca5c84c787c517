/**
 * Real etcd servers for the tests and benchmarks.
 *
 * etcd 3.7 is the reference of every comparison. 3.4, the oldest release that kvorum's client supports, is used only for
 * the client's contract and for snapshots. Both are looked up on the PATH, to which peers.ts adds the programs that
 * `npm run peers` has built.
 *
 * A cluster started here is removed when `stop()` resolves or when this process exits.
 */
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { TestContext } from 'node:test';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { Workspace } from '../../src/host/workspace/workspace.js';
import { launchMembers, type MemberProcess } from '../../src/real-etcd/launcher.js';
import { readEtcdProgram } from '../../src/real-etcd/program.js';
import { readOutput } from './command.js';
import { removeDirectory, temporaryDirectory } from './directory.js';
import { assertPeersAllowed, missingPeer, PEERS_HINT } from './peers.js';
import { startServer } from './server.js';
import { ETCDCTL_TIMEOUT_FLAGS } from './timeouts.js';
import { eventually } from './wait.js';

export const ETCD_RELEASES = ['3.4', '3.7'] as const;
export type EtcdVersion = (typeof ETCD_RELEASES)[number];
const REFERENCE_RELEASE = '3.7';

/** The binaries of an etcd release, and their exact version, e.g. `3.4.23`. */
export interface EtcdBinaries {
  readonly release: EtcdVersion;
  readonly version: string;
  readonly server: string;
  readonly control: string;
  /** The program for snapshot files: etcdutl, or the etcdctl of 3.4. */
  readonly utility: string;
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
  /** Default: the reference release. */
  readonly version?: EtcdVersion;
  /** Parent of the data directories. Default: the system's temporary directory. */
  readonly parentDirectory?: string;
  /** Additional server flags for every member. */
  readonly flags?: readonly string[];
  /** Flags that set up TLS for clients; with them the client URLs are https. */
  readonly tls?: readonly string[] | undefined;
}

/** Both releases print this once the member has joined a cluster that has a leader and listens for clients. */
const READY_PATTERN = /serving client traffic (in)?securely/;
/**
 * A new member of the reference release raises its storage version in the background, sometimes 4 s after it serves
 * clients. Until it prints this, its status and snapshots have an older version, or none.
 */
const STORAGE_UPDATED_PATTERN = new RegExp(`"new-storage-version":"${REFERENCE_RELEASE}.0"`);

const found = new Map<EtcdVersion, Promise<EtcdBinaries | undefined>>();

/** Finds the programs of a release. Resolves to undefined if they are not installed. */
export function findEtcd(release: EtcdVersion = REFERENCE_RELEASE): Promise<EtcdBinaries | undefined> {
  assertPeersAllowed();
  let binaries = found.get(release);
  if (binaries === undefined) {
    binaries = findOnPath(release);
    found.set(release, binaries);
  }
  return binaries;
}

/**
 * Returns the binaries of a release for a test. If they are missing, throws in CI (`process.env.CI`). Elsewhere it
 * skips the test, prints a warning and returns undefined.
 */
export async function requireEtcd(
  test: TestContext,
  release: EtcdVersion = REFERENCE_RELEASE,
): Promise<EtcdBinaries | undefined> {
  const binaries = await findEtcd(release);
  if (binaries === undefined) missingPeer(test, `etcd ${release}`);
  return binaries;
}

/** Starts a cluster and resolves when every member serves clients. Throws when the release is not available. */
export async function startEtcd(options: StartEtcdOptions): Promise<EtcdCluster> {
  const { version = REFERENCE_RELEASE, parentDirectory: parent, flags = [], tls } = options;
  const binaries = await findEtcd(version);
  if (binaries === undefined) throw new Error(`etcd ${version} is not available; ${PEERS_HINT}`);
  const workspace = new Workspace('etcd');
  const directory = temporaryDirectory(undefined, { parent });
  const stop = () => workspace.close().finally(() => removeDirectory(directory));
  try {
    const processes = await launchMembers(workspace, {
      program: [binaries.server],
      ports: Array.from({ length: options.members }, () => 0),
      flags: [...flags, ...(tls ?? [])],
      directory,
      tls: tls && {},
      waitUntilReady: member => waitForLog(member, READY_PATTERN),
    });
    if (version === REFERENCE_RELEASE)
      await Promise.all(processes.map(each => waitForLog(each, STORAGE_UPDATED_PATTERN)));
    const members = processes.map(({ name, clientUrl, dataDirectory, subprocess }) => {
      return { name, endpoint: new URL(clientUrl).host, dataDirectory, pid: subprocess.pid as number };
    });
    const restart = (member: MemberProcess): Promise<void> => {
      member.restart();
      return waitForLog(member, READY_PATTERN);
    };
    return {
      binaries,
      members,
      endpoints: members.map(member => member.endpoint),
      kill: member => processes[member]!.subprocess.stop(),
      restart: member => restart(processes[member]!),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Waits without a request, which would show in a comparison of metrics. Rejects if the member exits first. */
async function waitForLog(member: MemberProcess, pattern: RegExp): Promise<void> {
  await eventually(() => member.hasExited || pattern.test(readFileSync(member.logFile, 'utf8')));
  if (member.hasExited) throw new Error(await member.explainExit());
}

/** Starts a voter and a learner for one test, and returns their endpoints; undefined if the test was skipped. */
export async function startEtcdWithLearner(t: TestContext): Promise<{ voter: string; learner: string } | undefined> {
  if ((await requireEtcd(t)) === undefined) return undefined;
  const { binaries, endpoints, stop } = await startEtcd({ members: 1 });
  t.after(stop);
  const voter = endpoints[0] as string;
  const [endpoint, peer] = (await freePorts(2)).map(port => `127.0.0.1:${port}`) as [string, string];
  const add = ['member', 'add', 'learner', '--learner', `--peer-urls=http://${peer}`];
  const added = await readOutput(binaries.control, [`--endpoints=${voter}`, ...ETCDCTL_TIMEOUT_FLAGS, ...add]);
  const flags = [
    '--name=learner',
    `--data-dir=${temporaryDirectory(t)}`,
    ...['listen-client', 'advertise-client'].map(kind => `--${kind}-urls=http://${endpoint}`),
    ...['listen-peer', 'initial-advertise-peer'].map(kind => `--${kind}-urls=http://${peer}`),
    `--initial-cluster=${/ETCD_INITIAL_CLUSTER="(.*)"/.exec(added)?.[1]}`,
    '--initial-cluster-state=existing',
  ];
  await startServer(t, binaries.server, flags, READY_PATTERN);
  return { voter, learner: `http://${endpoint}` };
}

/** Checks the version that each etcd reports, because the PATH has several releases. */
async function findOnPath(release: EtcdVersion): Promise<EtcdBinaries | undefined> {
  for (const directory of (process.env.PATH ?? '').split(delimiter)) {
    const server = join(directory, 'etcd');
    const control = join(directory, 'etcdctl');
    const utility = release === '3.4' ? control : join(directory, 'etcdutl');
    if (![server, control, utility].every(existsSync)) continue;
    const version = (await readEtcdProgram(server))?.version;
    if (version?.startsWith(`${release}.`)) return { release, version, server, control, utility };
  }
  return undefined;
}
