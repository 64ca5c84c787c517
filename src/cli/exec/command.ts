/**
 * `kvorum exec [flags] -- COMMAND …`: runs a cluster for the lifetime of one command.
 *
 *     kvorum exec -- go test ./...
 *
 * The command finds the cluster in ETCDCTL_ENDPOINTS and KVORUM_ENDPOINTS. This process forwards signals to it and
 * exits with its exit code, or with 1 if the command has passed although one of its rules has never fired. After a
 * `kill -9` of this process, a watchdog terminates the command and removes the temporary data. On Windows, the system
 * terminates the command.
 *
 * With --running, the command gets a cluster that another process runs (running.ts), and with --etcd one of a
 * real etcd (etcd.ts).
 */

import { invalidOption } from '../../base/start-error.js';
import { Cluster } from '../../host/cluster/cluster.js';
import { MEMBERS_MAX, resolveOptions } from '../../host/resolve-options.js';
import { Workspace } from '../../host/workspace/workspace.js';
import { ETCD_VARIABLE, findEtcdCommand } from '../../runtime/etcd-variable.js';
import { clusterOptions, readFlagsAndCommand, readLabFlags } from '../args/cluster-options.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { toValues } from '../args/parse.js';
import { trapNothing } from '../interruption.js';
import { describeStart } from '../start/describe-start.js';
import { withServer } from '../start/from.js';
import { startFlags } from '../start/help.js';
import { prepareKubernetes } from '../start/kubernetes-flags.js';
import type { Printer } from '../terminal/printer.js';
import { hideProgressForJsonLog, showsProgress } from '../terminal/progress.js';
import { reportWait } from '../terminal/waiting.js';
import { CHAOS_FLAGS, CHAOS_PROXY, readChaosSeed } from './chaos/flags.js';
import { environmentFor } from './environment.js';
import { runCommand } from './run-command.js';
import { findRunningEnvironment, RUNNING_FLAG } from './running.js';

/** The flags that `start` does not have. */
const ownFlags = {
  tls: { kind: 'boolean', help: 'generate certificates, like --auto-tls' },
  ...CHAOS_FLAGS,
} as const satisfies FlagTable;

/** The flags that select another cluster than a new one of kvorum. `drill` does not have them. */
const serverFlags = {
  ...RUNNING_FLAG,
  etcd: { kind: 'text', placeholder: 'PATH', help: `run a cluster of this real etcd (or set ${ETCD_VARIABLE})` },
} as const satisfies FlagTable;

const parsedFlags = { ...ownFlags, ...serverFlags };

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
  usage: ['exec [flags] -- COMMAND [ARGUMENT…]', 'exec --running [--data-dir DIR] -- COMMAND [ARGUMENT…]'],
  about:
    'Starts a cluster, runs COMMAND, and exits with its exit code. COMMAND finds the cluster in ' +
    'ETCDCTL_ENDPOINTS and KVORUM_ENDPOINTS, and with --tls its certificates in ETCDCTL_CACERT, ETCDCTL_CERT and ' +
    'ETCDCTL_KEY. With --lab, a rule that has never fired fails the run, unless COMMAND removes it with remove-rule.',
  examples: [
    'kvorum exec -- go test ./...',
    'kvorum exec --etcd /usr/bin/etcd -- make test',
    'kvorum exec --tls --chaos --seed 7 -- npm test',
  ],
  groups: { Flags: { ...serverFlags, ...commonFlags } },
  rest: startFlags(commonFlags),
};

/** Runs the command and returns its exit code. Rejects with StartError for invalid arguments or a failed start. */
export async function execCommand(args: readonly string[], print: Printer, trapSignals = trapNothing): Promise<number> {
  // Without the ETCD_* variables, which configure only a start.
  const { texts: given, command: words } = readFlagsAndCommand('exec', args, {}, parsedFlags);
  const [command, ...rest] = words;
  const values = toValues({ ...parsedFlags, ...helpFlags }, given);
  if (printHelp(values, help, print)) return 0;
  if (command === undefined) throw invalidOption('no command to run; add it after --: kvorum exec -- COMMAND');
  const runWith = async (env: NodeJS.ProcessEnv): Promise<number> => {
    await using workspace = new Workspace('exec');
    return await runCommand(command, rest, env, workspace, print, trapSignals);
  };
  if (values.running) return await runWith(await findRunningEnvironment(given));
  const { texts } = readFlagsAndCommand('exec', args, process.env, parsedFlags);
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
  const etcd = values.etcd ?? findEtcdCommand();
  if (etcd !== undefined) {
    const { runOnEtcd } = await import('./etcd.js');
    return await runOnEtcd(etcd, values.etcd === undefined ? ETCD_VARIABLE : '--etcd', texts, print, runWith);
  }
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
  const runOn = async (endpoints: readonly string[]): Promise<number> => {
    if (lab !== undefined && showsProgress()) {
      print.error(`kvorum: endpoints ${endpoints.join(',')}\nkvorum: console ${lab.url}\n`);
    }
    const env = environmentFor({
      endpoints,
      tls: cluster.tls?.files,
      dataDir: cluster.dataDir,
      labUrl: lab?.variable,
      kubernetes,
    });
    const exitCode = await runCommand(command, rest, env, workspace, print, trapSignals);
    // Also after a failure: the command may have waited for the rule.
    const unfired = unfiredRules.take();
    if (unfired === '') return exitCode;
    print.error(`kvorum: ${unfired}\n`);
    return exitCode === 0 ? 1 : exitCode;
  };
  if (seed === undefined) return await runOn(cluster.endpoints);
  return await (await import('./chaos/chaos.js')).runWithChaos(cluster, seed, print, runOn);
}
