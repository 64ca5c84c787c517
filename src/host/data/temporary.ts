/**
 * Temporary directories, which are removed with their process: for clusters without a data directory, and for `kvorum
 * bench`. A killed process cannot remove its own, so the next process that makes one does. The lock in a directory
 * tells that it is temporary and whether its owner has ended.
 */
import { randomBytes } from 'node:crypto';
import { readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DirectoryLock } from './lock.js';

const prefix = 'kvorum-';
/** Processes of different containers may have the same id. */
const owner = `${process.pid}-${randomBytes(4).toString('hex')}`;

/** What only the temporary paths of this process begin with. `kind` is part of the name and ends with a hyphen. */
export function temporaryStem(kind = ''): string {
  return join(tmpdir(), `${prefix}${kind}${owner}`);
}

/** A new path for a temporary directory, which begins with the stem of its `kind`. */
export function temporaryPath(kind = ''): string {
  return `${temporaryStem(kind)}${randomBytes(4).toString('hex')}`;
}

let hasSwept = false;

/** Removes what killed processes have left, once per process. Never rejects; what cannot be removed stays. */
export async function sweepTemporaryDirectories(): Promise<void> {
  if (hasSwept) return;
  hasSwept = true;
  for (const name of await readdir(tmpdir()).catch(() => [])) {
    if (name.startsWith(prefix)) await removeAbandoned(join(tmpdir(), name)).catch(() => {});
  }
}

/** Removes a temporary directory whose owner has ended, and nothing else. */
async function removeAbandoned(directory: string): Promise<void> {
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
