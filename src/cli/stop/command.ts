/** `kvorum stop`: ends the process that runs the cluster of a data directory, and waits for it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { invalidOption, StartError } from '../../base/start-error.js';
import { describeFileError } from '../../host/data/files.js';
import { DirectoryLock } from '../../host/data/lock.js';
import { isAlive } from '../../host/data/process-identity.js';
import { platform } from '../../runtime/platform.js';
import type { FlagTable } from '../args/flag.js';
import { type HelpText, helpFlags, printHelp } from '../args/help.js';
import { parseArguments } from '../args/parse.js';
import { DEFAULT_DATA_DIR, defaultDataDir, findRunningCluster } from '../connect/running-cluster.js';
import { escapeLine } from '../terminal/escape.js';
import type { Printer } from '../terminal/printer.js';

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
  timeout: { kind: 'duration', min: 0, default: 30_000, help: 'how long to wait' },
  ...helpFlags,
} as const satisfies FlagTable;

const help: HelpText = {
  usage: ['stop [flags]'],
  about:
    'Stops the cluster of this folder and waits until it has ended. The data are kept. It is no error if none runs.',
  examples: ['kvorum stop', 'kvorum stop --data-dir my.data', 'kvorum stop --timeout 1m'],
  groups: { Flags: flags },
};

/** Runs the command and returns its exit code. Rejects with StartError if the cluster keeps running. */
export async function stopCommand(args: readonly string[], print: Printer): Promise<number> {
  const { values, words } = parseArguments(args, flags);
  if (printHelp(values, help, print)) return 0;
  if (words.length > 0) throw invalidOption(`stop takes only flags, got ${words[0]}; use --data-dir`);
  const dataDir = values['data-dir'] ?? defaultDataDir();
  if (dataDir === '') throw invalidOption('--data-dir must not be empty');
  const wasRunning = await stopCluster(dataDir, values.timeout);
  print.out(`${wasRunning ? 'stopped the cluster' : 'no cluster is running'} in ${escapeLine(dataDir)}\n`);
  return 0;
}

/**
 * Returns false if the directory was not in use. Only a record identifies the process reliably, so one that holds the
 * lock without a record, because it is starting or stopping, gets no signal yet.
 */
async function stopCluster(dataDir: string, timeoutMs: number): Promise<boolean> {
  const deadlineMs = performance.now() + timeoutMs;
  let owner = DirectoryLock.findOwner(dataDir);
  if (owner === undefined) return false;
  let pid: number | undefined;
  for (; owner !== undefined; owner = DirectoryLock.findOwner(dataDir)) {
    if (pid === undefined) {
      pid = (await findRunningCluster(dataDir))?.pid;
      if (pid !== undefined) terminate(pid);
    }
    if (performance.now() > deadlineMs) {
      throw new StartError(
        'KVORUM_COMMAND_FAILED',
        `${dataDir} is still in use by ${owner}; retry, or end that process`,
      );
    }
    await sleep(POLL_INTERVAL_MS);
  }
  const untilMs = performance.now() + EXIT_WAIT_MS;
  while (pid !== undefined && isAlive({ pid, startTime: '' }) && performance.now() < untilMs)
    await sleep(POLL_INTERVAL_MS);
  return true;
}

/** Windows ends the process at once, which loses no acknowledged write. */
function terminate(pid: number): void {
  try {
    process.kill(pid, 'SIGTERM');
    // A process that Ctrl-Z has suspended handles the signal only when it continues.
    if (platform.hasSignals) process.kill(pid, 'SIGCONT');
  } catch (error) {
    const cause = describeFileError(error);
    if (cause === 'ESRCH') return;
    throw new StartError('KVORUM_COMMAND_FAILED', `cannot stop process ${pid}: ${cause}; run the command as its user`);
  }
}
