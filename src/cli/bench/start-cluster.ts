/**
 * Starts a cluster for a run: kvorum in a separate process, a process of etcd or of `kvorum-etcd` for each member, or
 * kvorum in this process for the in-process client. All keep their data in a temporary directory.
 *
 * Two settings of etcd 3.7 have a measurable effect on two cores. A separate port for HTTP multiplies its serializable
 * reads over TLS by 2.65, so the run sets it. `GOGC=400` multiplies its puts by 1.27, but costs memory, so it does not.
 */
import { join } from 'node:path';
import { invalidOption, StartError } from '../../base/start-error.js';
import type { EtcdClient } from '../../client/client.js';
import type { TlsOptions } from '../../client/connect.js';
import { bundledPath } from '../../host/bundled.js';
import type { Cluster } from '../../host/cluster/cluster.js';
import { OPTIONS } from '../../host/config/schema.js';
import type { Command } from '../../host/data/watchdog.js';
import { autoTls } from '../../host/tls/auto.js';
import type { RunOptions, Subprocess } from '../../host/workspace/subprocess.js';
import { Workspace } from '../../host/workspace/workspace.js';
import { HTTP_URLS_FLAG, launchMembers } from '../../real-etcd/launcher.js';
import { type EtcdProgram, readEtcdProgram, withoutEtcdVariables } from '../../real-etcd/program.js';
import { inheritedOptions } from '../../runtime/exec-argv.js';
import { platform } from '../../runtime/platform.js';
import { reportWait } from '../terminal/waiting.js';

export interface StartedCluster {
  readonly name: string;
  readonly endpoints: readonly string[];
  /** The URLs that serve /metrics, if the endpoints do not. */
  readonly httpEndpoints: readonly string[] | undefined;
  readonly tls: TlsOptions | undefined;
  readonly pids: readonly number[];
  /** The command line of each process. */
  readonly commands: readonly Command[];
  /** The value of `performance.now()` when the cluster was ready. */
  readonly readyMs: number;
  /** Has the cluster's processes and its temporary directory. `close` closes it. */
  readonly workspace: Workspace;
  readonly caFile: string | undefined;
  /** Undefined for kvorum. */
  readonly etcdBinary: string | undefined;
  /** Set only for `in-process`. */
  readonly inProcessClient: EtcdClient | undefined;
  close(): Promise<void>;
}

export interface StartOptions {
  readonly hasTls?: boolean;
  /** The number of members; three by default. */
  readonly members?: number | undefined;
  readonly unsafeNoFsync?: boolean;
  /** Additional flags for each server. */
  readonly flags?: readonly string[];
}

interface Setup {
  readonly members: number;
  readonly unsafeNoFsync: boolean;
  readonly workspace: Workspace;
  readonly scheme: 'http' | 'https';
  /** Flags for every server. */
  readonly flags: readonly string[];
  readonly tls: TlsOptions | undefined;
}

interface Ready {
  readonly endpoints: readonly string[];
  readonly httpEndpoints?: readonly string[];
  readonly pids: readonly number[];
  readonly commands: readonly Command[];
  /** Set only for `in-process`. */
  readonly cluster?: Cluster;
}

export const MAIN_PATH = bundledPath('src/cli/main.js');
const ETCD_COMMAND_PATH = bundledPath('src/cli/kvorum-etcd.js');
/** A few seconds of large values exceed etcd's default quota of 2 GiB. */
const QUOTA_BYTES = 8 * 2 ** 30;
const QUOTA_FLAGS = ['--quota-backend-bytes', String(QUOTA_BYTES)];
/** By default etcd logs slow requests, hundreds per second under load. */
const ETCD_LOG_FLAGS = ['--log-level', 'error'];

/** The kinds of kvorum cluster that a run can start, by their value of --target. */
export const KVORUM_SIDES = new Map([
  ['embedded', startKvorum],
  ['in-process', startInProcess],
  ['processes', startProcesses],
]);

/** Starts `embedded`, `in-process`, `processes` or an etcd binary. Rejects with StartError. */
export async function startOwnCluster(side: string, options: StartOptions): Promise<StartedCluster> {
  const { hasTls = false, members = OPTIONS.members.default, unsafeNoFsync = false } = options;
  const start = KVORUM_SIDES.get(side);
  const etcd = start === undefined ? await requireEtcd(side) : undefined;
  const name = etcd === undefined ? side : `etcd ${etcd.version}`;
  const workspace = new Workspace('bench');
  try {
    // Both sides get the same kind of certificate.
    const files = hasTls && start !== startInProcess ? await autoTls(workspace.directory, [], 1) : undefined;
    const tlsFlags = files ? ['--cert-file', files.server.certFile, '--key-file', files.server.keyFile] : [];
    const tls = files && { ca: files.client.ca };
    const flags = [...tlsFlags, ...(unsafeNoFsync ? ['--unsafe-no-fsync'] : []), ...(options.flags ?? [])];
    const setup: Setup = { members, unsafeNoFsync, workspace, scheme: files ? 'https' : 'http', flags, tls };
    const starting = start?.(setup) ?? startEtcd(etcd as EtcdProgram, setup);
    const { endpoints, httpEndpoints, pids, commands, cluster } = await reportWait(
      `the cluster of ${name} to start`,
      starting,
    );
    return {
      name,
      endpoints,
      httpEndpoints,
      tls,
      pids,
      commands,
      readyMs: performance.now(),
      workspace,
      caFile: files?.caFile,
      etcdBinary: etcd?.path,
      inProcessClient: cluster?.client(),
      async close() {
        await cluster?.close();
        await workspace.close();
      },
    };
  } catch (error) {
    await workspace.close();
    if (error instanceof StartError && error.code === 'KVORUM_FILE_ACCESS') throw error;
    throw new StartError('KVORUM_START_FAILED', `${name} did not start: ${(error as Error).message}`);
  }
}

