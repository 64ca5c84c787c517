/**
 * A server that `kvorum bench` starts: a child process that logs when it is ready, and is killed when this process
 * exits.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

const running = new Set<ChildProcess>();

process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

export interface ServerOptions {
  readonly env: NodeJS.ProcessEnv;
  /** The descriptor of a lock file. The server inherits it, so the directory stays locked while the server runs. */
  readonly lock: number;
  readonly stopSignal: 'SIGTERM' | 'SIGKILL';
}

export class Server {
  readonly #child: ChildProcess;
  readonly #failed: Promise<never>;
  readonly #closed: Promise<unknown>;
  readonly #stopSignal: NodeJS.Signals;
  #lastLine = '';

  constructor(program: string, flags: readonly string[], { env, lock, stopSignal }: ServerOptions) {
    this.#stopSignal = stopSignal;
    this.#child = spawn(program, flags, { stdio: ['ignore', 'ignore', 'pipe', lock], env });
    running.add(this.#child);
    this.#closed = once(this.#child, 'close').finally(() => running.delete(this.#child));
    this.#failed = this.#closed.then(() => {
      throw new Error(this.#lastLine);
    }) as Promise<never>;
    this.#failed.catch(() => undefined);
  }

  get pid(): number {
    return this.#child.pid ?? 0;
  }

  /**
   * Resolves with the first log line that matches `text`. Rejects with the last line if the server exits first. Must be
   * called right after the constructor.
   */
  waitForLine(text: RegExp): Promise<string> {
    const line = new Promise<string>(resolve => {
      createInterface({ input: this.#child.stderr! }).on('line', line => {
        this.#lastLine = line;
        if (text.test(line)) resolve(line);
      });
    });
    return Promise.race([line, this.#failed]);
  }

  async stop(): Promise<void> {
    this.#child.kill(this.#stopSignal);
    await this.#closed.catch(() => undefined);
  }
}
