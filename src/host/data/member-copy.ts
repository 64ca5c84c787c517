/** Disposable copies of a member's files. Opening a member writes to them: it locks, truncates and migrates. */
import { type BigIntStats, chmodSync, constants, copyFileSync, readdirSync, statSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { LOST_AND_FOUND, makeDirectories } from './files.js';

/** Receives the system error for a file or folder, which is then left out. */
type ErrorHandler = (error: Error) => void;

/**
 * Copies a member's directory, as clones where the file system supports them. Without `onError`, throws the first
 * system error.
 */
export function copyMemberFiles(from: string, to: string, onError?: ErrorHandler): void {
  const copy = (path: string): void => {
    const target = join(to, relative(from, path));
    makeDirectories(dirname(target));
    copyFileSync(path, target, constants.COPYFILE_FICLONE);
    // The original may be read-only.
    chmodSync(target, 0o600);
  };
  visitFiles(from + sep, copy, onError);
}

/** Returns a text that changes when a file in a member's directory does. */
export function fingerprintMemberFiles(directory: string): string {
  const lines: string[] = [];
  visitFiles(
    directory,
    (path, { size, mtimeNs }) => lines.push(`${path} ${size} ${mtimeNs}`),
    ({ message }) => lines.push(message),
  );
  return lines.join('\n');
}

/** Follows symbolic links, because a copied link would lead back to the original. */
function visitFiles(path: string, visit: (file: string, stats: BigIntStats) => void, onError?: ErrorHandler): void {
  try {
    const found = statSync(path, { bigint: true, throwIfNoEntry: false });
    if (found?.isFile()) visit(path, found);
    const names = found?.isDirectory() ? readdirSync(path) : [];
    for (const name of names) if (name !== LOST_AND_FOUND) visitFiles(join(path, name), visit, onError);
  } catch (error) {
    if (onError === undefined) throw error;
    onError(error as Error);
  }
}