/** Runs a program whose speed is measured, without the variables that configure etcd or its tools. */
export function runMeasured(workspace: Workspace, command: Command, options: RunOptions): Subprocess {
  return workspace.run(command, { ...options, ...measuredOptions(workspace, options.env ?? process.env) });
}

function measuredOptions(
  { directory }: Workspace,
  given: NodeJS.ProcessEnv,
): Pick<RunOptions, 'env' | 'hasOwnSession'> {
  // A killed server cannot remove its temporary files.
  const env = { ...withoutEtcdVariables(given), [platform.temporaryDirectoryVariable]: directory };
  // Linux may divide the CPUs equally among sessions, which would favor the side with more processes.
  return { env, hasOwnSession: false };
}

async function startKvorum({ members: length, workspace, scheme, flags }: Setup): Promise<Ready> {
  const urls = Array.from({ length }, () => `${scheme}://127.0.0.1:0`).join(',');
  const locationFlags = ['--data-dir', join(workspace.directory, 'data'), '--listen-client-urls', urls, ...flags];
  const { execArgv, env } = inheritedOptions();
  const args = [
    ...execArgv,
    MAIN_PATH,
    'start',
    '--members',
    String(length),
    ...locationFlags,
    ...QUOTA_FLAGS,
    '--log-format',
    'json',
  ];
  const command: Command = [process.execPath, ...args];
  const server = runMeasured(workspace, command, { env });
  const line = await server.waitForLine(/ready to serve client requests/);
  const { members } = JSON.parse(line) as { members: { endpoint: string }[] };
  return { endpoints: members.map(({ endpoint }) => endpoint), pids: [server.pid as number], commands: [command] };
}

async function startInProcess({ members, unsafeNoFsync, workspace }: Setup): Promise<Ready> {
  const { Cluster } = await import('../../host/cluster/cluster.js');
  const { resolveOptions } = await import('../../host/resolve-options.js');
  const cluster = await Cluster.start(
    resolveOptions({
      members,
      unsafeNoFsync,
      dataDir: join(workspace.directory, 'data'),
      ports: Array.from({ length: members }, () => 0),
      quotaBackendBytes: QUOTA_BYTES,
      logLevel: 'silent',
    }),
  );
  return { endpoints: cluster.endpoints, pids: [process.pid], commands: [], cluster };
}

function startProcesses(setup: Setup): Promise<Ready> {
  const { execArgv, env } = inheritedOptions();
  return startMembers([process.execPath, ...execArgv, ETCD_COMMAND_PATH], env, setup, false);
}

function startEtcd({ path, flags }: EtcdProgram, setup: Setup): Promise<Ready> {
  // Older patch releases of 3.4 and 3.5 lack the flag.
  return startMembers([path], process.env, setup, flags.has(HTTP_URLS_FLAG));
}

/** Starts a process for each member. etcd's flags follow `program`. */
async function startMembers(
  program: Command,
  env: NodeJS.ProcessEnv,
  { workspace, members: length, flags, tls }: Setup,
  hasHttpPorts: boolean,
): Promise<Ready> {
  const members = await launchMembers(workspace, {
    ...measuredOptions(workspace, env),
    program,
    ports: Array.from({ length }, () => 0),
    flags: [...flags, ...ETCD_LOG_FLAGS, ...QUOTA_FLAGS],
    tls,
    secondPort: hasHttpPorts ? 'http' : undefined,
  });
  return {
    endpoints: members.map(({ clientUrl }) => clientUrl),
    ...(hasHttpPorts && { httpEndpoints: members.map(({ secondUrl }) => secondUrl as string) }),
    pids: members.map(({ subprocess }) => subprocess.pid as number),
    commands: members.map(({ command }) => command),
  };
}

async function requireEtcd(path: string): Promise<EtcdProgram> {
  const program = await readEtcdProgram(path);
  if (program !== undefined) return program;
  throw invalidOption(
    `${path} is neither an endpoint, like http://127.0.0.1:2379, nor an etcd binary, nor the data directory of a cluster`,
  );
}
