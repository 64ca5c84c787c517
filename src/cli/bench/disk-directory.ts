/** Moves the data of the default run to a disk. Several Linux distributions keep the temporary directory in memory. */
import { accessSync, constants } from 'node:fs';
import { tmpdir } from 'node:os';
import { findWorkingDirectory } from '../../runtime/base-directory.js';
import { isInMemory } from '../../runtime/file-systems.js';
import { platform } from '../../runtime/platform.js';
import { escapeLine } from '../terminal/escape.js';

/**
 * If the temporary directory of this process is in memory, replaces it with one on a disk, where the run's files are
 * cleaned up in the same way. Returns a note for the report if it has done so.
 */
export function moveTemporaryDirectoryToDisk(): string | undefined {
  const previous = tmpdir();
  if (!isInMemory(previous)) return undefined;
  const directory = [platform.diskTemporaryDirectory, findWorkingDirectory(), process.env.HOME].find(
    path => path && isWritableDisk(path),
  );
  if (directory === undefined) return undefined;
  process.env[platform.temporaryDirectoryVariable] = directory;
  return escapeLine(`The run kept its data in ${directory}, because the temporary directory ${previous} is in memory.`);
}

function isWritableDisk(directory: string): boolean {
  try {
    accessSync(directory, constants.W_OK | constants.X_OK);
    return isInMemory(directory) === false;
  } catch {
    return false;
  }
}
