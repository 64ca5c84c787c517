/**
 * The file that marks a cluster whose initial keys are not all loaded. It is durable before the cluster's description
 * exists, and is removed after the last key, so no interruption leaves a part of the keys unnoticed.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathExists } from '../../runtime/file-errors.js';
import { syncDirectory } from '../../runtime/file-sync.js';

export const INITIAL_KEYS_MARKER = '.kvorum-loading-keys';

export function awaitsInitialKeys(dataDir: string): boolean {
  return pathExists(join(dataDir, INITIAL_KEYS_MARKER));
}

/** Creates or removes the marker. The caller holds the directory's lock. */
export function setAwaitsInitialKeys(dataDir: string, awaits: boolean, durable: boolean): void {
  if (awaits === awaitsInitialKeys(dataDir)) return;
  const path = join(dataDir, INITIAL_KEYS_MARKER);
  if (awaits) writeFileSync(path, '', { mode: 0o600 });
  else rmSync(path);
  if (durable) syncDirectory(dataDir);
}
