/**
 * Decides which cluster a command talks to. A command accepts {@link connectionFlags} and calls {@link findTarget}.
 *
 *     1. --endpoints or --data-dir, which must agree     2. ETCDCTL_ENDPOINTS
 *     3. the cluster in ETCD_DATA_DIR or ./kvorum.data, if that directory has one     4. the default endpoints
 *
 * Under `exec` and `drill`, their cluster takes the place of 3 and 4.
 *
 * If the directory's cluster is not running, that is an error: the default endpoints may belong to another cluster.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { DEFAULT_DATA_DIR } from '../../base/default-data-dir.js';
import { isSecureUrl } from '../../base/secure-url.js';
import { invalidOption, StartError } from '../../base/start-error.js';
import { bypassProxy } from '../../client/grpc/proxy.js';
import { readDescriptionFile } from '../../host/data/description-file.js';
import { describeFileError } from '../../host/data/files.js';
import { isSuspended } from '../../host/data/process-identity.js';
import { listServingUrls, type RunningRecord, readRunningRecord } from '../../host/data/running-record.js';
import { findEtcdCommand } from '../../runtime/etcd-variable.js';
import { isPortFree } from '../../runtime/port-reservation.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import type { FlagTable, SomeFlagValues } from '../args/flag.js';
import { readVariable } from '../args/parse.js';
import { reportWait } from '../terminal/waiting.js';
import { accessFlags, endpointsFlag, isSameEndpoint, readServer, type Server } from './server.js';
import { withRecordedTls } from './tls.js';

/** The endpoints to use if none are given: the ports of etcd's Procfile. */
export const DEFAULT_ENDPOINTS = '127.0.0.1:2379,127.0.0.1:22379,127.0.0.1:32379';

/** As long as etcdctl tries to connect, so that `kvorum start & kvorum put …` works. */
const START_WAIT_MS = 2_000;
const POLL_INTERVAL_MS = 50;

const loadInspection = () => import('./cluster-directory.js');

export const dataDirFlag = {
  'data-dir': {
    kind: 'text',
    placeholder: 'DIR',
    help: `use the cluster that runs in DIR (default ${DEFAULT_DATA_DIR})`,
  },
} as const satisfies FlagTable;

/** The flags that choose the cluster. */
export const targetFlags = { ...dataDirFlag, ...endpointsFlag };

/** {@link targetFlags} with the flags for TLS and authentication. */
export const connectionFlags = { ...targetFlags, ...accessFlags };

export type ConnectionValues = SomeFlagValues<typeof connectionFlags>;

/** A cluster that runs on this machine. Call {@link findRunningCluster} again to see later changes. */
export interface RunningCluster
  extends Pick<RunningRecord, 'pid' | 'clusterId' | 'members' | 'labUrl' | 'tls' | 'kubernetes' | 'restrictions'> {
  /** An absolute path. */
  readonly dataDir: string;
}

/** The cluster that a command talks to. */
export interface Target {
  /** The options for `connectTo`. */
  readonly server: Server;
  /** Undefined if the endpoints were given or are the default ones. */
  readonly cluster: RunningCluster | undefined;
  /** The directory of `cluster`, or of the local cluster whose endpoints were given. */
  readonly dataDir?: string | undefined;
}

interface TargetOptions {
  /**
   * The endpoints for a folder without a cluster, which are used whatever listens there, as in etcdctl. By default, a
   * command uses those ports of `kvorum start` on which kvorum listens.
   */
  readonly defaultEndpoints?: string | undefined;
  /** Fails in a folder without a cluster, instead of using the default endpoints. */
  readonly requiresCluster?: boolean;
  /** How long to wait for a cluster that is starting. */
  readonly waitMs?: number;
}

/** Returns the data directory of the `exec` or `drill` under which this process runs. */
export function findExecDataDir(environment: NodeJS.ProcessEnv = process.env): string | undefined {
  return readVariable(environment, 'KVORUM_EXEC_DATA_DIR');
}

/** Returns the data directory of a command without --data-dir: that of `exec`, or else that of `kvorum start`. */
export function defaultDataDir(environment: NodeJS.ProcessEnv = process.env): string {
  return findExecDataDir(environment) ?? readVariable(environment, 'ETCD_DATA_DIR') ?? DEFAULT_DATA_DIR;
}

/** Returns the cluster that runs in `dataDir`, or undefined. Rejects with StartError if its record is not readable. */
export async function findRunningCluster(dataDir = defaultDataDir()): Promise<RunningCluster | undefined> {
  const record = await findRecord(dataDir);
  if (record === undefined || record.members.length === 0) return undefined;
  const { pid, clusterId, members, labUrl, tls, kubernetes, restrictions } = record;
  // A member may listen on another address of this machine than a loopback address.
  for (const url of members.flatMap(({ clientUrls }) => clientUrls)) bypassProxy(url);
  return { dataDir: resolve(dataDir), pid, clusterId, members, labUrl, tls, kubernetes, restrictions };
}

/** Returns the record of the cluster that starts or runs in `dataDir`. Rejects like {@link findRunningCluster}. */
export async function findRecord(dataDir: string): Promise<RunningRecord | undefined> {
  const record = readRecord(dataDir);
  return record?.reservedPort !== undefined && (await isPortFree(record.reservedPort)) ? undefined : record;
}

/**
 * Like {@link findRunningCluster}, but waits for a starting cluster. Rejects with StartError if there is none, or if
 * its process is suspended. The message names `addressFlag` as the way to choose another cluster.
 */
