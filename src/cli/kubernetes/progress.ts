/**
 * The progress of a download, on standard error. A terminal gets a bar, and a log at most one line per second.
 *
 *     [########------------]  40 %  20.1 MB of 50.2 MB
 */
import { ERASE_LINE, megabytes, type Printer, ProgressLine } from '../terminal/printer.js';

const BAR_CELLS = 30;
const DRAW_INTERVAL_MS = 100;

export class DownloadProgress {
  readonly #print: Printer;
  readonly #columns: number | undefined;
  readonly #lines: ProgressLine;
  #drawnAtMs: number | undefined;

  /** `columns` is the width of the terminal, or undefined without one. */
  constructor(print: Printer, columns: number | undefined) {
    this.#print = print;
    this.#columns = columns;
    this.#lines = new ProgressLine(print, 'downloading');
  }

  report(doneBytes: number, totalBytes: number | undefined): void {
    if (this.#columns === undefined) {
      this.#lines.report(doneBytes, totalBytes ?? 0);
      return;
    }
    const nowMs = performance.now();
    if (doneBytes !== totalBytes && nowMs - (this.#drawnAtMs ?? -Infinity) < DRAW_INTERVAL_MS) return;
    this.#drawnAtMs = nowMs;
    // Leave the last column empty, because some terminals wrap after it.
    const width = this.#columns - 1;
    const line = totalBytes ? formatBar(doneBytes, totalBytes, width) : megabytes(doneBytes);
    this.#print.error(ERASE_LINE + line.slice(0, width));
  }

  end(): void {
    if (this.#drawnAtMs !== undefined) this.#print.error(ERASE_LINE);
  }
}

function formatBar(doneBytes: number, totalBytes: number, width: number): string {
  const share = Math.min(1, doneBytes / totalBytes);
  const total = megabytes(totalBytes);
  const percent = String(Math.floor(100 * share)).padStart(3);
  const figures = `${percent} %  ${megabytes(doneBytes).padStart(total.length)} of ${total}`;
  const cells = Math.min(BAR_CELLS, width - figures.length - '[] '.length);
  return cells <= 0 ? figures : `[${'#'.repeat(Math.floor(share * cells)).padEnd(cells, '-')}] ${figures}`;
}
