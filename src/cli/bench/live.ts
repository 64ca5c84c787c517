/**
 * The progress line of a run. It is redrawn several times per second and truncated to the terminal's width.
 *
 *     embedded  put, 100 clients  [####----]  38,411/s  p50 2.11 ms  p99 7.80 ms
 */

import { plural } from '../../base/prose.js';
import type { LoadProgress } from '../../load/driver.js';
import { ERASE_LINE, type Printer } from '../terminal/printer.js';
import { count, milliseconds } from './numbers.js';

const DRAW_INTERVAL_MS = 200;
const BAR_CELLS = { min: 5, max: 20 } as const;

/** Returns the current width of the terminal in columns, or undefined without a terminal. */
type Width = () => number | undefined;

export class LiveView {
  readonly #print: Printer;
  readonly #width: Width;
  readonly #logs: boolean;
  #head = '';
  #timer: NodeJS.Timeout | undefined;
  #lastCount = 0;
  #lastMs = 0;

  /** With `logs`, a run without a terminal prints a line for each measurement. */
  constructor(print: Printer, width: Width, logs = false) {
    this.#logs = logs;
    this.#print = print;
    this.#width = width;
  }

  /** Shows the start of a measurement, while connections, leases and keys are being set up. */
  begin(labels: readonly string[]): void {
    this.#head = labels.filter(label => label !== '').join('  ');
    this.#draw(`${this.#head}  preparing`);
    if (this.#logs && this.#width() === undefined) this.#print.error(`  ${this.#head}\n`);
  }

  /** Starts to show the progress of the measured phase. */
  measuring(progress: LoadProgress): void {
    if (this.#width() === undefined) return;
    this.#lastCount = progress.recorder.succeeded;
    this.#lastMs = performance.now();
    this.#timer = setInterval(() => this.#show(progress), DRAW_INTERVAL_MS);
  }

  /** Prints a line that stays on the screen. */
  log(line: string): void {
    this.#draw('');
    this.#print.error(`${line}\n`);
  }

  end(): void {
    clearInterval(this.#timer);
    this.#draw('');
  }

  #show({ recorder: { histogram, succeeded, failed }, schedule }: LoadProgress): void {
    const nowMs = performance.now();
    const rate = ((succeeded - this.#lastCount) * 1000) / (nowMs - this.#lastMs);
    this.#lastCount = succeeded;
    this.#lastMs = nowMs;
    const latencies = `p50 ${milliseconds(histogram.quantile(0.5))}  p99 ${milliseconds(histogram.quantile(0.99))}`;
    const statistics = `  ${count(rate)}/s${failed === 0 ? '' : `  ${plural(failed, 'error')}`}  ${latencies}`;
    // Leave the last column empty, because some terminals wrap after it.
    const available = (this.#width() ?? 0) - this.#head.length - statistics.length - '  []'.length - 1;
    const cells = Math.min(BAR_CELLS.max, available);
    const bar = '#'.repeat(Math.round(schedule.progress(nowMs) * Math.max(0, cells))).padEnd(cells, '-');
    this.#draw(`${this.#head}${cells < BAR_CELLS.min ? '' : `  [${bar}]`}${statistics}`);
  }

  #draw(line: string): void {
    // Return to the first column and erase the line.
    const width = this.#width();
    if (width !== undefined) this.#print.error(ERASE_LINE + line.slice(0, width - 1));
  }
}
