/**
 * The process that runs the script of `--script` against one cluster, as the command sees it.
 *
 * It has a process group of its own. Ctrl-C therefore reaches only the command, which ends the script in order, and the
 * processes that the script has started end with it.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import * as Comlink from 'comlink';
import { StartError } from '../../base/start-error.js';
import { bundledPath } from '../../host/bundled.js';
import { Watchdog } from '../../host/data/watchdog.js';
import { Subprocess } from '../../host/workspace/subprocess.js';
import { treeCpuMicros } from '../../load/processes.js';
import { toEndpoint } from '../../load/script/ipc-endpoint.js';
import type { ScriptRunner } from '../../load/script/runner.js';
import { createDeferred } from '../../runtime/deferred.js';
import { realClock } from '../../runtime/real-clock.js';
import { withTimeout } from '../../runtime/retry.js';
import { escapeLine } from '../terminal/escape.js';
import { clearProgress } from '../terminal/progress.js';
import { reportWait } from '../terminal/waiting.js';
import { findTsx } from './script-file.js';

type Runner = Comlink.Remote<ScriptRunner>;

/** A script that has made no progress for this long is stuck. */
export const STUCK_MS = 30_000;
export const STUCK_TEXT = `${STUCK_MS / 1_000} s`;
/** The time for the script's last calls, and then for its exit. */
const END_TIMEOUT_MS = 3_000;

/** The scripts of all sides, until they end. */
const running = new Set<ScriptProcess>();

export class ScriptProcess {
  readonly path: string;
  /** The leases that the script's client has left. Set by {@link end}, unless the script cannot respond. */
  leaseIds: readonly bigint[] = [];
  readonly #signal: AbortSignal;
  readonly #hasTsx: boolean;
  readonly #process: Subprocess;
  readonly #watchdog = new Watchdog({});
  readonly #runner: Runner;
  /** Rejects once the script cannot continue. */
  readonly #failure = createDeferred<never>();
  #firstError: StartError | undefined;
  #mayExit = false;
  #ended: Promise<StartError | undefined> | undefined;

  /** `signal` makes all calls reject with its reason. */
  constructor(path: string, signal: AbortSignal) {
    const tsx = findTsx(path);
    const args = [...process.execArgv, ...(tsx?.execArgv ?? []), bundledPath('workers/script.js')];
    let child!: ChildProcess;
    this.path = path;
    this.#signal = signal;
    this.#hasTsx = tsx !== undefined;
    this.#process = new Subprocess(
      [process.execPath, ...args],
      {
        env: { ...process.env, ...tsx?.env },
        spawn: (program, args, options) => {
          child = spawn(program, args, {
            ...options,
            stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
            serialization: 'advanced',
          });
          return child;
        },
        // Standard output belongs to the report.
        readOutput: output => output.on('data', clearProgress).pipe(process.stderr, { end: false }),
      },
      watched => {
        this.#watchdog.update({ processes: [watched] });
        return () => this.#watchdog.update({ processes: [] });
      },
    );
    this.#runner = Comlink.wrap<ScriptRunner>(toEndpoint(child));
    running.add(this);
    void this.#process.exited.then(({ code, description }) => {
      if (code === 0 && this.#mayExit) return;
      const remedy = code === undefined ? '' : '; throw an error instead of calling process.exit()';
      this.fail(`the process of ${path} ${description}${remedy}`);
    });
    void this.#runner.waitForFailure().then(message => this.fail(message));
    signal.addEventListener('abort', () => this.#failure.reject(signal.reason));
  }

  /** Imports the script. Rejects with StartError. */
  async load(): Promise<void> {
    const load = (runner: Runner) =>
      runner
        .load(this.path, this.#hasTsx)
        .catch((error: Error) => Promise.reject(new Error(`cannot load the script: ${error.message}`)));
    const message = `${this.path} did not load within ${STUCK_TEXT}; move its work into setup() and the iteration`;
    await withTimeout(
      realClock,
      () => this.call(load),
      STUCK_MS,
      () => scriptError(message),
    );
  }

  /** Calls the process. Rejects with StartError, also if the script fails meanwhile, or with the signal's reason. */
  call<Result>(use: (runner: Runner) => Promise<Result>): Promise<Result> {
    const result = use(this.#runner).catch((error: Error) => Promise.reject(scriptError(error.message)));
    return Promise.race([this.#failure.promise, result]);
  }

  /** Like {@link call}, for a method that responds at once unless the script blocks its thread. */
  query<Result>(use: (runner: Runner) => Promise<Result>): Promise<Result> {
    const blocked = (): StartError => {
      const remedy = process.stderr.writableNeedDrain ? 'read its output, or print less' : 'look for a loop';
      return scriptError(`${this.path} has blocked its thread for ${STUCK_TEXT}; ${remedy}`);
    };
    return withTimeout(realClock, () => this.call(use), STUCK_MS, blocked);
  }

  /** Makes the current and all later calls reject. */
  fail(message: string): void {
    this.#firstError ??= scriptError(message);
    this.#failure.reject(this.#firstError);
  }

  /** Returns the CPU time of the process and its descendants, or undefined if that of the descendants is unknown. */
  async readCpuMicros(): Promise<number | undefined> {
    return treeCpuMicros(this.#process.pid!) ?? (await this.query(runner => runner.readCpuMicros()));
  }

  /** Ends the script and its processes, once. Resolves with its first failure, which may be that of its `teardown`. */
  end(): Promise<StartError | undefined> {
    this.#ended ??= this.#end();
    return this.#ended;
  }

  async #end(): Promise<StartError | undefined> {
    const { exited } = this.#process;
    const wait = <Result>(result: Promise<Result>, timeoutMs: number, problem: string) =>
      withTimeout(
        realClock,
        () => Promise.race([result, exited.then(() => undefined)]),
        timeoutMs,
        () => new Error(`${problem} for ${timeoutMs / 1_000} s`),
      ).catch((error: Error) => void this.fail(error.message));
    running.delete(this);
    const blocked = `${this.path} has blocked its thread`;
    const timeoutMs = this.#firstError !== undefined || this.#signal.aborted ? END_TIMEOUT_MS : STUCK_MS;
    const hasTeardown = await wait(this.#runner.hasTeardown(), timeoutMs, blocked);
    if (hasTeardown !== undefined) {
      const name = hasTeardown ? `teardown() of ${this.path}` : this.path;
      this.#mayExit = !hasTeardown;
      await reportWait(name, wait(this.#runner.tearDown(), STUCK_MS, `${name} has not ended`));
      this.#mayExit = true;
      this.leaseIds = (await wait(this.#runner.close(), END_TIMEOUT_MS, blocked)) ?? [];
      await withTimeout(realClock, () => exited, END_TIMEOUT_MS, Error).catch(() => {});
    }
    // The signal that stops the remaining processes is no failure.
    const error = this.#firstError;
    await this.#process.stop();
    await this.#watchdog.dismiss();
    return error;
  }
}

/** Returns the CPU time of all scripts and of the processes that they have started, or undefined if it is unknown. */
export async function readScriptsCpuMicros(): Promise<number | undefined> {
  const times = await Promise.all([...running].map(script => script.readCpuMicros()));
  return times.includes(undefined) ? undefined : (times as number[]).reduce((sum, micros) => sum + micros, 0);
}

/** Returns the error for a script that cannot be measured. */
export function scriptError(message: string): StartError {
  return new StartError('KVORUM_COMMAND_FAILED', escapeLine(message));
}
