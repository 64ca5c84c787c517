/** Makes users' text safe to print: a terminal would interpret its control characters. */
import { utf8Decode } from '../../base/bytes.js';
import type { Printer } from '../arguments.js';
import { quote } from '../control/go-text.js';

/** Control characters, line separators, and the characters that reverse the direction of text. */
const CONTROL = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/** Replaces control characters with escapes such as `\x1b`. The result is one line. */
export function escapeLine(text: string): string {
  return text.replace(CONTROL, character => quote(Buffer.from(character)).slice(1, -1));
}

/** Like {@link escapeLine}, but keeps newlines and tabs. */
export function escapeText(text: string): string {
  return text.replace(/[^\n\t]+/g, escapeLine);
}

/** Returns bytes as one line: as text if they are UTF-8, and otherwise with `\xff` for each invalid byte. */
export function escapeBytes(bytes: Uint8Array): string {
  const text = utf8Decode(bytes);
  return text === undefined ? quote(bytes).slice(1, -1) : escapeLine(text);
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
