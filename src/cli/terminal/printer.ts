/** The output of a command. */

/** Returns to the first column and erases the line. */
export const ERASE_LINE = '\r\x1b[K';

/** Standard output and standard error. */
export interface Printer {
  /** Whether standard output is a terminal. */
  readonly isTerminal?: boolean;
  out(text: string): void;
  /** Writes binary data to standard output. If absent, the caller does not need such output. */
  outBytes?(bytes: Uint8Array): void;
  error(text: string): void;
}

/** Prints the progress of a long operation, at most once per second and only after the first second. */
export class ProgressLine {
  readonly #print: Printer;
  readonly #label: string;
  #printedAtMs = performance.now();

  constructor(print: Printer, label: string) {
    this.#print = print;
    this.#label = label;
  }

  report(doneBytes: number, totalBytes: number): void {
    const nowMs = performance.now();
    if (doneBytes >= totalBytes || nowMs - this.#printedAtMs < 1_000) return;
    this.#printedAtMs = nowMs;
    const percent = Math.floor((100 * doneBytes) / totalBytes);
    this.#print.error(`${this.#label}: ${percent} % of ${megabytes(totalBytes)}\n`);
  }
}

/** Formats a size as `12.3 MB`. */
export function megabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}
