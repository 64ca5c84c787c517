/** File system helpers for the data directory. */
import { existsSync, mkdirSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { posixQuote } from '../../base/escape.js';
import { findErrorCode } from '../../runtime/file-errors.js';
import { platform } from '../../runtime/platform.js';

/** The directory that mkfs creates at the root of a volume. */
export const LOST_AND_FOUND = 'lost+found';

/** Creates a directory and its parents. Unlike mkdir's `recursive`, this does not hang below a path such as /proc. */
export function makeDirectories(path: string): void {
  if (existsSync(path)) return;
  const parent = dirname(path);
  if (parent !== path) makeDirectories(parent);
  try {
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    // Another process may have created it meanwhile.
    if (!existsSync(path)) throw error;
  }
}

/** Returns the cause of a failed file system call, for a message. */
export function describeFileError(error: unknown): string {
  const code = findErrorCode(error) ?? String(error);
  if (code === 'EDQUOT') return 'no space left in the quota of its disk';
  return code === 'ENOSPC' ? 'no space left on its disk' : code;
}

/**
 * Like {@link describeFileError}. For a denied access, adds this user and the owner of `path` or of its closest
 * existing parent: in a container they often differ.
 */
export function describeOwnership(error: unknown, path: string): string {
  const cause = describeFileError(error);
  const user = process.getuid?.();
  if (cause !== 'EACCES' || user === undefined) return cause;
  let existing = resolve(path);
  while (!existsSync(existing) && existing !== dirname(existing)) existing = dirname(existing);
  const { uid, mode } = statSync(existing);
  return `${cause} for user ${user} (${existing} has owner ${uid} and mode ${(mode & 0o777).toString(8)})`;
}

/** Returns `word` quoted, if the user's shell would otherwise split or expand it. */
export function shellQuote(word: string): string {
  if (platform.hasPosixShell) return posixQuote(word);
  // Only double quotes work in both cmd.exe and PowerShell.
  return /^[\w.:/\\-]+$/.test(word) ? word : `"${word.replaceAll('"', '""')}"`;
}
