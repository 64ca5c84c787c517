/**
 * The interruption of a command by a signal. main.ts creates the one instance, and passes its `trap` to the command.
 *
 * Until the command calls `trap`, a signal has its default action and ends the process at once. A handler would delay
 * that during synchronous work, and most commands have nothing to clean up.
 */
import { constants } from 'node:os';

/**
 * A signal to a process group arrives a second time when npm forwards it. Signals within these times count as one. The
 * time for Ctrl-C allows for an npm that has been swapped out. Scripts rely on the shorter time.
 */
const DUPLICATE_CTRL_C_MS = 1_000;
const DUPLICATE_SIGNAL_MS = 200;

/** The reason of an {@link InterruptSignal}. */
class InterruptedError extends Error {
  readonly signal: NodeJS.Signals;
  /** The exit code that a shell reports for the signal. */
  readonly exitCode: number;

  constructor(signal: NodeJS.Signals) {
    super(`interrupted by ${signal}`);
    this.signal = signal;
    this.exitCode = 128 + constants.signals[signal];
  }
}

/** Aborted by the first SIGINT or SIGTERM. A second one ends the process. */
export interface InterruptSignal extends AbortSignal {
  readonly reason: InterruptedError;
}

interface TrapOptions {
  /** For a cleanup of child processes or files that has its own timeout: SIGHUP also starts it, and no signal ends it. */
  readonly alwaysCleansUp?: boolean;
  /** The process ends by the second signal itself, instead of running its exit handlers and exiting with a code. */
  readonly raisesSecondSignal?: boolean;
}

/** Makes the command responsible for its own end after a signal. A command calls it at most once. */
export type TrapSignals = (options?: TrapOptions) => InterruptSignal;

/** The {@link TrapSignals} of a command that does not own its process. */
export const trapNothing: TrapSignals = () => new AbortController().signal;

export class Interruption {
  readonly #controller = new AbortController();
  #options: TrapOptions = {};
  #firstAtMs: number | undefined;

  readonly trap: TrapSignals = (options = {}) => {
    this.#options = options;
    process.on('SIGINT', this.#onSignal).on('SIGTERM', this.#onSignal);
    if (options.alwaysCleansUp) process.on('SIGHUP', this.#onSignal);
    return this.#controller.signal;
  };

  /** Sends SIGTERM to this process, unless that would be a second signal. */
  terminate(): void {
    if (this.#firstAtMs === undefined) process.kill(process.pid, 'SIGTERM');
  }

  /** Restores the default actions after the command, unless a duplicate may still arrive. */
  release(): void {
    if (this.#firstAtMs !== undefined) return;
    for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.off(name, this.#onSignal);
  }

  readonly #onSignal = (name: NodeJS.Signals): void => {
    const reason = new InterruptedError(name);
    if (this.#firstAtMs === undefined) {
      this.#controller.abort(reason);
      // A duplicate waits while the listeners run, so their time does not count.
      this.#firstAtMs = performance.now();
      return;
    }
    const isDuplicate =
      performance.now() - this.#firstAtMs < (name === 'SIGINT' ? DUPLICATE_CTRL_C_MS : DUPLICATE_SIGNAL_MS);
    if (isDuplicate || this.#options.alwaysCleansUp) return;
    if (this.#options.raisesSecondSignal) process.off(name, this.#onSignal).kill(process.pid, name);
    else process.exit(reason.exitCode);
  };
}
