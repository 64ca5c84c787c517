import { invalidOption } from '../../base/start-error.js';

/** Returns the single file argument of a snapshot subcommand. Throws StartError. */
export function requireOneFile(subcommand: string, words: readonly string[]): string {
  const [file, ...others] = words;
  if (file === undefined || others.length > 0) throw invalidOption(`snapshot ${subcommand} takes one file`);
  return file;
}
