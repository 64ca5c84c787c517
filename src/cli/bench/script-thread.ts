/** The thread that runs the script of `--script` against one cluster, as the command's main thread sees it. */
import { isUtf8 } from 'node:buffer';
import { execFile } from 'node:child_process';
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { promisify } from 'node:util';
import { Worker } from 'node:worker_threads';
import * as Comlink from 'comlink';
import nodeEndpoint from 'comlink/dist/esm/node-adapter.mjs';
import { invalidOption, StartError } from '../../base/start-error.js';
import { bundledPath } from '../../host/bundled.js';
import type { ScriptRunner } from '../../load/script/runner.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { createDeferred } from '../../runtime/deferred.js';
import { attempt } from '../../runtime/file-errors.js';
import { SCRIPT_FILE } from '../../runtime/input-limits.js';
import { realClock } from '../../runtime/real-clock.js';
import { withTimeout } from '../../runtime/retry.js';
import { escapeLine } from '../terminal/escape.js';
import { clearProgress } from '../terminal/progress.js';

type Runner = Comlink.Remote<ScriptRunner>;

/** The time for the script's last calls, and then for its own cleanup. */
const END_TIMEOUT_MS = 3_000;

export class ScriptThread {
  readonly path: string;
  /** Set once the script is loaded. */
  hasSetup = false;
  readonly #worker: Worker;
  readonly #runner: Runner;
  /** Rejects once the script cannot continue. */
  readonly #failure = createDeferred<never>();
  readonly #exited: Promise<void>;

  /** `signal` makes all calls reject with its reason. */
  constructor(path: string, signal: AbortSignal) {
    this.path = path;
    // The thread inherits the options of Node.js, such as a loader for TypeScript.
    this.#worker = new Worker(bundledPath('workers/script.js'), { workerData: path, stdout: true, stderr: true });
    this.#runner = Comlink.wrap<ScriptRunner>(nodeEndpoint(this.#worker));
    // Standard output belongs to the report.
    for (const output of [this.#worker.stdout, this.#worker.stderr]) {
      output.on('data', clearProgress).on('data', chunk => process.stderr.write(chunk));
    }
    this.#worker.on('error', error => this.fail(`${path}: ${error.message}`));
    this.#exited = new Promise(resolve => this.#worker.once('exit', () => resolve()));
    void this.#exited.then(() => this.fail(`${path} has called process.exit(); throw an error to fail an iteration`));
    void this.#runner
      .waitForUncaught()
      .then(error => this.fail(`${error} (unhandled, outside of an iteration's promise)`));
    signal.addEventListener('abort', () => this.#failure.reject(signal.reason));
  }

  /** Imports the script. Rejects with StartError. */
  async load(): Promise<void> {
    this.hasSetup = await this.call(runner =>
      runner.load().catch(async (error: Error) => {
        throw new Error(`cannot load the script: ${(await locateSyntaxError(this.path)) ?? error.message}`);
      }),
    );
  }

  /** Calls the thread. Rejects with StartError, also if the script fails meanwhile, or with the signal's reason. */
  call<Result>(use: (runner: Runner) => Promise<Result>): Promise<Result> {
    const result = use(this.#runner).catch((error: Error) => Promise.reject(scriptError(error.message)));
    return Promise.race([this.#failure.promise, result]);
  }

  /** Makes the current and all later calls reject. */
  fail(message: string): void {
    this.#failure.reject(scriptError(message));
  }

  /** Ends the script and its thread. Resolves with the leases that the script's client has left, if it can tell. */
  async close(): Promise<bigint[]> {
    const wait = <Result>(result: Promise<Result>) =>
      withTimeout(realClock, () => Promise.race([result, this.#exited]), END_TIMEOUT_MS, Error).catch(() => undefined);
    const leaseIds = await wait(this.#runner.end());
    // Without the listener for calls, the thread exits when the script has nothing left to do.
    this.#runner[Comlink.releaseProxy]();
    if (leaseIds !== undefined) await wait(this.#exited);
    await this.#worker.terminate();
    return leaseIds ?? [];
  }
}

/** Returns the error for a script that cannot be measured. */
export function scriptError(message: string): StartError {
  return new StartError('KVORUM_COMMAND_FAILED', escapeLine(message));
}

/** Throws StartError unless the file is UTF-8 text, the only encoding of a module. Called before any cluster starts. */
export function checkScriptFile(path: string): void {
  const name = `--script: ${escapeLine(path)}`;
  const stats = attempt(() => statSync(path));
  if (stats?.isFile() !== true) {
    throw invalidOption(`${name} ${stats ? 'is not a file' : 'does not exist'}; name a module, such as jobs.mjs`);
  }
  if (!isUtf8(readBoundedFile(path, SCRIPT_FILE))) throw invalidOption(`${name} is not valid UTF-8; save it as UTF-8`);
}

/** `import()` does not report the line of a syntax error, but `node --check` does. */
async function locateSyntaxError(path: string): Promise<string | undefined> {
  const output = await promisify(execFile)(process.execPath, ['--check', resolve(path)]).then(
    () => '',
    (error: { readonly stderr: string }) => error.stderr,
  );
  const [, line, message] = /:(\d+)\r?\n.*?^(SyntaxError: [^\r\n]*)/ms.exec(output) ?? [];
  return line && `${path}:${line}: ${message}`;
}
