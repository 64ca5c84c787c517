/**
 * The text of a run's progress line.
 *
 *     embedded  put, 100 clients  [####----]  38,411/s  p50 2.11 ms  p99 7.80 ms
 */

import { plural } from '../../base/prose.js';
import type { LoadProgress } from '../../load/driver.js';
import type { Printer } from '../terminal/printer.js';
import { clearProgress, showProgress, showsProgress } from '../terminal/progress.js';
import { count, milliseconds } from './numbers.js';

const SAMPLE_INTERVAL_MS = 200;
const START = { succeeded: 0, elapsedMs: 0 };

export class LiveView {
  readonly #print: Printer;
  readonly #logs: boolean;
  #head = '';
  #timer: NodeJS.Timeout | undefined;
  #last = START;

  /** With `logs`, a run without a terminal prints a line for each measurement. */
  constructor(print: Printer, logs = false) {
    this.#logs = logs;
    this.#print = print;
  }

  /** Shows the start of a measurement, while connections, leases and keys are being set up. */
  begin(labels: readonly string[]): void {
    this.#head = labels.filter(label => label !== '').join('  ');
    showProgress(`${this.#head}  preparing`);
    if (this.#logs && !showsProgress()) this.#print.error(`  ${this.#head}\n`);
  }

  /** Starts to show the progress of the measured phase. */
  measuring(readProgress: () => LoadProgress | undefined): void {
    if (!showsProgress()) return;
    this.#last = START;
    this.#timer = setInterval(() => this.#show(readProgress()), SAMPLE_INTERVAL_MS);
  }

  /** Prints a line that stays on the screen. */
  log(line: string): void {
    this.#print.error(`${line}\n`);
  }

  end(): void {
    clearInterval(this.#timer);
    clearProgress();
  }

  #show(progress: LoadProgress | undefined): void {
    // The process of a script may not have reported since the last time.
    if (progress === undefined || progress.elapsedMs === this.#last.elapsedMs) return;
    const { elapsedMs, share, succeeded, failed, p50Ms, p99Ms } = progress;
    const rate = ((succeeded - this.#last.succeeded) * 1000) / (elapsedMs - this.#last.elapsedMs);
    this.#last = progress;
    const latencies = `p50 ${milliseconds(p50Ms)}  p99 ${milliseconds(p99Ms)}`;
    const statistics = `${count(rate)}/s${failed === 0 ? '' : `  ${plural(failed, 'error')}`}  ${latencies}`;
    showProgress(this.#head, statistics, share);
  }
}
