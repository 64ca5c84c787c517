/**
 * A watchdog: a process that cleans up after this one. It reads what there is to clean up from a pipe, and acts when the
 * kernel closes that pipe, so also after a `kill -9` or the termination of a worker thread.
 *
 * It is a shell, which starts quickly and survives a command that kills every Node.js process. On Windows it is a
 * Node.js process, and stops no programs: a workspace puts them in a job object that ends with this process.
 *
 * It shares this process's standard output, so a parent that reads it to the end also waits for the cleanup.
 */
import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import { parse } from 'node:path';
import { posixQuote } from '../../base/escape.js';
import { loadBuiltIn } from '../../runtime/built-in.js';
import { platform } from '../../runtime/platform.js';
import { LOCK_FILE } from './lock.js';

/** A program and its arguments. No shell interprets them. */
export type Command = readonly [program: string, ...args: string[]];

/** With SIGTERM, a program has some time to exit before it is killed. */
export type StopSignal = 'SIGTERM' | 'SIGKILL';

export interface WatchedProcess {
  /** A process id, or the negated id of a process group. */
  readonly target: number;
  readonly stopSignal: StopSignal;
}

/** The steps of a cleanup, in their order. All paths are absolute. */
interface Cleanup {
  readonly processes?: readonly WatchedProcess[];
  /** The time between SIGTERM and SIGKILL. The default is {@link STOP_TIMEOUT_MS}. */
  readonly stopTimeoutMs?: number;
  readonly command?: Command | undefined;
  readonly directory?: string | undefined;
  /** Selects further directories by the beginning of their paths. */
  readonly pathPrefix?: string;
}

export const STOP_TIMEOUT_MS = 5_000;
export const COMMAND_TIMEOUT_MS = 60_000;

/** The shell executes its input: first this script, then the definitions of each {@link Cleanup}. */
const SHELL_SCRIPT = `
trap '' HUP INT QUIT TERM
PATH=$PATH:/usr/bin:/bin
signal() { _name=$1 _status=1; shift; for _target do kill -$_name $_target && _status=0; done; return $_status; }
await_exit() {
  _tenths=$1; shift
  while signal 0 "$@"; do
    [ $((_tenths -= 1)) -ge 0 ] || { signal KILL "$@"; return; }
    sleep 0.1
  done
}
clean_up() {
  signal KILL $_SIGKILL
  signal TERM $_SIGTERM && await_exit $_stop_tenths $_SIGTERM
  [ $# = 0 ] || { "$@" >/dev/null & await_exit ${COMMAND_TIMEOUT_MS / 100} $!; }
  remove || { sleep 1; remove; }
}
`;

/**
 * Its argument and each line of its input are a {@link Cleanup} in JSON. The lock of a directory goes last, so that a
 * sweep can take over.
 */
const NODE_SCRIPT = `
const { existsSync, readdirSync, rmSync } = require('node:fs');
const { dirname, join } = require('node:path');
const sleepCell = new Int32Array(new SharedArrayBuffer(4));
const remove = path => rmSync(path, { recursive: true, force: true });
const list = directory => readdirSync(directory).map(name => join(directory, name));
let input = process.argv[1] + '\\n';
process.stdin.setEncoding('utf8').on('error', () => {}).on('data', text => (input += text)).on('close', () => {
  const { command, directory, pathPrefix } = JSON.parse(input.split('\\n').at(-2));
  const options = { stdio: 'ignore', timeout: ${COMMAND_TIMEOUT_MS}, windowsHide: true };
  if (command) require('node:child_process').spawnSync(command[0], command.slice(1), options);
  const selected = pathPrefix ? list(dirname(pathPrefix)).filter(path => path.startsWith(pathPrefix)) : [];
  for (const path of [directory, ...selected].filter(Boolean)) {
    for (let attempt = 0; attempt < 100 && existsSync(path); attempt += 1) {
      try {
        for (const entry of list(path)) if (entry !== join(path, '${LOCK_FILE}')) remove(entry);
        remove(path);
      } catch {
        Atomics.wait(sleepCell, 0, 0, 50);
      }
    }
  }
});`;

export class Watchdog {
  readonly #child: ChildProcess;
  readonly #isShell = platform.hasPosixShell;
  #cleanup: Cleanup;

  /** Starts the process, which does not keep this one alive. A failure is ignored: a later sweep removes the files. */
  constructor(cleanup: Cleanup) {
    const { spawn } = loadBuiltIn<typeof import('node:child_process')>('node:child_process');
    // On Windows a write is asynchronous, so an exit handler can only pass arguments.
    const [program, ...args]: Command = this.#isShell
      ? ['/bin/sh', '-s']
      : [process.execPath, '-e', NODE_SCRIPT, JSON.stringify(cleanup)];
    // Without the user's preloads and debugger. In Electron, process.execPath is the application.
    const env = { ...process.env, NODE_OPTIONS: undefined, ELECTRON_RUN_AS_NODE: '1' };
    this.#cleanup = cleanup;
    this.#child = spawn(program, args, {
      env,
      cwd: parse(process.execPath).root,
      stdio: ['pipe', 'inherit', 'ignore'],
      detached: true,
      windowsHide: true,
    });
    this.#child.on('error', () => {}).unref();
    (this.#child.stdin as Socket | undefined)?.on('error', () => {}).unref?.();
    if (this.#isShell) this.#write(`${SHELL_SCRIPT}${formatForShell(cleanup)}; trap 'clean_up "$@"' EXIT`);
  }

  /** Replaces the given steps of the cleanup. */
  update(change: Cleanup): void {
    this.#cleanup = { ...this.#cleanup, ...change };
    this.#write(this.#isShell ? formatForShell(this.#cleanup) : JSON.stringify(this.#cleanup));
  }

  /** Ends the process without a cleanup, and resolves when it has exited. */
  async dismiss(): Promise<void> {
    if (this.#child.pid === undefined || !this.#child.kill('SIGKILL')) return;
    this.#child.ref();
    await new Promise(resolve => this.#child.once('exit', resolve));
  }

  #write(line: string): void {
    if (this.#child.stdin?.writable) this.#child.stdin.write(`${line}\n`);
  }
}

/** Returns one compound command, so that the shell executes no part of it if a kill has truncated it. */
function formatForShell(cleanup: Cleanup): string {
  const { processes = [], stopTimeoutMs = STOP_TIMEOUT_MS, command, directory, pathPrefix } = cleanup;
  const targets = (['SIGKILL', 'SIGTERM'] as const).map(signal => {
    const matching = processes.filter(({ stopSignal }) => stopSignal === signal);
    return `_${signal}='${matching.map(({ target }) => target).join(' ')}'`;
  });
  const paths = [directory && posixQuote(directory), pathPrefix && `${posixQuote(pathPrefix)}*`].join(' ');
  const variables = [...targets, `_stop_tenths=${Math.floor(stopTimeoutMs / 100)}`].join(' ');
  return `{ ${variables}; set -- ${command?.map(posixQuote).join(' ') ?? ''}; remove() { rm -rf -- ${paths}; }; }`;
}
