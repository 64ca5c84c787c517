/**
 * The directories of a member's state. The log records the current generation. A received snapshot is written as the
 * next generation and becomes current in the log transaction that references it. Any other `state-<n>` is left over
 * from a crash or from an earlier generation.
 */
import { join } from 'node:path';
import { isStateFolder } from '../../base/format.js';
import type { Files } from './files.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

/** The directory of a state generation. */
export function stateDirectory(directory: string, generation: number): string {
  return join(directory, `state-${generation}`);
}

/**
 * Removes every state directory except the current one. No environment in them may be open. Throws StorageError
 * `inconsistent`, and removes nothing, if only others exist: the log may be an older copy, and one of them the good
 * state.
 */
export function removeOtherStateDirectories(files: Files, directory: string, currentGeneration: number): void {
  const current = stateDirectory(directory, currentGeneration);
  const found = files
    .list(directory)
    .filter(isStateFolder)
    .map(name => join(directory, name));
  if (found.length > 0 && !found.includes(current)) {
    const text = `the log in ${directory} belongs to ${current}, which is missing; the log or ${found[0]} is an older copy`;
    throw new StorageError(StorageErrorKind.Inconsistent, text);
  }
  for (const path of found) if (path !== current) files.remove(path);
}
