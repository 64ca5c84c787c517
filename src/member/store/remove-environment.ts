/** Removes the files of a closed environment. */
import { close, openSync, rmSync, statSync } from 'node:fs';
import { platform } from '../../runtime/platform.js';
import { dataFileIn } from './disk.js';

/** Freeing a file's blocks and cached pages takes up to a second per gigabyte, which is too long for a turn. */
const LARGE_FILE_BYTES = 32 << 20;

/**
 * Removes `directory` at once. A large data file is open meanwhile, so the system frees its space only when Node's
 * thread pool closes it.
 */
export function removeEnvironment(directory: string): void {
  const descriptor = platform.movesOpenFiles ? openIfLarge(dataFileIn(directory)) : undefined;
  try {
    rmSync(directory, { recursive: true, force: true });
  } finally {
    if (descriptor !== undefined) close(descriptor, () => {});
  }
}

function openIfLarge(file: string): number | undefined {
  try {
    return statSync(file).size >= LARGE_FILE_BYTES ? openSync(file, 'r') : undefined;
  } catch {
    // Without a descriptor the removal is only slower.
    return undefined;
  }
}
