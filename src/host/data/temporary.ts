/**
 * Temporary directories, which are removed with their process: for clusters without a data directory, and for
 * workspaces. A killed process cannot remove its directories, so the next process that creates one does. The lock in a
 * directory shows that it is temporary and whether its owner has exited.
 */
import { randomBytes } from 'node:crypto';
import { readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { DirectoryLock } from './lock.js';

const NAME_PREFIX = 'kvorum-';
/** Processes of different containers may have the same id. */
const OWNER_ID = `${process.pid}-${randomBytes(4).toString('hex')}`;

/** Returns the prefix that is unique to this process's temporary paths. `kind` is part of it and ends with a hyphen. */
export function temporaryPathPrefix(kind = ''): string {
  return resolve(tmpdir(), `${NAME_PREFIX}${kind}${OWNER_ID}`);
}

/** Returns a new path for a temporary directory, which begins with the prefix of its `kind`. */
export function temporaryPath(kind = ''): string {
  return `${temporaryPathPrefix(kind)}${randomBytes(4).toString('hex')}`;
}

let hasSwept = false;

/** Calls {@link removeAbandonedDirectories}, once per process. */
export async function sweepTemporaryDirectories(): Promise<void> {
  if (hasSwept) return;
  hasSwept = true;
  await removeAbandonedDirectories();
}

/** Removes the directories of killed processes. Never rejects; skips what it cannot remove. */
export async function removeAbandonedDirectories(): Promise<void> {
  for (const name of await readdir(tmpdir()).catch(() => [])) {
    if (name.startsWith(NAME_PREFIX)) await removeAbandoned(join(tmpdir(), name)).catch(() => {});
  }
}

/** Removes `directory` only if it is temporary and its owner has exited. */
export async function removeAbandoned(directory: string): Promise<void> {
  const lock = DirectoryLock.takeAbandoned(directory);
  if (lock === undefined) return;
  try {
    for (const name of await readdir(directory)) {
      if (!DirectoryLock.isLock(name)) await rm(join(directory, name), { recursive: true });
    }
  } catch (error) {
    lock.abandon();
    throw error;
  }
  lock.release(directory);
  await rm(directory, { recursive: true });
}
