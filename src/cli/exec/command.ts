/**
 * `kvorum exec [flags] -- COMMAND …`: runs a cluster for the lifetime of one command.
 *
 *     kvorum exec -- go test ./...
 *
 * The command finds the cluster in ETCDCTL_ENDPOINTS and KVORUM_ENDPOINTS. This process forwards signals to it and
 * exits with its exit code, or with 1 if the command has passed although one of its rules has never fired. After a
 * `kill -9` of this process, a watchdog terminates the command and removes the temporary data. On Windows, the system
 * terminates the command.
 */

import { invalidOption } from '../../base/start-error.js';
import { Cluster } from '../../host/cluster/cluster.js';
import { MEMBERS_MAX, resolveOptions } from '../../host/resolve-options.js';
import { Workspace } from '../../host/workspace/workspace.js';
import { platform } from '../../runtime/platform.js';
import { terminateDescendantsOnExit } from '../../runtime/system-calls.js';
import { runUserCommand } from '../../runtime/user-command.js';
import { clusterOptions, readFlagsAndCommand, readLabFlags } from '../args/cluster-options.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { toValues } from '../args/parse.js';
import { type TrapSignals, trapNothing } from '../interruption.js';
import { describeStart } from '../start/describe-start.js';
import { withServer } from '../start/from.js';
import { startFlags } from '../start/help.js';
import { prepareKubernetes } from '../start/kubernetes-flags.js';
import type { Printer } from '../terminal/printer.js';
import { hideProgressForJsonLog, showsProgress } from '../terminal/progress.js';
import { reportWait } from '../terminal/waiting.js';
import { CHAOS_FLAGS, CHAOS_PROXY, readChaosSeed } from './chaos/flags.js';
import { environmentFor } from './environment.js';

/** The flags that `start` does not have. */
const ownFlags = {
  tls: { kind: 'boolean', help: 'generate certificates, like --auto-tls' },
  ...CHAOS_FLAGS,
} as const satisfies FlagTable;

/** For the help only: these flags of `start` have other defaults or effects here. */
export const commonFlags = {
  members: { kind: 'integer', default: 3, help: 'number of members' },
  'data-dir': { kind: 'text', placeholder: 'DIR', help: 'data directory (default: a temporary one)' },
  port: { kind: 'integer', help: 'port of the first member (default: free ports for all)' },
  'initial-keys': { kind: 'text', help: 'load the keys of a YAML or JSON file first' },
  lab: { kind: 'boolean', help: 'serve the web console, and the fault injection API at KVORUM_LAB' },
  kubernetes: { kind: 'boolean', help: 'also run a Kubernetes API server and the lab, and set KUBECONFIG' },
  ...ownFlags,
  'log-level': { kind: 'text', placeholder: 'LEVEL', default: 'warn', help: 'log level' },
  ...helpFlags,
  'help-all': { kind: 'boolean', help: 'show all flags, including those of start' },
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['exec [flags] -- COMMAND [ARGUMENT…]'],
  about:
    'Starts a cluster, runs COMMAND, and exits with its exit code. COMMAND finds the cluster in ' +
    'ETCDCTL_ENDPOINTS and KVORUM_ENDPOINTS, and with --tls its certificates in ETCDCTL_CACERT, ETCDCTL_CERT and ' +
    'ETCDCTL_KEY. With --lab, a rule that has never fired fails the run, unless COMMAND removes it with remove-rule.',
  examples: [
    'kvorum exec -- go test ./...',
    'kvorum exec --kubernetes --manifests config/crd -- go test ./...',
    'kvorum exec --tls --chaos --seed 7 -- npm test',
  ],
  groups: { Flags: commonFlags },
  rest: startFlags(commonFlags),
};

const FORWARDED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2', 'SIGBREAK'] as const;

/** The exit codes of a shell for a command that does not exist, and for one that cannot be executed. */
export const EXIT_NOT_FOUND = 127;
export const EXIT_NOT_EXECUTABLE = 126;

