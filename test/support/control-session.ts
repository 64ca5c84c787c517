/**
 * A running etcdctl process, with access to its output, its standard input and signals.
 *
 * Streaming commands (watch, lock, elect, keep-alive) run until they are stopped. There are no fixed sleeps: `shows`
 * resolves on the expected output, and rejects with all output if the command exits first or stays silent for too long.
 * Sessions that are still running when this process exits are killed.
 */
import { type CommandResult, type RunningCommand, startCommand } from './command.js';
import { ETCDCTL_TIMEOUT_FLAGS } from './timeouts.js';

export class ControlSession {
  readonly flags: readonly string[];
  readonly #command: RunningCommand;
  /** stdout and stderr, interleaved in order of arrival. */
  #shown = '';
  /** Offset of the end of the last match of `shows`. */
  #position = 0;

  /** Starts `control` with the endpoints and flags; without `input` its standard input stays open for `write`. */
  constructor(control: string, endpoints: string, flags: readonly string[], input?: string | null) {
    this.flags = flags;
    const args = [...ETCDCTL_TIMEOUT_FLAGS, `--endpoints=${endpoints}`, ...flags];
    const options = { input: input === null ? '' : input };
    this.#command = startCommand(undefined, control, args, options);
    for (const stream of [this.#command.child.stdout, this.#command.child.stderr])
      stream.on('data', chunk => (this.#shown += chunk));
  }

  /** Resolves when the output after the last match matches `pattern`. */
  async shows(pattern: RegExp): Promise<RegExpExecArray> {
    const match = await this.#command.waitFor(`${pattern}`, () => pattern.exec(this.#shown.slice(this.#position)));
    this.#position += match.index + match[0].length;
    return match;
  }

  /** True if the command has not printed anything yet. */
  get silent(): boolean {
    return this.#shown === '';
  }

  /** Writes to the command's standard input. */
  write(text: string): void {
    this.#command.child.stdin.write(text);
  }

  /** Closes the command's standard input. */
  closeInput(): void {
    this.#command.child.stdin.end();
  }

  /** Sends a signal and resolves when the command has exited. */
  end(signal: NodeJS.Signals = 'SIGINT'): Promise<CommandResult> {
    return this.#command.stop(signal);
  }

  /** Resolves when the command has exited. On timeout, kills it and rejects. */
  ended(): Promise<CommandResult> {
    return this.#command.waitForExit();
  }
}
