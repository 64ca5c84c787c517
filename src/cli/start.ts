/**
 * `kvorum start`: runs a cluster until a signal ends it.
 *
 * On a terminal it prints a short summary for people; otherwise its output is pino's JSON lines on stderr, the last of
 * the start being etcd's own `ready to serve client requests`.
 */
import { Cluster, type ClusterMember } from '../host/cluster/cluster.js';
import type { ClusterOptions } from '../host/config/options.js';
import type { MemberThreads } from '../host/member/thread.js';
import type { LabServer } from '../lab/server.js';
import { booleanOf, evenSizeWarning, type FlagValues, unknownVariables } from './flags.js';
import { withServer } from './from.js';
import { wrapped } from './help.js';
import { watchNpm } from './npm-parent.js';

/** `threads`: of the first members, loading already. */
export async function start(values: FlagValues, options: ClusterOptions, threads: MemberThreads): Promise<void> {
  const person = process.stdout.isTTY === true;
  const startedMs = performance.now();
  const forgetNpm = watchNpm(() => process.kill(process.pid, 'SIGTERM'));
  const quiet = person && values.get('log-level') === undefined;
  const settings = {
    ...(await withServer(options)),
    ...(quiet ? { logLevel: 'warn' as const } : {}),
    keepProcessAlive: true,
  };
  const cluster = await Cluster.start(settings, threads);
  const voters = (await cluster.client().memberList({ serializable: true })).filter(({ isLearner }) => !isLearner);
  stopOnSignals(cluster, forgetNpm);
  const lab = booleanOf(values, 'lab') ? await (await import('../lab/server.js')).openLab(cluster) : undefined;
  const warnings = [evenSizeWarning(voters.length)].filter(text => text !== undefined);
  for (const name of unknownVariables(process.env)) warnings.push(`unrecognized environment variable ${name}`);
  const tookMs = Math.round(performance.now() - startedMs);
  if (person) process.stdout.write(summary(cluster, warnings, options.ephemeral === true, tookMs, lab));
  else {
    // The token belongs into no log.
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

function summary(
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

/** The first signal closes in order (the cluster bounds its own steps), the second ends the process at once. */
export function stopOnSignals(
  cluster: Pick<Cluster, 'close' | 'logger'>,
  stopping: () => void,
  end: (signal: NodeJS.Signals) => void = () => process.exit(0),
): void {
  let closingSinceMs: number | undefined;
  const onSignal = (signal: NodeJS.Signals): void => {
    if (closingSinceMs !== undefined) {
      if (performance.now() - closingSinceMs < sameSignalMs) return;
      process.exit(signal === 'SIGINT' ? 130 : 143);
    }
    closingSinceMs = performance.now();
    stopping();
    cluster.logger.info({ signal }, 'received signal; shutting down');
    setTimeout(() => process.exit(1), closeMs).unref();
    void cluster.close().then(() => end(signal));
  };
  process.on('SIGINT', onSignal);
  process.on('SIGTERM', onSignal);
}

/** Under `npm start` one Ctrl-C arrives twice, from the terminal and from npm: that is not a second signal. */
const sameSignalMs = 200;

/** The whole close takes less than this, or the process ends without it; nothing acknowledged depends on it. */
const closeMs = 5_000;
