/**
 * The progress line of a run. It is redrawn several times per second and truncated to the terminal's width.
 *
 *     put  embedded  100 clients  [####----]  38,411/s  p50 2.11 ms  p99 7.80 ms
 */
import type { LoadProgress } from '../../load/unary-load.js';
import type { Printer } from '../arguments.js';
import type { BenchPlan } from './flags.js';
import { count, milliseconds } from './numbers.js';

const DRAW_INTERVAL_MS = 200;
const BAR_CELLS = { min: 5, max: 20 } as const;

/** Returns the current width of the terminal in columns, or undefined without a terminal. */
type Width = () => number | undefined;

export class LiveView {
  readonly #print: Printer;
  readonly #width: Width;
  readonly #plan: BenchPlan;
  #head = '';
  #timer: NodeJS.Timeout | undefined;
  #lastCount = 0;
  #lastMs = 0;

  constructor(print: Printer, width: Width, plan: BenchPlan) {
    this.#print = print;
    this.#width = width;
    this.#plan = plan;
  }

  /** Shows the start of a run, while connections, leases and keys are being set up. */
  begin(target: string, clients: number): void {
    this.#head = `${this.#plan.operation}  ${target}  ${clients} client${clients === 1 ? '' : 's'}`;
    this.#draw(`${this.#head}  warming up`);
  }

  /** Starts to show the progress of the measured phase. */
  measuring(progress: LoadProgress): void {
    if (this.#width() === undefined) return;
    this.#lastCount = progress.histogram.count;
    this.#lastMs = performance.now();
    this.#timer = setInterval(() => this.#show(progress), DRAW_INTERVAL_MS);
  }

  end(): void {
    clearInterval(this.#timer);
    this.#draw('');
  }

  #show({ histogram, failed, fromMs }: LoadProgress): void {
    const nowMs = performance.now();
    const rate = ((histogram.count - this.#lastCount) * 1000) / (nowMs - this.#lastMs);
    this.#lastCount = histogram.count;
    this.#lastMs = nowMs;
    const { total, seconds } = this.#plan;
    const share = Math.min(1, total === undefined ? (nowMs - fromMs) / 1000 / seconds : histogram.count / total);
    const errors = Object.values(failed).reduce((sum, more) => sum + more, 0);
    const latencies = `p50 ${milliseconds(histogram.quantile(0.5))}  p99 ${milliseconds(histogram.quantile(0.99))}`;
    const statistics = `  ${count(rate)}/s  ${latencies}${errors === 0 ? '' : `  ${count(errors)} errors`}`;
    // Leave the last column empty, because some terminals wrap after it.
    const available = (this.#width() ?? 0) - this.#head.length - statistics.length - '  []'.length - 1;
    const cells = Math.min(BAR_CELLS.max, available);
    const bar = '#'.repeat(Math.round(share * Math.max(0, cells))).padEnd(cells, '-');
    this.#draw(`${this.#head}${cells < BAR_CELLS.min ? '' : `  [${bar}]`}${statistics}`);
  }

  #draw(line: string): void {
    // Return to the first column and erase the line.
    const width = this.#width();
    if (width !== undefined) this.#print.error(`\r\x1b[K${line.slice(0, width - 1)}`);
  }
}
