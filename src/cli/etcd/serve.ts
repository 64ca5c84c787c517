/**
 * Runs a cluster with the output that etcd's test harnesses expect: JSON lines on stderr, `ready to serve client
 * requests` on success, and `address already in use` if the harness should try another port.
 */

import type { Logger } from 'pino';
import { isSecureUrl } from '../../base/secure-url.js';
import { StartError } from '../../base/start-error.js';
import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { Cluster } from '../../host/cluster/cluster.js';
import type { ClusterOptions } from '../../host/config/options.js';
import { type Log, openLog } from '../../host/logger.js';
import type { MemberThreads } from '../../host/member/thread.js';
import { MemberProcess } from '../../host/peers/member-process.js';
import { resolveOptions } from '../../host/resolve-options.js';
import { announceServer, withdrawAnnouncement } from '../connect/announcement.js';
import type { TrapSignals } from '../interruption.js';
import { describeStart } from '../start/describe-start.js';
import { withServer } from '../start/from.js';
import { registerShutdown } from '../start/start.js';
import { reportWait } from '../terminal/waiting.js';
import type { Settings } from './settings.js';
import { notifySystemd } from './systemd.js';

/** Runs until it receives a signal or its member ends. On failure, sets the exit code. `threads` are already loading. */
export async function serve(settings: Settings, threads: MemberThreads, trapSignals: TrapSignals): Promise<void> {
  const { options, warnings, servesLab, peers, foreignVariables = [], memberName } = settings;
  announceServer(options.dataDir);
  let cluster: Cluster;
  let remote: MemberProcess | undefined;
  try {
    const all = { ...(await withServer(options)), keepProcessAlive: true, tuneV8: true };
    remote = peers && new MemberProcess(peers);
    const variant = { threads, remote, memberName, allowsExpiredCertificate: true, startedBy: 'kvorum-etcd' } as const;
    cluster = await reportWait(describeStart(options), Cluster.start(resolveOptions(all), variant));
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    error.message = [error.message, ...foreignVariables].join('; ');
    return logEnd('failed to start etcd', error, options);
  }
  registerShutdown(cluster, trapSignals(), exitWithSignal);
  if (servesLab) await (await import('../start/lab.js')).serveLabForPrograms(cluster);
  const { logger } = cluster;
  for (const warning of warnings) logger.warn(warning);
  let isReady = false;
  void remote?.ended.then(async error => {
    if (cluster.closed) return;
    await cluster.close();
    logEnd(isReady ? 'stopped the server' : 'failed to start etcd', error, options);
    process.exit();
  });
  if (remote !== undefined) await reportWait('a majority of the members', remote.ready);
  isReady = true;
  for (const { name, id, endpoint } of cluster.members.filter(({ damage }) => damage === undefined)) {
    logStarted(logger, name, id, cluster.dataDir);
    // Some harnesses look for `listening for peers on`, which etcd 3.3 logs.
    for (const { peerUrls } of remote === undefined ? (options.initialMembers ?? []) : [])
      logger.info(`not listening for peers on ${peerUrls.join(', ')}`);
    logReady(logger, [endpoint]);
  }
  notifySystemd(logger);
}

/** Logs why the server does not run. As in etcd, the removal of its member is not a failure. */
function logEnd(message: string, error: StartError, options: ClusterOptions): void {
  if (error.code !== 'KVORUM_MEMBER_REMOVED') return logFatal(message, error, options);
  const log = openEtcdLog(options);
  log.logger.warn({ error: error.message }, 'server error');
  log.close();
}

function logStarted(logger: Logger, name: string, id: string, dataDir: string): void {
  const versions = { 'etcd-version': ETCD_VERSION, 'kvorum-version': KVORUM_VERSION };
  logger.info({ ...versions, name, 'local-member-id': id, 'data-dir': dataDir }, 'started an etcd server');
}

/** Logs the lines that harnesses wait for. */
function logReady(logger: Logger, urls: readonly string[]): void {
  logger.info('ready to serve client requests');
  for (const url of urls) {
    logger.info(`listening for client requests on ${url}`);
    const isSecure = isSecureUrl(url);
    const traffic = `serving client traffic ${isSecure ? 'securely' : 'insecurely; this is strongly discouraged!'}`;
    logger.info({ traffic: 'grpc+http', address: url.replace(/^\w+:\/\//, '') }, traffic);
  }
}

/** Logs why the server cannot start, in one line, and sets the exit code. */
export function logFatal(message: string, error: StartError, options: ClusterOptions = {}): void {
  const log = openEtcdLog(options);
  log.logger.fatal({ error: formatBindError(error.cause) ?? error.message }, message);
  log.close();
  process.exitCode = 1;
}

export function openEtcdLog({ logLevel, logFormat, logOutputs }: ClusterOptions): Log {
  return openLog({ level: logLevel ?? 'info', format: logFormat ?? 'json', outputs: logOutputs ?? ['default'] });
}

/** Formats EADDRINUSE as Go does, because harnesses look for that text. Returns undefined for other errors. */
function formatBindError(cause: unknown): string | undefined {
  const { code, address = '', port } = (cause ?? {}) as NodeJS.ErrnoException & { address?: string; port?: number };
  if (code !== 'EADDRINUSE') return undefined;
  const host = address.includes(':') ? `[${address}]` : address;
  const target = port === undefined || port < 0 ? `unix ${address}` : `tcp ${host}:${port}`;
  return `listen ${target}: bind: address already in use`;
}

/** Exits by re-raising the signal, as etcd does. PID 1 of a container cannot do that and exits with code 0. */
function exitWithSignal(signal: NodeJS.Signals): void {
  if (process.pid === 1) process.exit(0);
  withdrawAnnouncement();
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}