export async function requireRunningCluster(
  dataDir = defaultDataDir(),
  waitMs = START_WAIT_MS,
  addressFlag = '--endpoints',
): Promise<RunningCluster> {
  if (dataDir === '') throw invalidOption('--data-dir must not be empty');
  let cluster: RunningCluster | undefined;
  const findAwake = async () => {
    cluster = await findRunningCluster(dataDir);
    return cluster !== undefined && !isSuspended(cluster.pid) && cluster;
  };
  const options = { delayMs: POLL_INTERVAL_MS, timeoutMs: waitMs };
  const awake = await reportWait(`a running cluster in ${dataDir}`, poll(realClock, findAwake, options));
  if (awake !== undefined) return awake;
  if (dataDir === findExecDataDir() && findEtcdCommand() !== undefined) {
    const message = 'this command needs a cluster of kvorum, but exec runs etcd; for kvorum lab, add --lab to exec';
    throw new StartError('KVORUM_UNSUPPORTED_ON_ETCD', message);
  }
  const isOfStart = dataDir === defaultDataDir() && findExecDataDir() === undefined;
  const message =
    cluster === undefined
      ? await (await loadInspection()).describeMissingCluster(dataDir, isOfStart, addressFlag)
      : `the process of the cluster in ${dataDir} is stopped; resume it with fg or kill -CONT ${cluster.pid}`;
  throw new StartError('KVORUM_CLUSTER_NOT_RUNNING', message);
}

/** Returns the data directory that selects a command's cluster; undefined if endpoints do. */
export async function selectDataDir(
  given: ConnectionValues,
  environment: NodeJS.ProcessEnv,
): Promise<string | undefined> {
  if (hasEndpoints(given, environment)) return undefined;
  const named = given['data-dir'] ?? findExecDataDir(environment);
  if (named !== undefined) return named;
  const dataDir = defaultDataDir(environment);
  // The two usual cases need no inspection: the directory of a whole cluster, and no directory.
  const file = readDescriptionFile(dataDir);
  if ('description' in file && file.description.standsFor === undefined) return dataDir;
  if ('isMissing' in file && file.isMissing && !existsSync(dataDir)) return undefined;
  return (await loadInspection()).hasCluster(dataDir) ? dataDir : undefined;
}

/** Reads the connection flags and etcdctl's variables, and finds the cluster. Rejects with StartError. */
export async function findTarget(
  given: ConnectionValues,
  environment: NodeJS.ProcessEnv,
  { defaultEndpoints, requiresCluster = false, waitMs = START_WAIT_MS }: TargetOptions = {},
): Promise<Target> {
  const server = await readServer(given, environment, defaultEndpoints ?? DEFAULT_ENDPOINTS);
  const dataDir = given['data-dir'] ?? defaultDataDir(environment);
  if (hasEndpoints(given, environment)) {
    const local = await findRunningCluster(dataDir).catch(() => undefined);
    const urls = local?.members.flatMap(({ clientUrls }) => clientUrls) ?? [];
    const isLocal = server.endpoints.every(each => urls.some(url => isSameEndpoint(url, each)));
    if (!isLocal && given['data-dir'] !== undefined) {
      const cause = `the endpoints ${server.endpoints.join(',')} are not those of a cluster that runs in ${dataDir}`;
      throw invalidOption(`${cause}; give either the endpoints or the directory`);
    }
    // The directory's certificates still apply if the endpoints are those of its members.
    const isSecure = server.endpoints.every(each => urls.some(url => isSecureUrl(url) && isSameEndpoint(url, each)));
    const access = isSecure ? withRecordedTls(server, local?.tls) : server;
    return { server: access, cluster: undefined, dataDir: isLocal ? local?.dataDir : undefined };
  }
  if (!requiresCluster && (await selectDataDir(given, environment)) === undefined) {
    if (defaultEndpoints !== undefined) return { server, cluster: undefined };
    // Loaded on demand, because it needs node:https, which the commands for keys do not.
    const { keepKvorumEndpoints } = await import('./default-endpoints.js');
    return { server: await keepKvorumEndpoints(server, waitMs), cluster: undefined };
  }
  const cluster = await requireRunningCluster(dataDir, waitMs);
  const access = withRecordedTls({ ...server, endpoints: listEndpoints(cluster) }, cluster.tls);
  return { server: access, cluster, dataDir: cluster.dataDir };
}

/** Returns an endpoint of each member that is up. Throws StartError if there is none. */
export function listEndpoints({ members, dataDir }: RunningCluster): string[] {
  const endpoints = listServingUrls({ members });
  if (endpoints.length > 0) return endpoints;
  const failure = members.find(member => member.failure !== undefined)?.failure;
  const advice =
    failure === undefined
      ? 'start them with kvorum lab start MEMBER, or restart the cluster'
      : `a member keeps dying: ${failure.cause}; ${failure.remedy}`;
  throw new StartError('KVORUM_MEMBER_NOT_RUNNING', `all members of the cluster in ${dataDir} are down; ${advice}`);
}

function readRecord(dataDir: string): RunningRecord | undefined {
  try {
    return readRunningRecord(dataDir);
  } catch (error) {
    const cause = `cannot read the addresses of the cluster in ${dataDir}: ${describeFileError(error)}`;
    throw new StartError('KVORUM_FILE_ACCESS', `${cause}; run the command as the cluster's user, or use --endpoints`);
  }
}

/** Whether endpoints select the cluster: those of the flag, or without --data-dir those of the variable. */
export function hasEndpoints(given: ConnectionValues, environment: NodeJS.ProcessEnv): boolean {
  if (given.endpoints !== undefined) return true;
  return given['data-dir'] === undefined && readVariable(environment, 'ETCDCTL_ENDPOINTS') !== undefined;
}
