/**
 * `kvorum stop`: ends the process that runs the cluster of a data directory, and waits for it.
 *
 * Invariant: a process gets a signal only if it has said itself that it runs that cluster, in the directory's record or
 * in an announcement, and still holds the lock next to that file. Any other process that uses the directory is awaited.
 */

import { existsSync, statSync } from 'node:fs';
import { DEFAULT_DATA_DIR } from '../../base/default-data-dir.js';
import { plural } from '../../base/prose.js';
import { invalidOption, StartError } from '../../base/start-error.js';
import { describeFileError, isSamePath, shellQuote } from '../../host/data/files.js';
import { DirectoryLock } from '../../host/data/lock.js';
import { isAlive } from '../../host/data/process-identity.js';
import { removeAbandonedDirectories } from '../../host/data/temporary.js';
import { platform } from '../../runtime/platform.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { type AnnouncedServer, listAnnouncedServers } from '../connect/announcement.js';
import { listNearbyClusters } from '../connect/nearby-clusters.js';
import { defaultDataDir, findExecDataDir, findRecord } from '../connect/running-cluster.js';
import { exitWhenOutputCloses } from '../terminal/closed-output.js';
import { escapeLine } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';
import { reportWait } from '../terminal/waiting.js';

const POLL_INTERVAL_MS = 20;
/** A program that embeds the cluster may close it and keep running. Any other process exits within this time. */
const EXIT_WAIT_MS = 2_000;

const flags = {
  'data-dir': {
    kind: 'text',
    placeholder: 'DIR',
    defaultText: DEFAULT_DATA_DIR,
    help: 'stop the cluster that runs in DIR',
  },
  ephemeral: { kind: 'boolean', help: 'stop the ephemeral clusters of this folder, which discards their data' },
  timeout: { kind: 'duration', min: 0, default: 30_000, help: 'how long to wait' },
  ...helpFlags,
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['stop [flags]'],
  about:
    'Stops the cluster of this folder and waits until it has ended. The data are kept. It is no error if none runs.',
  examples: ['kvorum stop', 'kvorum stop --data-dir my.data --timeout 1m', 'kvorum stop --ephemeral'],
  groups: { Flags: flags },
};

/** A process whose cluster runs for as long as it holds the lock of `lockedDir`. */
type ClusterProcess = Pick<AnnouncedServer, 'pid' | 'lockedDir' | 'isStopping'>;

/** Runs the command and returns its exit code. Rejects with StartError if the cluster keeps running. */
export async function stopCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, flags);
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0)
    throw invalidOption(
      `stop takes only flags, got ${words[0]}; use --data-dir, or stop a member with kvorum lab stop`,
    );
  if (values.ephemeral && values['data-dir'] !== undefined) {
    throw invalidOption('--ephemeral and --data-dir are mutually exclusive; remove one of them');
  }
  // `exec` would forward the signal to the script that runs this command.
  if (!values.ephemeral && values['data-dir'] === undefined && findExecDataDir() !== undefined) {
    throw invalidOption('the cluster of kvorum exec ends with its command; to stop another one, add --data-dir DIR');
  }
  const dataDir = values.ephemeral ? undefined : (values['data-dir'] ?? defaultDataDir());
  if (dataDir === '') throw invalidOption('--data-dir must not be empty');
  exitWhenOutputCloses();
  const deadlineMs = realClock.nowMs() + values.timeout;
  const processes = dataDir === undefined ? findEphemeral() : await awaitProcesses(dataDir, deadlineMs);
  if (processes.length > 0) {
    await stopAll(processes, deadlineMs);
    const what = dataDir === undefined ? plural(processes.length, 'ephemeral cluster') : `the cluster in ${dataDir}`;
    print.out(`stopped ${escapeLine(what)}\n`);
    return 0;
  }
  const kind = dataDir === undefined ? 'cluster of kvorum start --ephemeral' : 'cluster';
  print.out(`no ${kind} is running in ${escapeLine(dataDir ?? 'this folder')}\n`);
  for (const hint of listHints(dataDir)) print.error(`kvorum: ${escapeLine(hint)}\n`);
  return 0;
}

function findEphemeral(): ClusterProcess[] {
  return listAnnouncedServers().filter(({ dataDir, folder }) => dataDir === undefined && isSamePath(folder, '.'));
}

