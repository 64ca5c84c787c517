/** Command lines for a POSIX shell, in the generated files. */

/** Returns `word` quoted, if a shell would otherwise split or expand it. */
export function quoteWord(word: string): string {
  return /^[\w%+,./:@-][\w%+,./:=@-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}

/** Returns `--name value`, or `--name=value` if the value looks like a flag. */
export function formatFlag(name: string, value: string): string {
  return `--${name}${value.startsWith('-') ? '=' : ' '}${quoteWord(value)}`;
}
