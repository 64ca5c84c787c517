/** Makes users' text safe to print: a terminal would interpret its control characters. */
import { escapeBytes, escapeLine } from '../../base/escape.js';
import type { Printer } from './printer.js';

export { escapeBytes, escapeLine };

/** Like {@link escapeLine}, but keeps newlines and tabs. */
export function escapeText(text: string): string {
  return text.replace(/[^\n\t]+/g, escapeLine);
}

/** Returns a printer that escapes what it prints on a terminal. Output to a pipe or a file is unchanged. */
export function escapeOnTerminal(print: Printer): Printer {
  if (print.isTerminal !== true) return print;
  return {
    ...print,
    out: text => print.out(escapeText(text)),
    outBytes: bytes => print.out(escapeBytes(bytes)),
    error: text => print.error(escapeText(text)),
  };
}
