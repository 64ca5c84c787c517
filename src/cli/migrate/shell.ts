/** Command lines for a POSIX shell, in the generated files. */
import { posixQuote } from '../../base/escape.js';

/** Returns `--name value`, or `--name=value` if the value looks like a flag. */
export function formatFlag(name: string, value: string): string {
  return `--${name}${value.startsWith('-') ? '=' : ' '}${posixQuote(value)}`;
}
