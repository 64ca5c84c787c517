/** A child process that ends with this one, even if this one is killed, and that does not keep it alive. */
import type { ChildProcess, StdioOptions } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { basename, parse } from 'node:path';
import type { Writable } from 'node:stream';
import { escapeLine } from '../base/escape.js';
import { StartError } from '../host/start-error.js';
import { loadBuiltIn } from '../runtime/built-in.js';
import { keepAliveUntil } from '../runtime/hold-process.js';
import { platform } from '../runtime/platform.js';

/** Command-line flags by name, without the dashes. A flag whose value is undefined is left out. */
export type Flags = Readonly<Record<string, string | number | boolean | undefined>>;

export interface ProgramOptions {
  readonly flags: Flags;
  /** Receives the program's output. */
  readonly logFile: string;
  /** Pipes that stay open until the program has exited, so that their readers wait for it. */
  readonly heldPipes: readonly Writable[];
}

/**
 * Starts a watchdog, and then replaces the shell with the program. Descriptor 3 is a pipe that the kernel closes when
 * the parent ends. The watchdog then kills their process group, whose id cannot be reused while the watchdog is in it.
 * Windows needs no watchdog, because Node puts its children in a job object that ends with it.
 */
const WATCHDOG_SCRIPT = '(read -r _ <&3; kill -9 0) & exec "$@" 3<&-';
/** Go's default of 100 costs the API server a third more CPU time at its start. */
const GO_GC_PERCENT = '400';
/** Go programs print the reason for an exit as `Error: ...`, or as a log line of the severity error or fatal. */
const ERROR_LINE = /^(?:Error: |panic: |[EF]\d{4} [^\]]*\] )(.*)/;

export class Program {
  readonly logFile: string;
  /** Resolves when the program has exited for any reason, with an error that describes the exit. */
  readonly exited: Promise<StartError>;
  readonly #child: ChildProcess;

  constructor(path: string, { flags, logFile, heldPipes }: ProgramOptions) {
    const { spawn } = loadBuiltIn<typeof import('node:child_process')>('node:child_process');
    const args = Object.entries(flags).flatMap(([name, value]) => (value === undefined ? [] : `--${name}=${value}`));
    const env = { GOGC: GO_GC_PERCENT, ...process.env };
    const log = openSync(logFile, 'w', 0o600);
    try {
      const stdio: StdioOptions = ['ignore', log, log];
      this.#child = platform.hasSignals
        ? spawn('/bin/sh', ['-c', WATCHDOG_SCRIPT, 'sh', path, ...args], {
            env,
            stdio: [...stdio, 'pipe', ...heldPipes],
            detached: true,
          })
        : spawn(path, args, { env, stdio, windowsHide: true });
    } finally {
      closeSync(log);
    }
    const child = this.#child;
    const watchdogPipe = child.stdio?.[3] as (Writable & { unref(): void }) | undefined;
    watchdogPipe?.on('error', () => {}).unref();
    child.unref();
    this.logFile = logFile;
    this.exited = new Promise<string>(resolve => {
      child.on('error', error => resolve(`could not be run: ${error.message}`));
      child.on('exit', (code, signal) => {
        resolve(signal === null ? `exited with code ${code}${this.#findReason()}` : `was ended by ${signal}`);
      });
    }).then(outcome => {
      watchdogPipe?.destroy();
      const name = platform.executableSuffix === '' ? basename(path) : parse(path).name;
      return new StartError('KVORUM_KUBERNETES_EXITED', `${name} ${outcome}`);
    });
  }

  /** The process id; undefined if the program could not be started. */
  get pid(): number | undefined {
    return this.#child.pid;
  }

  /** Kills the program and waits for its exit. It has nothing to save, and SIGTERM would wait for open watches. */
  async kill(): Promise<void> {
    this.#child.kill('SIGKILL');
    await keepAliveUntil(this.exited);
  }

  /** Returns the last error in the log, or else its last line, as the end of a message. */
  #findReason(): string {
    let lines: string[];
    try {
      lines = readFileSync(this.logFile, 'utf8').trim().split(/\r?\n/);
    } catch {
      return '';
    }
    const reason = lines.map(line => ERROR_LINE.exec(line)?.[1]).findLast(Boolean) ?? lines.at(-1);
    return reason ? `: ${escapeLine(reason)}` : '';
  }
}
