/** `kvorum exec --etcd`: runs a command on a temporary cluster of a real etcd. */
import { MEMBERS_MAX } from '../../host/resolve-options.js';
import { unsupportedOption } from '../../real-etcd/flags.js';
import { EtcdStates, startEtcdCluster } from '../../real-etcd/index.js';
import { openEtcdLab } from '../../real-etcd/lab.js';
import { ETCD_VARIABLE } from '../../runtime/etcd-variable.js';
import { findProgram } from '../../runtime/programs.js';
import { clusterOptions, readLabFlags } from '../args/cluster-options.js';
import { type FlagTexts, toValues } from '../args/parse.js';
import { readKubernetesFlags } from '../start/kubernetes-flags.js';
import type { Printer } from '../terminal/printer.js';
import { reportWait } from '../terminal/waiting.js';
import { CHAOS_FLAGS } from './chaos/flags.js';
import { environmentFor } from './environment.js';

/**
 * Starts the etcd that `command` names, and calls `run` with its variables. `source` is the flag or variable that has
 * given the command. Returns the exit code. Rejects with StartError.
 */
export async function runOnEtcd(
  command: string,
  source: string,
  texts: FlagTexts,
  print: Printer,
  run: (env: NodeJS.ProcessEnv) => Promise<number>,
): Promise<number> {
  if (toValues(CHAOS_FLAGS, texts).chaos) throw unsupportedOption('--chaos', source);
  if (readKubernetesFlags(texts) !== undefined) throw unsupportedOption('--kubernetes', source);
  const wantsLab = readLabFlags(texts) === true;
  const options = clusterOptions(texts, new Array<number>(MEMBERS_MAX).fill(0));
  await using cluster = await reportWait('etcd to start', startEtcdCluster(command, source, options));
  const states = new EtcdStates(cluster);
  const initial = wantsLab ? await states.save() : undefined;
  const lab = initial && (await openEtcdLab(cluster, { reset: () => states.restore(initial) }));
  const { endpoints, tls, dataDir } = cluster;
  const exitCode = await run({
    ...environmentFor({ endpoints, tls: tls?.files, dataDir, labUrl: lab?.url }),
    // A fixture inside the command must not pass on kvorum.
    [ETCD_VARIABLE]: findProgram(command),
  }).finally(() => lab?.close());
  // The command may have ignored the lab's response.
  const unsupported = cluster.unsupported.take();
  for (const message of unsupported) print.error(`kvorum: ${message}\n`);
  return exitCode === 0 && unsupported.length > 0 ? 1 : exitCode;
}
