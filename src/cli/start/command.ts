/** `kvorum start`: reads the flags, and starts the member threads as early as possible. */
import { ETCD_VERSION, KVORUM_VERSION } from '../../base/version.js';
import { MemberThreads } from '../../host/member/thread.js';
import { DEFAULT_CLIENT_PORTS, MEMBERS_MAX } from '../../host/resolve-options.js';
import { explainStartError } from '../../host/start-errors.js';
import { clusterOptions, readFlags, readLabFlags } from '../args/cluster-options.js';
import { toValues } from '../args/parse.js';
import { START_HELP_FLAGS } from '../args/start-flags.js';
import type { TrapSignals } from '../interruption.js';
import { hideProgressForJsonLog } from '../terminal/progress.js';

/** Starts a cluster, or prints the help or the version. Rejects with StartError. */
export async function startCommand(
  args: readonly string[],
  print: (text: string) => void,
  trapSignals: TrapSignals,
): Promise<void> {
  const texts = readFlags(args, process.env);
  const { help, 'help-all': helpAll, version } = toValues(START_HELP_FLAGS, texts);
  if (help || helpAll) return print((await import('./help.js')).startHelp(helpAll));
  if (version) return print(`kvorum ${KVORUM_VERSION}\netcd API ${ETCD_VERSION}\n`);
  const options = clusterOptions(texts, DEFAULT_CLIENT_PORTS);
  hideProgressForJsonLog(options);
  const wantsLab = readLabFlags(texts);
  // Start the member threads before loading the rest of the host, so that both load concurrently.
  const members = Math.min(options.members ?? 1, MEMBERS_MAX);
  try {
    const threads = new MemberThreads(options).load(members);
    const { start } = await import('./start.js');
    await start(wantsLab, texts, options, threads, trapSignals);
  } catch (error) {
    throw explainStartError(error, options.dataDir);
  }
}
