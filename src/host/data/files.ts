/** File system helpers for the data directory. */
import { existsSync, mkdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { posixQuote } from '../../base/escape.js';
import { attempt, findErrorCode, isMissingPath } from '../../runtime/file-errors.js';
import { platform } from '../../runtime/platform.js';
import { replaceFile } from '../../runtime/rename.js';

/** The directory that mkfs creates at the root of a volume. */
export const LOST_AND_FOUND = 'lost+found';

export type FileContent = Readonly<Record<string, unknown>>;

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

/** Resolves the links and the spelling of a path, whose end may not exist yet. */
export function toRealPath(path: string): string {
  const parent = dirname(path);
  const real = attempt(() => realpathSync.native(path));
  return real ?? (parent === path ? path : join(toRealPath(parent), basename(path)));
}

/** Whether two paths lead to the same place now, also through a link or a bind mount. They need not exist. */
export function isSamePath(left: string, right: string): boolean {
  if (toRealPath(left) === toRealPath(right)) return true;
  const [ofLeft, ofRight] = [left, right].map(path => attempt(() => statSync(path, { bigint: true })));
  // Some network drives report the inode 0 for all files.
  return Boolean(ofLeft?.ino) && ofLeft?.ino === ofRight?.ino && ofLeft?.dev === ofRight?.dev;
}

/** Returns the unchecked properties in a file; undefined if it is missing. Throws if it is not readable or not JSON. */
export function readJsonFile(path: string): FileContent | undefined {
  try {
    return Object(JSON.parse(readFileSync(path, 'utf8')));
  } catch (error) {
    if (isMissingPath(error)) return undefined;
    throw error;
  }
}

/** Replaces a JSON file atomically with one that only its owner can read. Does not sync it. Throws the system error. */
export function writePrivateFile(path: string, value: object): void {
  replaceFile(path, `${JSON.stringify(value, undefined, 2)}\n`);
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
