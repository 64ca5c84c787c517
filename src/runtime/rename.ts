/** Renames files and directories, and replaces a file by a rename. */

import { closeSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { attempt } from './file-errors.js';
import { syncData } from './file-sync.js';
import { platform } from './platform.js';
import { sleepSync } from './sleep-sync.js';

/** Windows reports a path that another program has open with any of these codes. */
const BUSY_ERRORS = ['EPERM', 'EACCES', 'EBUSY'];
const RETRY_DELAYS_MS = [1, 5, 20, 50, 100, 200, 400, 800, 1_600];

/**
 * Like `renameSync`. Where an open file prevents a rename, retries for three seconds: a virus scanner or an indexer
 * opens every new file for a moment, and so does a command that reads it.
 */
export function renamePath(from: string, to: string): void {
  for (const delayMs of platform.movesOpenFiles ? [] : RETRY_DELAYS_MS) {
    try {
      renameSync(from, to);
      return;
    } catch (error) {
      if (!BUSY_ERRORS.includes((error as NodeJS.ErrnoException).code as string)) throw error;
      sleepSync(delayMs);
    }
  }
  renameSync(from, to);
}

/**
 * Replaces a file atomically with one that only its owner can read. `flush` syncs its content, but not its directory.
 * Concurrent writers each need their own `temporary` path. Throws the system error.
 */
export function replaceFile(path: string, text: string, { temporary = `${path}.new`, flush = false } = {}): void {
  // A file that a killed process has left would keep its permissions.
  rmSync(temporary, { force: true });
  try {
    const descriptor = openSync(temporary, 'wx', 0o600);
    try {
      writeFileSync(descriptor, text);
      if (flush) syncData(descriptor);
    } finally {
      closeSync(descriptor);
    }
    renamePath(temporary, path);
  } catch (error) {
    attempt(() => rmSync(temporary));
    throw error;
  }
}
