/** Joins the lines of a large output, because each write to standard output is a system call. */
import type { Printer } from './printer.js';

const BATCH_BYTES = 256 * 1024;
/** The UTF-8 of one UTF-16 code unit. */
const CHARACTER_BYTES_MAX = 3;

/** A printer whose output appears at the latest when `drain` is called. */
export type BatchingPrinter = Printer & Required<Pick<Printer, 'drain'>>;

/** Returns a printer that writes to `print` in batches. A terminal gets every text at once, so that it can be escaped. */
export function batchOutput(print: Printer): BatchingPrinter {
  if (print.isTerminal === true) return { ...print, drain: async () => await print.drain?.() };
  let batch = Buffer.allocUnsafe(BATCH_BYTES);
  let length = 0;
  const flush = (): void => {
    if (length > 0) print.outBytes?.(batch.subarray(0, length));
    // The stream keeps the bytes until it has written them.
    batch = batch.subarray(length);
    length = 0;
  };
  const reserve = (bytes: number): void => {
    if (length + bytes <= batch.length) return;
    flush();
    batch = Buffer.allocUnsafe(Math.max(bytes, BATCH_BYTES));
  };
  return {
    ...print,
    out(text) {
      reserve(text.length * CHARACTER_BYTES_MAX);
      length += batch.write(text, length);
    },
    outBytes(bytes) {
      reserve(bytes.length);
      batch.set(bytes, length);
      length += bytes.length;
    },
    async drain() {
      flush();
      await print.drain?.();
    },
  };
}
