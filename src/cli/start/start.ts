/**
 * `kvorum start`: runs a cluster until it receives SIGINT or SIGTERM.
 *
 * On a terminal it opens the lab, prints a summary and reports changes (session.ts). Otherwise it logs JSON
 * lines on stderr, and the last line of the startup is etcd's `ready to serve client requests`.
 */

import { Cluster } from '../../host/cluster/cluster.js';
import type { ClusterOptions } from '../../host/config/options.js';
import type { MemberThreads } from '../../host/member/thread.js';
import { resolveOptions } from '../../host/resolve-options.js';
import { evenSizeWarning, unknownVariables } from '../args/cluster-options.js';
import type { FlagTexts } from '../args/parse.js';
import { announceServer, announceStopping } from '../connect/announcement.js';
import type { InterruptSignal, TrapSignals } from '../interruption.js';
import type { ControlPlane, RunningKubernetes } from '../kubernetes/control-plane.js';
import { reportWait } from '../terminal/waiting.js';
import { describeStart } from './describe-start.js';
import { withServer } from './from.js';
import { prepareKubernetes } from './kubernetes-flags.js';

/** Starts the cluster and reports that it is ready. `threads` are the initial members' threads, already loading. */
export async function start(
  wantsLab: boolean | undefined,
  texts: FlagTexts,
  options: ClusterOptions,
  threads: MemberThreads,
  trapSignals: TrapSignals,
): Promise<void> {
  const isTerminal = process.stdout.isTTY === true;
  const startedMs = performance.now();
  announceServer(options.dataDir);
  const controlPlane = await prepareKubernetes(texts);
  const quiet = isTerminal && !texts.has('log-level');
  const settings = {
    ...(await withServer(options)),
    ...(quiet ? { logLevel: 'warn' as const } : {}),
    keepProcessAlive: true,
    tuneV8: true,
  };
  const cluster = await reportWait(
    describeStart(options),
    Cluster.start(resolveOptions(settings), { threads, startedBy: 'kvorum start' }),
  );
  const voters = (await cluster.host.client().memberList({ serializable: true })).filter(({ isLearner }) => !isLearner);
  const close = async (): Promise<void> => {
    await controlPlane?.close();
    await cluster.close();
  };
  registerShutdown({ close, logger: cluster.logger, host: cluster.host }, trapSignals());
  const warnings = [evenSizeWarning(voters.length)].filter(text => text !== undefined);
  for (const name of unknownVariables(process.env)) warnings.push(`unrecognized environment variable ${name}`);
  // An ephemeral cluster has no record yet.
  await cluster.host.recorder.open();
  const kubernetes = controlPlane && (await startKubernetes(controlPlane, cluster, close));
  if (controlPlane?.isClosed) return;
  if (isTerminal) {
    const { runOnTerminal } = await import('./session.js');
    return await runOnTerminal(cluster, {
      wantsLab,
      startedMs,
      isEphemeral: options.ephemeral === true,
      warnings,
      kubernetes,
    });
  }
  if (wantsLab ?? kubernetes !== undefined) {
    const { explainNoLab, readUsers, serveLabForPrograms } = await import('./lab.js');
    const whyNot = wantsLab ? undefined : explainNoLab(cluster, wantsLab, await readUsers(cluster));
    if (whyNot === undefined) await serveLabForPrograms(cluster, kubernetes);
    else warnings.push(`the lab, which resets Kubernetes, is ${whyNot}`);
  }
  if (kubernetes !== undefined) process.stdout.write(`KUBECONFIG=${kubernetes.kubeconfig}\n`);
  logReady(cluster, kubernetes, warnings, Math.round(performance.now() - startedMs));
}

/** Resolves with undefined if a signal interrupts the start. The process exits with code 1 if the API server does. */
async function startKubernetes(
  controlPlane: ControlPlane,
  cluster: Cluster,
  close: () => Promise<void>,
): Promise<RunningKubernetes | undefined> {
  try {
    const kubernetes = await reportWait('Kubernetes to start', controlPlane.start(cluster, { savesKubeconfig: true }));
    void kubernetes.failed.then(async ({ message }) => {
      cluster.logger.error(`${message}; shutting down`);
      await close();
      process.exit(1);
    });
    return kubernetes;
  } catch (error) {
    if (controlPlane.isClosed) return undefined;
    await close();
    throw error;
  }
}

function logReady(
  cluster: Cluster,
  kubernetes: RunningKubernetes | undefined,
  warnings: readonly string[],
  tookMs: number,
): void {
  for (const warning of warnings) cluster.logger.warn(warning);
  const damaged = cluster.members.filter(({ damage }) => damage !== undefined).map(({ name }) => name);
  cluster.logger.info(
    {
      members: cluster.members.map(({ name, id, endpoint }) => ({ name, id, endpoint })),
      ...(damaged.length === 0 ? {} : { damaged }),
      leader: cluster.leader()?.name,
      'data-dir': cluster.dataDir,
      ...(cluster.tls === undefined ? {} : { tls: cluster.tls.files }),
      ...(kubernetes && {
        kubeconfig: kubernetes.kubeconfig,
        'kubernetes-url': kubernetes.url,
        'kubernetes-version': kubernetes.version,
        'kubernetes-log': kubernetes.logFile,
      }),
      took: `${tookMs}ms`,
    },
    'ready to serve client requests',
  );
}

/** Shuts down gracefully when `interrupted` is aborted. Exits with code 1 if the cluster loses its data directory. */
export function registerShutdown(
  cluster: Pick<Cluster, 'close' | 'logger' | 'host'>,
  interrupted: InterruptSignal,
  end: (signal: NodeJS.Signals) => void = () => process.exit(0),
): void {
  interrupted.addEventListener('abort', () => {
    const { signal } = interrupted.reason;
    announceStopping();
    cluster.logger.info({ signal }, 'received signal; shutting down');
    setTimeout(() => process.exit(1), SHUTDOWN_TIMEOUT_MS).unref();
    void reportWait('the cluster to stop', cluster.close()).then(() => end(signal));
  });
  void cluster.host.directoryLost.then(async () => {
    await cluster.close();
    if (!interrupted.aborted) process.exit(1);
  });
}

/** The process exits anyway if the shutdown takes longer. No acknowledged write depends on the shutdown. */
const SHUTDOWN_TIMEOUT_MS = 5_000;
