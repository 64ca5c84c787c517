/**
 * A program that a workspace runs: its output, its exit, and how it is stopped.
 *
 * The program may be a wrapper such as npm or a shell, which exits before its children. Its process group therefore gets
 * the stop signal once, at `stop` or at the program's exit, and SIGKILL only after the whole grace period.
 */
import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { closeSync, openSync, writeFileSync } from 'node:fs';
import type { Readable } from 'node:stream';
import { loadBuiltIn } from '../../runtime/built-in.js';
import { keepAliveUntil } from '../../runtime/hold-process.js';
import { platform } from '../../runtime/platform.js';
import { isGroupRunning, signalGroup } from '../../runtime/process-group.js';
import { terminateTree } from '../../runtime/process-tree.js';
import { realClock } from '../../runtime/real-clock.js';
import { poll } from '../../runtime/retry.js';
import { type Command, STOP_TIMEOUT_MS, type StopSignal, type WatchedProcess } from '../data/watchdog.js';

export interface RunOptions {
  readonly env?: NodeJS.ProcessEnv | undefined;
  readonly cwd?: string;
  /** The program's standard input. */
  readonly input?: string | undefined;
  /** Receives the program's output, which this process then does not read. The program does not keep it alive. */
  readonly logFile?: string;
  /** Receives each line of the program's output. */
  readonly onLine?: ((line: string) => void) | undefined;
  /** Receives the program's standard output and standard error, which are then not read as lines. */
  readonly readOutput?: (output: Readable) => void;
  /** @default 'SIGTERM' */
  readonly stopSignal?: StopSignal;
  /** Stops the program after this time. */
  readonly timeoutMs?: number;
  /**
   * Whether the program gets its own session. A terminal then does not signal it, and its descendants end with it.
   * @default true
   */
  readonly hasOwnSession?: boolean;
  /** Replaces Node's `spawn` and the shell that precedes the program, which drops variables with names such as `a.b`. */
  readonly spawn?: (program: string, args: readonly string[], options: SpawnOptions) => ChildProcess;
}

export interface Exit {
  /** Undefined if the program was ended by a signal, or has not started. */
  readonly code: number | undefined;
  /** Completes a sentence that begins with the program's name, such as `exited with code 1`. */
  readonly description: string;
  /** The last lines of its output that are not empty. */
  readonly lastLines: readonly string[];
}

/** Returns the reason for an unexpected exit: the program's last line, or else how it ended. */
export function explainExit({ lastLines, description }: Exit): string {
  return lastLines.at(-1) ?? `it ${description}`;
}

/** Registers a process with the watchdog until the returned function is called. */
type Watch = (process: WatchedProcess) => () => void;

/** Becomes the program after a line of input. The watchdog has its id by then, so no kill can leave it running. */
const START_SCRIPT = 'read -r _ && exec "$@"';
const LAST_LINES_MAX = 15;
/** The time to read the output of a program that has exited, if a descendant holds its pipes open. */
const DRAIN_TIMEOUT_MS = 250;
const POLL_INTERVAL_MS_MAX = 50;

export class Subprocess {
  /** Resolves when the program has exited for any reason. Never rejects. */
  readonly exited: Promise<Exit>;
  readonly #child: ChildProcess;
  readonly #stopSignal: StopSignal;
  readonly #isGroup: boolean;
  readonly #lineListeners = new Set<(line: string) => void>();
  readonly #lastLines: string[] = [];
  readonly #unwatch: (() => void) | undefined;
  /** Whether the program has exited and its pipes are closed. */
  #isClosed = false;
  #stopped: Promise<void> | undefined;

