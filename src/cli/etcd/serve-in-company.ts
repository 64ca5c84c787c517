/**
 * One of several processes whose members form a cluster, started one by one as etcds are. All members run in one process
 * more, which the first of them starts and which ends with the last; this one stands for its member.
 */
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { bootstrapIds } from '../../host/cluster/initial-description.js';
import type { Founder } from '../../host/config/options.js';
import { peekDescription } from '../../host/data/description.js';
import { MemberProcess } from '../../host/processes/member-process.js';
import { StartError } from '../../host/start-error.js';
import { watchNpm } from '../npm-parent.js';
import { stopOnSignals } from '../start.js';
import { hostVerb } from './command-line.js';
import { endBy, logReady, logStarted, openLogOf, refuse } from './serve.js';
import type { Settings } from './settings.js';

const program = fileURLToPath(new URL('../kvorum-etcd.js', import.meta.url));

const patienceMs = 10_000;

function missing(company: readonly { readonly name: string }[]): string {
  const names = company.map(({ name }) => name).join(', ');
  return `waiting for a majority of ${names}: their processes find each other on this machine, by the same user and TMPDIR`;
}

/** Runs until a signal ends it, or sets the exit code. */
export async function serveInCompany({ options, warnings, company = [] }: Settings): Promise<void> {
  const { founders = [], dataDir = '', token = '', ...others } = options;
  const [{ name, peerUrls, listenClientUrls, listenMetricsUrls = [], advertiseClientUrls }] = founders as [Founder];
  const forgetNpm = watchNpm(() => process.kill(process.pid, 'SIGTERM'));
  const log = openLogOf(options);
  const { logger } = log;
  try {
    const ids = bootstrapIds(
      company.map(member => member.peerUrls),
      token,
    );
    // The ids of an imported cluster do not depend on the token of this command line.
    const known = peekDescription(dataDir);
    const clusterId = known?.imported === undefined ? ids.clusterId.toString(16) : known.clusterId;
    const member = await MemberProcess.open({
      ...{ name, dataDir: resolve(dataDir), listenClientUrls, listenMetricsUrls, advertiseClientUrls },
      ...{ clusterId, founders: company, options: { ...others, token } },
      log: ({ level, msg, ...fields }) => logger[level](fields, msg),
      host: [program, hostVerb],
    });
    stopOnSignals({ logger, close: () => member.stop() }, forgetNpm, endBy);
    for (const warning of warnings) logger.warn(warning);
    // Some harnesses start the next member when they see `listening for peers on`, of etcd 3.3.
    logger.info(`not listening for peers on ${peerUrls.join(', ')}`);
    const lonely = setTimeout(() => logger.warn(missing(company)), patienceMs).unref();
    const { id } = await member.started;
    clearTimeout(lonely);
    logStarted(logger, name, id, dataDir);
    logReady(logger, member.urls);
    const how = await member.ended;
    if (how === 'removed') {
      logger.warn('the member has been permanently removed from the cluster');
      process.exit(0);
    }
    throw new StartError('KVORUM_START_FAILED', 'the process that hosts the members has ended');
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    refuse('failed to start etcd', error, options);
    process.exit(1);
  }
}
