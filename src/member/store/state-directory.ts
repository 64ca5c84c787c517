/**
 * The directories of a member's state. The log names the current generation. A received snapshot is written as the next
 * generation and becomes current in the log transaction that names it. Any other `state-<n>` is left over from a crash
 * or from an earlier generation.
 */
import { join } from 'node:path';
import type { Files } from './files.js';

const PATTERN = /^state-(\d+)$/;

/** The directory of a state generation. */
export function stateDirectory(directory: string, generation: number): string {
  return join(directory, `state-${generation}`);
}

/** Removes every state directory except the current one. No environment in them may be open. */
export function removeOtherStateDirectories(files: Files, directory: string, currentGeneration: number): void {
  for (const name of files.list(directory)) {
    const match = PATTERN.exec(name);
    if (match !== null && Number(match[1]) !== currentGeneration) files.remove(join(directory, name));
  }
}
