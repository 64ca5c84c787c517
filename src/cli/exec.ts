/**
 * `kvorum exec [flags] -- COMMAND …`: a cluster for as long as one command runs, whatever language that is written in.
 *
 *     kvorum exec -- go test ./...
 *
 * The command finds the cluster in ETCDCTL_ENDPOINTS and KVORUM_ENDPOINTS. It gets the signals that this process gets,
 * and this process ends with its exit code. A guard, a shell that reads from a pipe, outlives a `kill -9` of this
 * process: it then ends the command and removes the temporary data.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { Cluster } from '../host/cluster/cluster.js';
import { temporaryPathPrefix } from '../host/data/temporary.js';
import { membersMax } from '../host/resolve-options.js';
import { invalidOption } from '../host/start-error.js';
import type { LabServer } from '../lab/server.js';
import type { Printer } from './arguments.js';
import { booleanOf, clusterOptions, readFlags } from './flags.js';
import { withServer } from './from.js';
import { askedHelp, type FlagTable, type HelpText } from './help.js';
import { startFlags } from './start-help.js';

const explained = {
  tls: { type: 'boolean', help: 'make certificates, as --auto-tls does' },
  members: { type: 'string', placeholder: 'N', help: 'members of the cluster (default 3)' },
  'data-dir': { type: 'string', placeholder: 'DIR', help: 'keep the data (default: they are temporary)' },
  port: { type: 'string', placeholder: 'N', help: 'port of the first member (default: free ports for all)' },
  lab: { type: 'boolean', help: 'let COMMAND break and mend the cluster: KVORUM_LAB says where' },
  'log-level': { type: 'string', placeholder: 'LEVEL', help: 'how much is logged (default warn)' },
  help: { type: 'boolean', short: 'h', help: 'this text' },
  'help-all': { type: 'boolean', help: 'every flag; exec takes those of start, too' },
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['exec [flags] -- COMMAND [ARGUMENT…]'],
  about:
    'Runs COMMAND beside a cluster of its own and ends with its exit code. COMMAND finds the cluster in ' +
    'ETCDCTL_ENDPOINTS and KVORUM_ENDPOINTS, and with --tls its certificates in ETCDCTL_CACERT, ETCDCTL_CERT and ' +
    'ETCDCTL_KEY.',
  examples: [
    'kvorum exec -- go test ./...',
    "kvorum exec --members 1 -- sh -c 'etcdctl put greeting hello'",
    'kvorum exec --tls -- npm test',
  ],
  groups: { Flags: explained },
  rest: startFlags(explained),
};

const signals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

/** How shells say that a command does not exist, or cannot be run. */
const notFoundCode = 127;
const notRunnableCode = 126;

/**
 * Reads `target PROCESS`. When its input ends without `done`, this process was killed: it ends the target, and removes the
 * temporary directories, whose paths begin with its argument.
 */
const guardScript = `
trap '' INT TERM HUP QUIT
while read -r word value; do
  case $word in target) target=$value ;; done) exit ;; esac
done
if [ "$target" ]; then
  kill -s TERM -- "$target"
  for _ in 1 2 3 4 5; do kill -s 0 -- "$target" || break; sleep 1; done
  kill -s KILL -- "$target"
fi
rm -rf -- "\${1:?}"*`;

/** Runs the verb; the exit code. Rejects with StartError for a wrong command line or a cluster that cannot start. */
export async function execCommand(args: readonly string[], print: Printer): Promise<number> {
  const separator = args.indexOf('--');
  const flags = separator === -1 ? args : args.slice(0, separator);
  const [command, ...rest] = separator === -1 ? [] : args.slice(separator + 1);
  const values = readFlags(
    flags.map(flag => (flag === '--tls' ? '--auto-tls' : flag === '-h' ? '--help' : flag)),
    process.env,
  );
  const asked = askedHelp({ help: booleanOf(values, 'help'), 'help-all': booleanOf(values, 'help-all') }, help);
  if (asked !== undefined) {
    print.out(asked);
    return 0;
  }
  if (command === undefined) throw invalidOption('no command to run; write it behind --: kvorum exec -- COMMAND');
  if (!values.has('data-dir')) values.set('ephemeral', 'true');
  if (!values.has('log-level')) values.set('log-level', 'warn');
  const guard = startGuard();
  try {
    const options = clusterOptions(values, new Array<number>(membersMax).fill(0));
    await using cluster = await Cluster.start(await withServer(options));
    const lab = booleanOf(values, 'lab') ? await (await import('../lab/server.js')).openLab(cluster) : undefined;
    return await run(command, rest, environmentFor(cluster, lab), guard, print);
  } finally {
    guard?.stdin?.end('done\n');
  }
}

/** The shell that ends what a killed process leaves behind; undefined where there is no such shell. */
function startGuard(): ChildProcess | undefined {
  if (process.platform === 'win32') return undefined;
  const args = ['-c', guardScript, 'guard', temporaryPathPrefix()];
  const guard = spawn('/bin/sh', args, { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
  for (const part of [guard, guard.stdin]) part.on('error', () => undefined);
  guard.unref();
  return guard;
}

/** This process's environment with the cluster in it, and without what speaks of another one. */
function environmentFor(cluster: Cluster, lab: LabServer | undefined): NodeJS.ProcessEnv {
  const endpoints = cluster.endpoints.join(',');
  const { ca, cert, key } = cluster.tls?.files ?? {};
  return {
    ...process.env,
    KVORUM_ENDPOINTS: endpoints,
    KVORUM_LAB: lab?.variable,
    ETCDCTL_ENDPOINTS: endpoints,
    ETCDCTL_API: '3',
    ETCDCTL_CACERT: ca,
    ETCDCTL_CERT: cert,
    ETCDCTL_KEY: key,
    ETCDCTL_USER: undefined,
    ETCDCTL_PASSWORD: undefined,
  };
}

/** Runs the command to its end; its exit code, or 128 and the signal that ended it, as shells have it. */
async function run(
  command: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv,
  guard: ChildProcess | undefined,
  print: Printer,
): Promise<number> {
  // On a terminal the command must stay in this process's group to read from it; the terminal signals both.
  const onTerminal = process.stdin.isTTY === true;
  const ownGroup = !onTerminal && process.platform !== 'win32';
  const child = spawn(command, args, { stdio: 'inherit', env, detached: ownGroup });
  if (child.pid !== undefined) guard?.stdin?.write(`target ${ownGroup ? -child.pid : child.pid}\n`);
  const forward = (signal: NodeJS.Signals): void => {
    if (child.pid === undefined || (onTerminal && signal === 'SIGINT')) return;
    try {
      process.kill(ownGroup ? -child.pid : child.pid, signal);
    } catch {
      // It ended meanwhile.
    }
  };
  for (const signal of signals) process.on(signal, forward);
  try {
    await once(child, 'spawn');
    const [code, signal] = (await once(child, 'exit')) as [number | null, NodeJS.Signals | null];
    return code ?? 128 + constants.signals[signal as NodeJS.Signals];
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    print.error(`kvorum: cannot run ${command}: ${code === 'ENOENT' ? 'there is no such command' : message}\n`);
    return code === 'ENOENT' ? notFoundCode : notRunnableCode;
  } finally {
    for (const signal of signals) process.off(signal, forward);
  }
}
