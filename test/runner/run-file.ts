/** Runs one test file in a process of its own. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, statSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { inheritedVariables } from '../support/command.js';
import { removeDirectory, temporaryDirectory } from '../support/directory.js';
import { describeProcesses } from './diagnostics.js';
import { type FileEvent, readEvents } from './events.js';
import { startWatchdog } from './watchdog.js';

/** A test file, and the way to run it. */
export interface Job {
  /** The path below test/, without `.test.ts`. */
  readonly name: string;
  /** The compiled file. */
  readonly file: string;
  /** Variables that select seeds or a variant. They are part of the command that reruns the job. */
  readonly variables: Readonly<Record<string, string>>;
  /** The path of another Node.js than this one. */
  readonly node?: string;
}

export interface JobResult {
  readonly job: Job;
  readonly wallMs: number;
  /** The exit code or the signal. */
  readonly status: number | string;
  readonly events: readonly FileEvent[];
  /** Standard output and standard error. */
  readonly output: string;
}

export interface RunFileOptions {
  /** Decides when the file counts as hung. */
  readonly watchdog?: typeof startWatchdog;
  /** The time that a hung process has for its diagnostic report, which it cannot write if a thread is blocked. */
  readonly reportTimeoutMs?: number;
}

const FILE_MAIN = fileURLToPath(new URL('./file-main.js', import.meta.url));
const REPORTER = new URL('./reporter.js', import.meta.url).href;
const IS_POSIX = process.platform !== 'win32';

/** Holds the files that all tests of this run share, such as the packed package. */
const TEST_RUN_DIRECTORY = temporaryDirectory();

const runningPids = new Set<number>();

process.prependOnceListener('exit', () => {
  for (const pid of runningPids) killGroup(pid);
});
// The files have their own process groups, so a terminal's signals do not reach them.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.once(signal, () => process.exit(128 + constants.signals[signal]));

/** Runs a job. Its process writes to files, because a stray child would keep a pipe open. */
export async function runFile(
  job: Job,
  { watchdog = startWatchdog, reportTimeoutMs = 15_000 }: RunFileOptions = {},
): Promise<JobResult> {
  const directory = temporaryDirectory();
  const [eventLog, outputFile] = [join(directory, 'events'), join(directory, 'output')];
  const output = openSync(outputFile, 'a');
  const startMs = performance.now();
  const args = [`--test-reporter=${REPORTER}`, FILE_MAIN, eventLog, job.file];
  const child = spawn(job.node ?? process.execPath, args, {
    env: {
      ...inheritedVariables(),
      TEST_RUN_DIRECTORY,
      ...(!mayDownload(job) && { NODE_EXTRA_CA_CERTS: undefined }),
      ...job.variables,
    },
    stdio: ['ignore', output, output],
    detached: IS_POSIX,
  });
  closeSync(output);
  await once(child, 'spawn');
  const pid = child.pid as number;
  runningPids.add(pid);
  const hangEvents: FileEvent[] = [];
  let killTimer: NodeJS.Timeout | undefined;
  const readProgress = (): number => statSync(eventLog, { throwIfNoEntry: false })?.size ?? 0;
  const onHang = (): void => {
    hangEvents.push({ type: 'hang', text: describeProcesses(pid) });
    child.kill(IS_POSIX ? 'SIGUSR2' : 'SIGKILL');
    killTimer = setTimeout(() => {
      hangEvents.push({ type: 'hang', text: 'The process was killed, because one of its threads is blocked.' });
      killGroup(pid);
    }, reportTimeoutMs);
  };
  const stopWatchdog = watchdog(readProgress, onHang);
  const [code, signal] = (await once(child, 'exit')) as [number | null, string];
  stopWatchdog();
  clearTimeout(killTimer);
  runningPids.delete(pid);
  // A failed file may not have stopped its servers.
  if (code !== 0 && IS_POSIX) killGroup(pid);
  const wallMs = performance.now() - startMs;
  const events = [...readEvents(eventLog), ...hangEvents];
  const result = { job, wallMs, status: code ?? signal, events, output: readFileSync(outputFile, 'utf8') };
  removeDirectory(directory);
  return result;
}

/** Only npm may need the user's extra certificates. Loading them triples the CPU time of a start of Node.js. */
function mayDownload({ name }: Job): boolean {
  return /^((package|docs)\/long|pool\/long-fixtures)/.test(name);
}

function killGroup(pid: number): void {
  try {
    process.kill(IS_POSIX ? -pid : pid, 'SIGKILL');
  } catch (error) {
    // macOS reports EPERM for a group of zombies.
    if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}
