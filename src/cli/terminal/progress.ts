/**
 * The progress line of the commands, on standard error. Only a terminal without a JSON log gets it.
 *
 *     downloading  [########------------]  40 % of 50.2 MB
 *
 * main.ts clears the line before a command prints, and when the command ends.
 */
import type { ClusterOptions } from '../../host/config/options.js';
import { realClock } from '../../runtime/real-clock.js';
import { escapeLine } from './escape.js';
import { megabytes, type Printer } from './printer.js';

/** Returns to the first column and erases the line. */
const ERASE_LINE = '\r\x1b[K';
const DRAW_INTERVAL_MS = 100;
const LOG_INTERVAL_MS = 1_000;
const BAR_CELLS = { min: 5, max: 20 } as const;

let drawn: { readonly label: string; readonly atMs: number } | undefined;
let hasJsonLog = false;

/** Turns the progress off if the log of these options may write JSON to the terminal. */
export function hideProgressForJsonLog({ logFormat, logOutputs = ['default'] }: ClusterOptions): void {
  hasJsonLog =
    logFormat === 'json' && logOutputs.some(output => /^(default$|stderr$|stdout$|\/dev\/|\/proc\/)/.test(output));
}

/** Whether standard error gets progress and the reports of waits. */
export function showsProgress(): boolean {
  return process.stderr.isTTY && !hasJsonLog;
}

/** Redraws the line, at once for a new label and otherwise at a limited rate. `share`, from 0 to 1, adds a bar. */
export function showProgress(label: string, detail = '', share?: number): void {
  const atMs = realClock.nowMs();
  if (!showsProgress() || (drawn?.label === label && atMs - drawn.atMs < DRAW_INTERVAL_MS)) return;
  drawn = { label, atMs };
  // Leave the last column empty, because some terminals wrap after it.
  const width = (process.stderr.columns || 80) - 1;
  const cells = Math.min(BAR_CELLS.max, width - `${label}  []  ${detail}`.length);
  const hasBar = share !== undefined && cells >= BAR_CELLS.min;
  const bar = hasBar ? `[${'#'.repeat(Math.round(Math.min(1, share) * cells)).padEnd(cells, '-')}]` : '';
  process.stderr.write(ERASE_LINE + escapeLine([label, bar, detail].filter(Boolean).join('  ')).slice(0, width));
}

export function clearProgress(): void {
  if (drawn !== undefined) process.stderr.write(ERASE_LINE);
  drawn = undefined;
}

/** Shows `label`, and returns the function that adds the number of keys so far. */
export function trackKeys(label: string): (done: number, total?: number) => void {
  showProgress(label);
  return (done, total) => showProgress(label, `${done}${total === undefined ? '' : ` of ${total}`} keys`);
}

/** Returns the function that shows the bytes of a transfer. Without a terminal, it prints a line per second instead. */
export function trackBytes(label: string, print: Printer): (doneBytes: number, totalBytes?: number) => void {
  let printedAtMs = realClock.nowMs();
  return (doneBytes, totalBytes) => {
    if (!totalBytes) return showProgress(label, megabytes(doneBytes));
    const detail = `${Math.floor((100 * doneBytes) / totalBytes)} % of ${megabytes(totalBytes)}`;
    showProgress(label, detail, doneBytes / totalBytes);
    if (process.stderr.isTTY || doneBytes >= totalBytes || realClock.nowMs() - printedAtMs < LOG_INTERVAL_MS) return;
    printedAtMs = realClock.nowMs();
    print.error(`${label}: ${detail}\n`);
  };
}
