/**
 * Child processes: kvorum's commands, Node.js programs and real peers. Every wait has a deadline and fails with the
 * output so far. No child outlives this process.
 */
import { type ChildProcessWithoutNullStreams, type SpawnOptionsWithoutStdio, spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { packageRoot } from './package-root.js';
import { type WaitOptions, withDeadline } from './wait.js';

/** The script of the `kvorum` command, to be run by Node.js. */
export const KVORUM = join(packageRoot, 'dist', 'lib', 'src', 'cli', 'main.js');
/** The script of the `kvorum-etcd` command. */
export const KVORUM_ETCD = join(packageRoot, 'dist', 'lib', 'src', 'cli', 'kvorum-etcd.js');

/** These would configure a program under test, or make a nested test run report to this one. */
const UNINHERITED_VARIABLES = /^(ETCD_|ETCDCTL_|NODE_TEST_CONTEXT$)/;
/** Number of characters of each stream in an error message. */
const TAIL_LENGTH = 4_000;

export interface CommandOptions
  extends Pick<SpawnOptionsWithoutStdio, 'cwd' | 'detached' | 'uid' | 'gid'>,
    WaitOptions {
  /** Variables that are added to this process's environment. `undefined` removes one. */
  readonly env?: NodeJS.ProcessEnv | undefined;
  /** With false, the child gets only `env`. */
  readonly inheritsEnv?: boolean;
  /** The whole standard input. Without it, the input of a started command stays open. */
  readonly input?: string | Uint8Array | undefined;
}

export interface CommandResult {
  /** The exit code, or null after a signal. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

type StreamName = 'stdout' | 'stderr';

const running = new Set<RunningCommand>();

// Before the listener that removes the directories.
process.prependOnceListener('exit', () => {
  for (const command of running) command.kill('SIGKILL');
});

/** A child process whose output is collected. */
export class RunningCommand {
  readonly child: ChildProcessWithoutNullStreams;
  /** Resolves when the process has exited and its output is complete. It has no deadline, unlike `waitForExit`. */
  readonly closed: Promise<CommandResult>;
  readonly #options: CommandOptions;
  readonly #text = { stdout: '', stderr: '' };
  readonly #stdoutChunks: Buffer[] = [];
  readonly #changes = new EventEmitter().setMaxListeners(0);
  #startError: Error | undefined;

  constructor(program: string, args: readonly string[], options: CommandOptions = {}) {
    const { env, inheritsEnv = true, input, timeoutMs: _, ...spawnOptions } = options;
    this.#options = options;
    this.child = spawn(program, args, { ...spawnOptions, env: { ...(inheritsEnv && inheritedVariables()), ...env } });
    running.add(this);
    this.child.stdout.on('data', chunk => this.#stdoutChunks.push(chunk));
    for (const name of ['stdout', 'stderr'] as const) {
      const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
      this.child[name].on('data', chunk => {
        this.#text[name] += decoder.decode(chunk, { stream: true });
        this.#changes.emit('change');
      });
    }
    // A program may exit without reading its input.
    this.child.stdin.on('error', () => {});
    if (input !== undefined) this.child.stdin.end(input);
    this.child.on('error', error => (this.#startError = error));
    this.closed = new Promise(resolve => {
      this.child.once('close', (code, signal) => {
        running.delete(this);
        resolve({ code, signal, ...this.#text });
        this.#changes.emit('change');
      });
    });
  }

  get pid(): number {
    return this.child.pid as number;
  }

  /** Whether the process is running, or its output is incomplete. */
  get isRunning(): boolean {
    return running.has(this);
  }

  /** The standard output so far. */
  get stdout(): string {
    return this.#text.stdout;
  }

  get stdoutBytes(): Buffer {
    return Buffer.concat(this.#stdoutChunks);
  }

  /** The standard error so far. */
  get stderr(): string {
    return this.#text.stderr;
  }

  /** Resolves with the first complete line that contains or matches `pattern`. Rejects if the process exits first. */
  waitForLine(pattern: string | RegExp, stream: StreamName = 'stderr'): Promise<string> {
    const matches = (line: string) => (typeof pattern === 'string' ? line.includes(pattern) : pattern.test(line));
    return this.waitFor(`a line with ${pattern}`, () => this.#text[stream].split('\n').slice(0, -1).find(matches));
  }

  /** Calls `find` after all new output, and resolves with its first truthy result. Rejects if the process exits first. */
  async waitFor<Found>(awaited: string, find: () => Found): Promise<NonNullable<Found>> {
    const search = async () => {
      for (;;) {
        const found = find();
        if (found) return found;
        if (!this.isRunning) throw new Error(`expected ${awaited} before the exit of ${this}`);
        await once(this.#changes, 'change');
      }
    };
    return await withDeadline(search(), () => `${awaited} from ${this}`, this.#options);
  }

  /** Resolves with the result, whatever the exit code. Kills the process and rejects at the deadline. */
  async waitForExit(): Promise<CommandResult> {
    try {
      const result = await withDeadline(this.closed, () => `the exit of ${this}`, this.#options);
      if (this.#startError !== undefined) throw this.#startError;
      return result;
    } finally {
      this.kill('SIGKILL');
    }
  }

  /** Sends a signal and waits for the exit. */
  stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<CommandResult> {
    this.kill(signal);
    return this.waitForExit();
  }

  /** Sends a signal, unless the process has ended. With `detached`, its whole process group gets it. */
  kill(signal: NodeJS.Signals): void {
    if (!this.isRunning || this.child.pid === undefined) return;
    if (!this.#options.detached || process.platform === 'win32') return void this.child.kill(signal);
    try {
      process.kill(-this.pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }

  /** Returns the command line, the state and the end of the output, for an error message. */
  toString(): string {
    const { spawnargs, exitCode, signalCode } = this.child;
    const state = this.#startError?.message ?? signalCode ?? (exitCode === null ? 'running' : `code ${exitCode}`);
    const tails = Object.entries(this.#text).map(([name, text]) => text && `\n${name}:\n${text.slice(-TAIL_LENGTH)}`);
    return `${spawnargs.join(' ').slice(0, TAIL_LENGTH)} (${state})${tails.join('')}`;
  }
}

/** Starts a program, and kills it when `t` ends. Without `t`, the caller stops it. */
export function startCommand(
  t: TestContext | undefined,
  program: string,
  args: readonly string[],
  options?: CommandOptions,
): RunningCommand {
  const command = new RunningCommand(program, args, options);
  t?.after(() => command.stop());
  return command;
}

/** Runs a program to its end, and resolves with its result whatever the exit code. */
export function runCommand(program: string, args: readonly string[], options?: CommandOptions): Promise<CommandResult> {
  return new RunningCommand(program, args, { ...options, input: options?.input ?? '' }).waitForExit();
}

/** Runs a program that must succeed, and resolves with its standard output. */
export async function readOutput(program: string, args: readonly string[], options?: CommandOptions): Promise<string> {
  const command = new RunningCommand(program, args, { ...options, input: options?.input ?? '' });
  const { code, stdout } = await command.waitForExit();
  if (code !== 0) throw new Error(`command failed: ${command}`);
  return stdout;
}

/** Starts the `kvorum` command, and kills it when `t` ends. */
export function startKvorum(t: TestContext | undefined, args: readonly string[], options?: CommandOptions) {
  return startCommand(t, process.execPath, [KVORUM, ...args], options);
}

/** Runs the `kvorum` command to its end, and resolves with its result whatever the exit code. */
export function runKvorum(args: readonly string[], options?: CommandOptions): Promise<CommandResult> {
  return runCommand(process.execPath, [KVORUM, ...args], options);
}

/** Returns the environment that children inherit. */
export function inheritedVariables(): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !UNINHERITED_VARIABLES.test(name)));
}

/** Returns the options of a command in a test's own Git repository. */
export function inOwnRepository(cwd: string): CommandOptions {
  // A Git hook that runs the tests sets variables that point to the real repository.
  const env = Object.fromEntries(Object.entries(inheritedVariables()).filter(([name]) => !name.startsWith('GIT_')));
  return { cwd, env, inheritsEnv: false };
}
