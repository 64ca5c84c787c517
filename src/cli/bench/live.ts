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

export class LiveView {
  readonly #print: Printer;
  readonly #logs: boolean;
  #head = '';
  #timer: NodeJS.Timeout | undefined;
  #lastCount = 0;
  #lastMs = 0;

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
  measuring(progress: LoadProgress): void {
    if (!showsProgress()) return;
    this.#lastCount = progress.recorder.succeeded;
    this.#lastMs = performance.now();
    this.#timer = setInterval(() => this.#show(progress), SAMPLE_INTERVAL_MS);
  }

  /** Prints a line that stays on the screen. */
  log(line: string): void {
    this.#print.error(`${line}\n`);
  }

  end(): void {
    clearInterval(this.#timer);
    clearProgress();
  }

  #show({ recorder: { histogram, succeeded, failed }, schedule }: LoadProgress): void {
    const nowMs = performance.now();
    const rate = ((succeeded - this.#lastCount) * 1000) / (nowMs - this.#lastMs);
    this.#lastCount = succeeded;
    this.#lastMs = nowMs;
    const latencies = `p50 ${milliseconds(histogram.quantile(0.5))}  p99 ${milliseconds(histogram.quantile(0.99))}`;
    const statistics = `${count(rate)}/s${failed === 0 ? '' : `  ${plural(failed, 'error')}`}  ${latencies}`;
    showProgress(this.#head, statistics, schedule.progress(nowMs));
  }
}
