/**
 * A cluster as whoever starts an etcd expects it: JSON lines on stderr, `ready to serve client requests` when it serves,
 * and `address already in use` when it should try another port.
 */
import type { Logger } from 'pino';
import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { Cluster } from '../../host/cluster/cluster.js';
import type { ClusterOptions } from '../../host/config/options.js';
import { type Log, openLog } from '../../host/logger.js';
import type { MemberThreads } from '../../host/member/thread.js';
import { StartError } from '../../host/start-error.js';
import { withServer } from '../from.js';
import { watchNpm } from '../npm-parent.js';
import { stopOnSignals } from '../start.js';
import type { Settings } from './settings.js';

/** Runs until a signal ends it, or sets the exit code. `threads`: of the first members, loading already. */
export async function serve({ options, warnings }: Settings, threads: MemberThreads): Promise<void> {
  const forgetNpm = watchNpm(() => process.kill(process.pid, 'SIGTERM'));
  let cluster: Cluster;
  try {
    cluster = await Cluster.start({ ...(await withServer(options)), keepProcessAlive: true }, threads);
  } catch (error) {
    forgetNpm();
    if (!(error instanceof StartError)) throw error;
    return refuse('failed to start etcd', error, options);
  }
  stopOnSignals(cluster, forgetNpm, endBy);
  const { logger } = cluster;
  for (const warning of warnings) logger.warn(warning);
  for (const { name, id, endpoint } of cluster.members.filter(({ damage }) => damage === undefined)) {
    logStarted(logger, name, id, cluster.dataDir);
    // Some harnesses look for `listening for peers on`, of etcd 3.3.
    for (const { peerUrls } of options.founders ?? []) logger.info(`not listening for peers on ${peerUrls.join(', ')}`);
    logReady(logger, [endpoint]);
  }
}

export function logStarted(logger: Logger, name: string, id: string, dataDir: string): void {
  const versions = { 'etcd-version': ETCD_VERSION, 'kvorum-version': KVORUM_VERSION };
  logger.info({ ...versions, name, 'local-member-id': id, 'data-dir': dataDir }, 'started an etcd server');
}

/** What harnesses wait for. */
export function logReady(logger: Logger, urls: readonly string[]): void {
  logger.info('ready to serve client requests');
  for (const url of urls) {
    logger.info(`listening for client requests on ${url}`);
    const isSecure = /^(https|unixs):/.test(url);
    const traffic = `serving client traffic ${isSecure ? 'securely' : 'insecurely; this is strongly discouraged!'}`;
    logger.info({ traffic: 'grpc+http', address: url.replace(/^\w+:\/\//, '') }, traffic);
  }
}

/** Says in one line of the log why there is no server, and sets the exit code. */
export function refuse(message: string, error: StartError, options: ClusterOptions = {}): void {
  const log = openLogOf(options);
  log.logger.fatal({ error: inGo(error.cause) ?? error.message }, message);
  log.close();
  process.exitCode = 1;
}

export function openLogOf({ logLevel, logFormat, logOutputs }: ClusterOptions): Log {
  return openLog({ level: logLevel ?? 'info', format: logFormat ?? 'json', outputs: logOutputs ?? ['default'] });
}

/** A port in use as Go tells it, which test harnesses look for; undefined: it is something else. */
function inGo(cause: unknown): string | undefined {
  const { code, address = '', port } = (cause ?? {}) as NodeJS.ErrnoException & { address?: string; port?: number };
  if (code !== 'EADDRINUSE') return undefined;
  const host = address.includes(':') ? `[${address}]` : address;
  const place = port === undefined || port < 0 ? `unix ${address}` : `tcp ${host}:${port}`;
  return `listen ${place}: bind: address already in use`;
}

/** etcd ends by the signal that it got, except as a container's first process, which cannot. */
export function endBy(signal: NodeJS.Signals): void {
  if (process.pid === 1) process.exit(0);
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}
