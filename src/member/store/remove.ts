/** Removes files without waiting until their space is free. */
import { close, openSync, rmSync, statSync } from 'node:fs';
import { platform } from '../../runtime/platform.js';

/** Freeing a file takes up to a second per gigabyte, and waits for its pending writes. That is too long for a turn. */
const LARGE_FILE_BYTES = 1 << 20;

/**
 * Removes a file or a directory at once, if it exists. If `file`, which is `target` or in it, is large, it is open
 * meanwhile, so the system frees its space only when Node's thread pool closes it.
 */
export function removePath(target: string, file = target): void {
  const descriptor = platform.movesOpenFiles ? openIfLarge(file) : undefined;
  try {
    rmSync(target, { recursive: true, force: true });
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
