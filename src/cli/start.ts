/**
 * `kvorum start`: runs a cluster until it receives SIGINT or SIGTERM.
 *
 * On a terminal it prints a short summary. Otherwise it logs JSON lines on stderr, and the last line of the startup is
 * etcd's `ready to serve client requests`.
 */
import { Cluster, type ClusterMember } from '../host/cluster/cluster.js';
import type { ClusterOptions } from '../host/config/options.js';
import type { MemberThreads } from '../host/member/thread.js';
import type { LabServer } from '../lab/server.js';
import { evenSizeWarning, type FlagValues, readBooleanFlag, unknownVariables } from './flags.js';
import { withServer } from './from.js';
import { wrapped } from './help.js';
import { watchNpm } from './npm-parent.js';

/** Starts the cluster and reports that it is ready. `threads` are the initial members' threads, already loading. */
export async function start(values: FlagValues, options: ClusterOptions, threads: MemberThreads): Promise<void> {
  const isTerminal = process.stdout.isTTY === true;
  const startedMs = performance.now();
  const stopWatchingNpm = watchNpm(() => process.kill(process.pid, 'SIGTERM'));
  const quiet = isTerminal && values.get('log-level') === undefined;
  const settings = {
    ...(await withServer(options)),
    ...(quiet ? { logLevel: 'warn' as const } : {}),
    keepProcessAlive: true,
    tuneV8: true,
  };
  const cluster = await Cluster.start(settings, threads);
  const voters = (await cluster.client().memberList({ serializable: true })).filter(({ isLearner }) => !isLearner);
  stopOnSignals(cluster, stopWatchingNpm);
  const lab = readBooleanFlag(values, 'lab') ? await (await import('../lab/server.js')).openLab(cluster) : undefined;
  const warnings = [evenSizeWarning(voters.length)].filter(text => text !== undefined);
  for (const name of unknownVariables(process.env)) warnings.push(`unrecognized environment variable ${name}`);
  const tookMs = Math.round(performance.now() - startedMs);
  if (isTerminal) process.stdout.write(formatSummary(cluster, warnings, options.ephemeral === true, tookMs, lab));
  else {
    // The token must not appear in the log.
    if (lab !== undefined) process.stdout.write(`${lab.url}\nKVORUM_LAB=${lab.variable}\n`);
    logReady(cluster, warnings, tookMs);
  }
}

function logReady(cluster: Cluster, warnings: readonly string[], tookMs: number): void {
  for (const warning of warnings) cluster.logger.warn(warning);
  const damaged = cluster.members.filter(({ damage }) => damage !== undefined).map(({ name }) => name);
  cluster.logger.info(
    {
      members: cluster.members.map(({ name, id, endpoint }) => ({ name, id, endpoint })),
      ...(damaged.length === 0 ? {} : { damaged }),
      leader: cluster.leader()?.name,
      'data-dir': cluster.dataDir,
      ...(cluster.tls === undefined ? {} : { tls: cluster.tls.files }),
      took: `${tookMs}ms`,
    },
    'ready to serve client requests',
  );
}

function formatSummary(
  cluster: Cluster,
  warnings: readonly string[],
  ephemeral: boolean,
  tookMs: number,
  lab: LabServer | undefined,
): string {
  const leader = cluster.leader();
  const intact = cluster.members.filter(({ damage }) => damage === undefined);
  const addresses = intact.map(({ endpoint }) => endpoint.replace('http://', ''));
  const stateOf = (member: ClusterMember): string => {
    if (!intact.includes(member)) return '  down (damaged)';
    return member === leader ? '  leader' : '';
  };
  const degraded = intact.length < cluster.members.length;
  const files = cluster.tls?.files;
  const credentials = files === undefined ? '' : ` --cacert=${files.ca} --cert=${files.cert} --key=${files.key}`;
  return [
    `kvorum is ready after ${tookMs} ms${degraded ? `, with ${intact.length} of ${cluster.members.length} members` : ''}`,
    '',
    ...cluster.members.map(
      member => `  ${member.name}  ${member.id.padStart(16)}  ${member.endpoint}${stateOf(member)}`,
    ),
    '',
    `  data      ${cluster.dataDir}${ephemeral ? ' (removed on exit)' : ''}`,
    `  connect   etcdctl --endpoints=${addresses.join(',')}${credentials} put greeting hello`,
    ...(lab === undefined ? [] : [`  lab       ${lab.url}`, `  tests     export KVORUM_LAB=${lab.variable}`]),
    '  stop      Ctrl-C',
    ...warnings.flatMap(warning =>
      wrapped(warning, 68).map((line, at) => `  ${at === 0 ? 'warning' : '       '}   ${line}`),
    ),
    '',
    '',
  ].join('\n');
}

/** Shuts down gracefully on the first signal (each step has its own timeout), and exits immediately on the second. */
export function stopOnSignals(
  cluster: Pick<Cluster, 'close' | 'logger'>,
  onStopping: () => void,
  end: (signal: NodeJS.Signals) => void = () => process.exit(0),
): void {
  let closingSinceMs: number | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (closingSinceMs !== undefined) {
      if (performance.now() - closingSinceMs < DUPLICATE_SIGNAL_MS) return;
      process.exit(signal === 'SIGINT' ? 130 : 143);
    }
    closingSinceMs = performance.now();
    onStopping();
    cluster.logger.info({ signal }, 'received signal; shutting down');
    setTimeout(() => process.exit(1), SHUTDOWN_TIMEOUT_MS).unref();
    void cluster.close().then(() => end(signal));
  };
  process.on('SIGINT', onSignal);
  process.on('SIGTERM', onSignal);
}

/** Under `npm start` one Ctrl-C arrives twice, from the terminal and from npm. Signals this close count as one. */
const DUPLICATE_SIGNAL_MS = 200;

/** The process exits anyway if the shutdown takes longer. No acknowledged write depends on the shutdown. */
const SHUTDOWN_TIMEOUT_MS = 5_000;
