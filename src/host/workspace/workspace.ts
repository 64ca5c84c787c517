/**
 * The owner of child processes and their temporary directory. `close` stops and removes them. If this process ends
 * first, even by `kill -9`, a watchdog does (data/watchdog.ts), and also removes the data of its ephemeral clusters.
 *
 *     await using workspace = new Workspace('bench');
 *     const server = workspace.run([program, '--data-dir', workspace.directory]);
 *     await server.waitForLine(/ready to serve client requests/);
 */

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, parse } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { createDeferred } from '../../runtime/deferred.js';
import { findErrorCode } from '../../runtime/file-errors.js';
import { platform } from '../../runtime/platform.js';
import { createJobObject, type JobObject } from '../../runtime/system-calls.js';
import { makeDirectories, shellQuote } from '../data/files.js';
import { DirectoryLock } from '../data/lock.js';
import { sweepTemporaryDirectories, temporaryPath, temporaryPathPrefix } from '../data/temporary.js';
import { COMMAND_TIMEOUT_MS, type Command, Watchdog, type WatchedProcess } from '../data/watchdog.js';
import { type RunOptions, Subprocess } from './subprocess.js';

export class Workspace {
  readonly #closed = createDeferred<void>();
  /** Resolves when `close` has finished, even with an error. */
  readonly whenClosed = this.#closed.promise;
  readonly #name: string;
  readonly #path: string;
  readonly #watchdog: Watchdog;
  readonly #subprocesses = new Set<Subprocess>();
  readonly #watched = new Set<WatchedProcess>();
  /** Set once the directory exists. Lets the next process remove it after a power cut. */
  #lock: DirectoryLock | undefined;
  /**
   * On Windows, has the programs and their descendants; Node's own job object has only direct children. This process is
   * not in it, because the watchdog and the children of an application must outlive the workspace.
   */
  #job: JobObject | undefined;
  #finalStep: { readonly command: Command; readonly purpose: string } | undefined;
  #isStopped = false;
  #closing: Promise<void> | undefined;

  /** `name` appears in messages, and in the name of the directory. */
  constructor(name: string) {
    this.#name = name;
    this.#path = temporaryPath(`${name.toLowerCase()}-`);
    this.#watchdog = new Watchdog({ directory: this.#path, pathPrefix: temporaryPathPrefix() });
  }

  /** The absolute path of a directory that only the user can enter. The first use creates it, or throws StartError. */
  get directory(): string {
    this.#lock ??= this.#createDirectory();
    return this.#path;
  }

  /** Writes a file that only the user can read, and returns its path. `name` may include folders. */
  write(name: string, text: string): string {
    this.#checkRunning(`write ${name}`);
    const path = join(this.directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  }

  /** Starts a program, which runs until its `stop` or until `close`. Throws StartError after `stopPrograms`. */
  run(command: Command, options: RunOptions = {}): Subprocess {
    this.#checkRunning(`run ${command[0]}`);
    // Before the start, because the job misses the children that the program starts until it is added.
    this.#job ??= createJobObject();
    const subprocess = this.#start(command, options);
    if (subprocess.pid !== undefined) this.#job?.add(subprocess.pid);
    this.#subprocesses.add(subprocess);
    void subprocess.exited.then(() => subprocess.stop()).then(() => this.#subprocesses.delete(subprocess));
    return subprocess;
  }

  /** Makes the watchdog stop a process that the caller has started, until the returned function is called. */
  watch(watched: WatchedProcess): () => void {
    const publish = (): void => this.#watchdog.update({ processes: [...this.#watched] });
    this.#watched.add(watched);
    publish();
    return () => {
      this.#watched.delete(watched);
      publish();
    };
  }

  /** Sets a command that runs after the programs have stopped. `purpose` completes "cannot …" if it fails. */
  runOnClose(command: Command, purpose: string): void {
    this.#finalStep = { command, purpose };
    this.#watchdog.update({ command });
  }

  /** Stops the programs. No further one can be started. */
  async stopPrograms(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([...this.#subprocesses].map(subprocess => subprocess.stop()));
    this.#job?.close();
    this.#job = undefined;
  }

  /** Stops the programs and removes the directory. Rejects with StartError if something is left behind. */
  close(): Promise<void> {
    this.#closing ??= this.stopPrograms()
      .then(() => this.#runFinalStep())
      .finally(() => this.#removeDirectory())
      .finally(() => this.#watchdog.dismiss())
      .finally(() => this.#closed.resolve());
    return this.#closing;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #start(command: Command, options: RunOptions): Subprocess {
    return new Subprocess(command, options, watched => this.watch(watched));
  }

  #checkRunning(action: string): void {
    if (this.#isStopped) throw new StartError('KVORUM_CLUSTER_CLOSED', `cannot ${action}: ${this.#name} is closed`);
  }

  #createDirectory(): DirectoryLock {
    this.#checkRunning(`create ${this.#path}`);
    void sweepTemporaryDirectories();
    try {
      makeDirectories(dirname(this.#path));
      mkdirSync(this.#path, { mode: 0o700 });
      return DirectoryLock.take(this.#path, true) as DirectoryLock;
    } catch (cause) {
      const remedy = `set ${platform.temporaryDirectoryVariable} to a writable directory`;
      const problem = `cannot create ${this.#path}: ${findErrorCode(cause)}`;
      throw new StartError('KVORUM_FILE_ACCESS', problem, { cause, remedy });
    }
  }

  async #runFinalStep(): Promise<void> {
    if (this.#finalStep === undefined) return;
    const { command, purpose } = this.#finalStep;
    // As in the watchdog, the user's working directory has no effect on the command.
    const options = { cwd: parse(this.#path).root, timeoutMs: COMMAND_TIMEOUT_MS };
    if ((await this.#start(command, options).exited).code === 0) return;
    throw new StartError('KVORUM_COMMAND_FAILED', `cannot ${purpose}; run ${command.map(shellQuote).join(' ')}`);
  }

  #removeDirectory(): void {
    if (this.#lock === undefined) return;
    this.#lock.abandon();
    try {
      rmSync(this.#path, { recursive: true, force: true, maxRetries: 10 });
    } catch (cause) {
      throw new StartError('KVORUM_FILE_ACCESS', `cannot remove ${this.#path}: ${(cause as Error).message}`, { cause });
    }
  }
}