/** Runs the command and returns its exit code. Rejects with StartError for invalid arguments or a failed start. */
export async function execCommand(args: readonly string[], print: Printer, trapSignals = trapNothing): Promise<number> {
  const { texts, command: words } = readFlagsAndCommand('exec', args, process.env, ownFlags);
  const [command, ...rest] = words;
  const values = toValues({ ...ownFlags, ...helpFlags }, texts);
  if (printHelp(values, help, print)) return 0;
  if (command === undefined) throw invalidOption('no command to run; add it after --: kvorum exec -- COMMAND');
  if (values.tls) texts.set('auto-tls', 'true');
  if (!texts.has('data-dir')) texts.set('ephemeral', 'true');
  const seed = readChaosSeed(values);
  if (seed !== undefined && texts.has('data-dir')) {
    throw invalidOption(
      '--chaos cannot use --data-dir, because it compacts the history; load data with --initial-keys or --from',
    );
  }
  // Under chaos, the members' warnings would only repeat the faults.
  if (!texts.has('log-level')) texts.set('log-level', seed === undefined ? 'warn' : 'error');
  const controlPlane = await prepareKubernetes(texts);
  // The command resets Kubernetes through the lab.
  const wantsLab = readLabFlags(texts) ?? controlPlane !== undefined;
  await using workspace = new Workspace('exec');
  const options = clusterOptions(texts, new Array<number>(MEMBERS_MAX).fill(0));
  hideProgressForJsonLog(options);
  const settings = { ...(await withServer(options)), tuneV8: true };
  await using cluster = await reportWait(
    describeStart(options),
    Cluster.start(resolveOptions(settings), { startedBy: 'kvorum exec' }),
  );
  await using _closedFirst = controlPlane;
  // An ephemeral cluster has no record yet.
  await cluster.host.recorder.open();
  // Under chaos, the API server's connections drop like the command's.
  const proxy = controlPlane && seed !== undefined ? await cluster.proxy(CHAOS_PROXY) : undefined;
  const kubernetes =
    controlPlane &&
    (await reportWait('Kubernetes to start', controlPlane.start(cluster, { endpoints: proxy?.endpoints })));
  void kubernetes?.failed.then(({ message }) => print.error(`kvorum: ${message}\n`));
  const unfiredRules = cluster.host.interceptor.trackUnfiredRules();
  const lab = wantsLab ? await (await import('../start/lab.js')).serveLabForTests(cluster, kubernetes) : undefined;
  const runCommand = async (endpoints: readonly string[]): Promise<number> => {
    if (lab !== undefined && showsProgress()) {
      print.error(`kvorum: endpoints ${endpoints.join(',')}\nkvorum: console ${lab.url}\n`);
    }
    const env = { ...environmentFor(cluster, endpoints, lab), ...kubernetes?.environment };
    const exitCode = await run(command, rest, env, workspace, print, trapSignals);
    // Also after a failure: the command may have waited for the rule.
    const unfired = unfiredRules.take();
    if (unfired === '') return exitCode;
    print.error(`kvorum: ${unfired}\n`);
    return exitCode === 0 ? 1 : exitCode;
  };
  if (seed === undefined) return await runCommand(cluster.endpoints);
  return await (await import('./chaos/chaos.js')).runWithChaos(cluster, seed, print, runCommand);
}

/** Runs the command and returns its exit code, or 128 plus the signal number, as shells do. */
async function run(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  workspace: Workspace,
  print: Printer,
  trapSignals: TrapSignals,
): Promise<number> {
  // On a terminal, the command must stay in this process group to read input. The terminal signals both processes.
  const onTerminal = process.stdin.isTTY === true;
  const ownGroup = !onTerminal && platform.hasSignals;
  let target: number | undefined;
  let unwatch: (() => void) | undefined;
  const onSpawn = (pid: number): void => {
    target = ownGroup ? -pid : pid;
    unwatch = workspace.watch({ target, stopSignal: 'SIGTERM' });
  };
  const forward = (signal: NodeJS.Signals): void => {
    // A Windows console signals all of its processes, and process.kill would terminate the command at once.
    if (target === undefined || !platform.hasSignals || (onTerminal && signal === 'SIGINT')) return;
    try {
      process.kill(target, signal);
    } catch {
      // The command has already exited.
    }
  };
  for (const signal of FORWARDED_SIGNALS) process.on(signal, forward);
  const spareDescendants = terminateDescendantsOnExit();
  try {
    return (await runUserCommand(command, args, { stdio: 'inherit', env, detached: ownGroup }, onSpawn)).exitCode;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    print.error(`kvorum: cannot run ${command}: ${code === 'ENOENT' ? 'command not found' : message}\n`);
    return code === 'ENOENT' ? EXIT_NOT_FOUND : EXIT_NOT_EXECUTABLE;
  } finally {
    // The command may have started a daemon on purpose.
    spareDescendants?.();
    unwatch?.();
    // The duplicate of a signal that has ended the command must not end the cleanup.
    trapSignals();
    for (const signal of FORWARDED_SIGNALS) process.off(signal, forward);
  }
}