  constructor(command: Command, options: RunOptions, watch: Watch) {
    const { input = '', logFile, onLine, stopSignal = 'SIGTERM', timeoutMs, hasOwnSession = true } = options;
    this.#stopSignal = stopSignal;
    this.#isGroup = hasOwnSession && platform.hasSignals;
    const prefix =
      platform.hasPosixShell && !options.spawn ? (['/bin/sh', '-c', START_SCRIPT, 'sh'] as const) : undefined;
    const child = spawnWithOutput(prefix ? [...prefix, ...command] : command, options, this.#isGroup);
    this.#child = child;
    const { pid } = child;
    this.#unwatch = pid === undefined ? undefined : watch({ target: this.#isGroup ? -pid : pid, stopSignal });
    child.stdin?.on('error', () => {}).end(prefix ? `\n${input}` : input);
    if (onLine !== undefined) this.#lineListeners.add(onLine);
    if (logFile !== undefined) child.unref();
    for (const output of [child.stdout, child.stderr]) if (output) (options.readOutput ?? this.#readLines)(output);
    const timer = timeoutMs === undefined ? undefined : realClock.setTimeout(() => void this.stop(), timeoutMs);
    this.exited = new Promise<Omit<Exit, 'lastLines'>>(resolve => {
      child.on('error', error => resolve({ code: undefined, description: `could not be run: ${error.message}` }));
      child.on('exit', (code, signal) => {
        const description = code === null ? `was ended by ${signal}` : `exited with code ${code}`;
        const report = (): void => resolve({ code: code ?? undefined, description });
        child.on('close', report);
        realClock.setTimeout(() => realClock.setImmediate(report), DRAIN_TIMEOUT_MS).unref();
      });
      child.on('close', () => (this.#isClosed = true));
    }).then(exit => {
      timer?.close();
      void this.stop();
      return { ...exit, lastLines: this.lastLines };
    });
  }

  /** The process id; undefined if the program could not be started. */
  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** The last lines of its output so far that are not empty. */
  get lastLines(): string[] {
    return [...this.#lastLines];
  }

  /** Resolves with the next line of output that matches. Rejects with the last line if the program exits first. */
  waitForLine(pattern: RegExp): Promise<string> {
    return new Promise((resolve, reject) => {
      const listener = (line: string): void => {
        if (!pattern.test(line)) return;
        this.#lineListeners.delete(listener);
        resolve(line);
      };
      this.#lineListeners.add(listener);
      void this.exited.then(exit => reject(new Error(explainExit(exit))));
    });
  }

  /** Sends a signal to the program and the rest of its process group. Windows terminates the program for any signal. */
  signal(signal: NodeJS.Signals): void {
    if (this.#isGroup && this.#child.pid !== undefined) signalGroup(this.#child.pid, signal);
    else this.#child.kill(signal);
  }

  /** Stops the program and the rest of its process group, and resolves when they have exited. */
  stop(): Promise<void> {
    this.#stopped ??= keepAliveUntil(this.#stop());
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    if (!(await this.#signalAndWait(this.#stopSignal))) {
      // A descendant outside the group may hold the pipes open.
      for (const pipe of this.#child.stdio) pipe?.destroy();
      await this.#signalAndWait('SIGKILL');
    }
    await this.exited;
    this.#unwatch?.();
  }

  /** Resolves with false if a process still runs or holds the pipes at the timeout. */
  async #signalAndWait(signal: StopSignal): Promise<boolean> {
    const { pid, exitCode, signalCode } = this.#child;
    if (pid === undefined) return true;
    if (platform.hasSignals || signal === 'SIGKILL') this.signal(signal);
    else if (exitCode === null && signalCode === null) void terminateTree(pid).then(() => this.#child.kill('SIGKILL'));
    const hasEnded = (): boolean => this.#isClosed && !(this.#isGroup && isGroupRunning(pid));
    const delayMs = (attempt: number): number => Math.min(attempt, POLL_INTERVAL_MS_MAX);
    return (await poll(realClock, hasEnded, { delayMs, timeoutMs: STOP_TIMEOUT_MS })) === true;
  }

  readonly #readLines = (input: Readable): void => {
    const { createInterface } = loadBuiltIn<typeof import('node:readline')>('node:readline');
    createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY }).on('line', line => {
      if (line.trim() !== '' && this.#lastLines.push(line) > LAST_LINES_MAX) this.#lastLines.shift();
      for (const listener of this.#lineListeners) listener(line);
    });
  };
}

function spawnWithOutput([program, ...args]: Command, options: RunOptions, detached: boolean) {
  const { env, cwd, logFile } = options;
  const spawn = options.spawn ?? loadBuiltIn<typeof import('node:child_process')>('node:child_process').spawn;
  const output = logFile === undefined ? 'pipe' : openEmptyLog(logFile);
  try {
    return spawn(program, args, { env, cwd, stdio: ['pipe', output, output], detached, windowsHide: true });
  } finally {
    if (output !== 'pipe') closeSync(output);
  }
}

/** Without append mode, the program would write at its own offset, over the lines that a test has added. */
function openEmptyLog(path: string): number {
  writeFileSync(path, '', { mode: 0o600 });
  return openSync(path, 'a');
}
