/**
 * A running etcdctl process, with access to its output, its standard input and signals.
 *
 * Streaming commands (watch, lock, elect, keep-alive) run until they are stopped. There are no fixed sleeps: `shows`
 * resolves on the expected output, and rejects with all output if the command exits first or stays silent for too long.
 * Sessions that are still running when this process exits are killed.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { environmentWithout } from './server-process.js';
import { ETCDCTL_TIMEOUT_FLAGS, HANG_TIMEOUT_MS } from './timeouts.js';

export interface ControlOutput {
  readonly code: number | null;
  /** The signal that terminated the command, or null if it exited normally. */
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

const children = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});

export class ControlSession {
  readonly flags: readonly string[];
  readonly #child: ChildProcess;
  readonly #ended: Promise<ControlOutput>;
  #stdout = '';
  #stderr = '';
  /** stdout and stderr, interleaved in order of arrival. */
  #shown = '';
  /** Offset of the end of the last match of `shows`. */
  #position = 0;
  #over = false;
  #changed: () => void = () => {};

  /** Starts `control` with the endpoints and flags; without `input` its standard input stays open for `write`. */
  constructor(control: string, endpoints: string, flags: readonly string[], input?: string | null) {
    this.flags = flags;
    this.#child = spawn(control, [...ETCDCTL_TIMEOUT_FLAGS, `--endpoints=${endpoints}`, ...flags], {
      env: { ...environmentWithout('ETCDCTL_'), ETCDCTL_API: '3' },
      stdio: [input === null ? 'ignore' : 'pipe', 'pipe', 'pipe'],
    });
    children.add(this.#child);
    this.#child.stdin?.on('error', () => {}); // A command that fails early does not read its input.
    if (typeof input === 'string') this.#child.stdin?.end(input);
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.#stdout += text;
      this.#grow(text);
    });
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr += text;
      this.#grow(text);
    });
    this.#ended = new Promise((resolve, reject) => {
      this.#child.once('error', reject);
      this.#child.once('close', (code, signal) => {
        children.delete(this.#child);
        this.#over = true;
        this.#changed();
        resolve({ code, signal, stdout: this.#stdout, stderr: this.#stderr });
      });
    });
    this.#ended.catch(() => {}); // Callers of `ended` receive the error.
  }

  /** Resolves when the output after the last match matches `pattern`. */
  async shows(pattern: RegExp): Promise<RegExpExecArray> {
    for (;;) {
      const match = pattern.exec(this.#shown.slice(this.#position));
      if (match !== null) {
        this.#position += match.index + match[0].length;
        return match;
      }
      if (this.#over) throw new Error(`${this.#title()} exited without printing ${pattern}:\n${this.#shown}`);
      await new Promise<void>((resolve, reject) => {
        const silent = () =>
          reject(new Error(`${this.#title()} timed out before printing ${pattern}:\n${this.#shown}`));
        const timer = setTimeout(silent, HANG_TIMEOUT_MS);
        this.#changed = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  }

  /** True if the command has not printed anything yet. */
  get silent(): boolean {
    return this.#shown === '';
  }

  /** Writes to the command's standard input. */
  write(text: string): void {
    this.#child.stdin?.write(text);
  }

  /** Closes the command's standard input. */
  closeInput(): void {
    this.#child.stdin?.end();
  }

  /** Sends a signal and resolves when the command has exited. */
  async end(signal: NodeJS.Signals = 'SIGINT'): Promise<ControlOutput> {
    if (!this.#over) this.#child.kill(signal);
    return this.ended();
  }

  /** Resolves when the command has exited. On timeout, kills it and rejects. */
  async ended(): Promise<ControlOutput> {
    let late = false;
    const timer = setTimeout(() => {
      late = true;
      this.#child.kill('SIGKILL');
    }, HANG_TIMEOUT_MS);
    const output = await this.#ended;
    clearTimeout(timer);
    if (late) throw new Error(`${this.#title()} did not exit:\n${this.#shown}`);
    return output;
  }

  #grow(text: string): void {
    this.#shown += text;
    this.#changed();
  }

  #title(): string {
    return `etcdctl ${this.flags.join(' ')}`;
  }
}