/** Returns no process once the directory is unused. Rejects with StartError if its user is unknown at the deadline. */
async function awaitProcesses(dataDir: string, deadlineMs: number): Promise<ClusterProcess[]> {
  const first = await findProcesses(dataDir);
  if (first !== undefined) return first;
  const describeHolder = (): string => DirectoryLock.findHolder(dataDir)?.description ?? 'another process';
  const found = await reportWait(
    `${describeHolder()} to release ${dataDir}`,
    pollUntil(deadlineMs, () => findProcesses(dataDir)),
  );
  if (found !== undefined) return found;
  const message = `${dataDir} is still in use by ${describeHolder()}; retry, or end that process`;
  throw new StartError('KVORUM_COMMAND_FAILED', message);
}

/**
 * Returns the processes of the directory's cluster: several if it was deleted and created again. Returns undefined if
 * only an unknown process uses it, such as a restore or a cluster in a container.
 */
async function findProcesses(dataDir: string): Promise<ClusterProcess[] | undefined> {
  const servers = listAnnouncedServers();
  const announced = servers.filter(server => server.dataDir !== undefined && isSamePath(server.dataDir, dataDir));
  const holder = DirectoryLock.findHolder(dataDir);
  const isRecorded = holder?.pid !== undefined && (await findRecord(dataDir))?.pid === holder.pid;
  if (!isRecorded) return announced.length > 0 || holder === undefined ? announced : undefined;
  const recorded = servers.find(({ pid }) => pid === holder.pid) ?? { pid: holder.pid, lockedDir: dataDir };
  return [...new Set([recorded, ...announced])];
}

/** Rejects with StartError if a cluster still runs at the deadline. */
async function stopAll(processes: readonly ClusterProcess[], deadlineMs: number): Promise<void> {
  for (const each of processes) terminate(each);
  const findRunning = () => processes.find(holdsLock);
  const pids = processes.map(({ pid }) => pid);
  await reportWait(
    `process ${pids.join(', ')} to stop`,
    pollUntil(deadlineMs, () => findRunning() === undefined),
  );
  const running = findRunning();
  if (running !== undefined) {
    const message = `process ${running.pid} has not stopped its cluster; retry, or end that process`;
    throw new StartError('KVORUM_COMMAND_FAILED', message);
  }
  await pollUntil(realClock.nowMs() + EXIT_WAIT_MS, () => !pids.some(pid => isAlive({ pid, startTime: '' })));
  // A process cannot clean up if the signal ends it at once: during its start, and on Windows.
  await removeAbandonedDirectories();
}

function holdsLock({ pid, lockedDir }: ClusterProcess): boolean {
  const holder = DirectoryLock.findHolder(lockedDir);
  // A dying process can no longer be identified, but keeps the lock until its last thread has ended.
  return holder !== undefined && (holder.pid ?? pid) === pid;
}

/** Windows ends the process at once, which loses no acknowledged write. */
function terminate({ pid, isStopping }: ClusterProcess): void {
  try {
    if (!isStopping) process.kill(pid, 'SIGTERM');
    // A process that Ctrl-Z has suspended handles the signal only when it continues.
    if (platform.hasSignals) process.kill(pid, 'SIGCONT');
  } catch (error) {
    const cause = describeFileError(error);
    if (cause === 'ESRCH') return;
    throw new StartError('KVORUM_COMMAND_FAILED', `cannot stop process ${pid}: ${cause}; run the command as its user`);
  }
}

function pollUntil<Value>(deadlineMs: number, check: () => Value | Promise<Value>): Promise<Value | undefined> {
  return poll(realClock, check, { delayMs: POLL_INTERVAL_MS, deadlineMs });
}

/** Describes what the user may have meant: the other clusters of this folder and of those above it. */
function listHints(dataDir: string | undefined): string[] {
  const hints = listNearbyClusters().map(({ pid, folder, dataDir: other }) => {
    if (other !== undefined) {
      return `process ${pid} runs another cluster; to stop it, run: kvorum stop --data-dir ${shellQuote(other)}`;
    }
    const where = isSamePath(folder, '.') ? '' : ` in ${folder}`;
    const remedy = `to stop it and discard its data, run${where}: kvorum stop --ephemeral`;
    return `process ${pid} runs an ephemeral cluster; ${remedy}`;
  });
  const isFile = dataDir !== undefined && existsSync(dataDir) && !statSync(dataDir).isDirectory();
  return isFile ? [`${dataDir} is not a directory; name the cluster's --data-dir`, ...hints] : hints;
}
