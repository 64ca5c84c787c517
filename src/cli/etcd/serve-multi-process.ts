/**
 * Runs one of several processes whose members form a cluster and which are started separately, like etcd servers. All
 * members run in one extra process, which the first process starts and which exits with the last. This process is a
 * proxy for its member.
 */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bootstrapIds } from '../../host/cluster/initial-description.js';
import type { InitialMember } from '../../host/config/options.js';
import { peekDescription } from '../../host/data/description.js';
import { MemberProcess } from '../../host/processes/member-process.js';
import { StartError } from '../../host/start-error.js';
import { watchNpm } from '../npm-parent.js';
import { stopOnSignals } from '../start.js';
import { HOST_SUBCOMMAND } from './command-line.js';
import { exitWithSignal, logFatal, logReady, logStarted, openEtcdLog } from './serve.js';
import type { Settings } from './settings.js';

const PROGRAM = fileURLToPath(new URL('../kvorum-etcd.js', import.meta.url));

const MAJORITY_WARNING_MS = 10_000;

function waitingMessage(initialCluster: readonly { readonly name: string }[]): string {
  const names = initialCluster.map(({ name }) => name).join(', ');
  return `waiting for a majority of ${names}: their processes find each other on this machine, by the same user and TMPDIR`;
}

/** Runs until it receives a signal. On failure, exits with code 1. */
export async function serveMultiProcess({ options, warnings, initialCluster = [] }: Settings): Promise<void> {
  const { initialMembers = [], dataDir = '', token = '', ...others } = options;
  const [{ name, peerUrls, listenClientUrls, listenMetricsUrls = [], advertiseClientUrls }] = initialMembers as [
    InitialMember,
  ];
  const stopWatchingNpm = watchNpm(() => process.kill(process.pid, 'SIGTERM'));
  const log = openEtcdLog(options);
  const { logger } = log;
  try {
    const ids = bootstrapIds(
      initialCluster.map(member => member.peerUrls),
      token,
    );
    // The IDs of an imported cluster do not depend on the token of this command line.
    const known = peekDescription(dataDir);
    const clusterId = known?.imported === undefined ? ids.clusterId.toString(16) : known.clusterId;
    const member = await MemberProcess.open({
      name,
      dataDir: resolve(dataDir),
      listenClientUrls,
      listenMetricsUrls,
      advertiseClientUrls,
      clusterId,
      initialMembers: initialCluster,
      options: { ...others, token },
      log: ({ level, msg, ...fields }) => logger[level](fields, msg),
      host: [PROGRAM, HOST_SUBCOMMAND],
    });
    stopOnSignals({ logger, close: () => member.stop() }, stopWatchingNpm, exitWithSignal);
    for (const warning of warnings) logger.warn(warning);
    // Some harnesses start the next member when they see `listening for peers on`, which etcd 3.3 logs.
    logger.info(`not listening for peers on ${peerUrls.join(', ')}`);
    const warningTimer = setTimeout(() => logger.warn(waitingMessage(initialCluster)), MAJORITY_WARNING_MS).unref();
    const { id } = await member.started;
    clearTimeout(warningTimer);
    logStarted(logger, name, id, dataDir);
    logReady(logger, member.urls);
    const reason = await member.ended;
    if (reason === 'removed') {
      logger.warn('the member has been permanently removed from the cluster');
      process.exit(0);
    }
    throw new StartError('KVORUM_START_FAILED', 'the process that hosts the members has ended');
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    logFatal('failed to start etcd', error, options);
    process.exit(1);
  }
}
