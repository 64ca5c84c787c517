/** Temporary directories that do not outlive their test. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { platform } from '../../src/runtime/platform.js';

/** The name of Node's compile cache in the temporary directory. */
export const COMPILE_CACHE = 'node-compile-cache';

interface DirectoryOptions {
  /** The start of the directory's name. */
  readonly prefix?: string;
  /** @default the system's temporary directory */
  readonly parent?: string | undefined;
}

const directories = new Set<string>();

process.once('exit', () => {
  for (const directory of directories) removeDirectory(directory);
});

/**
 * Creates a directory. It is removed after the last hook of `t`, when the servers that use it have stopped. Without
 * `t`, it is removed when this process exits.
 */
export function temporaryDirectory(
  t?: TestContext,
  { prefix = 'kvorum-test-', parent = tmpdir() }: DirectoryOptions = {},
): string {
  const directory = mkdtempSync(join(parent, prefix));
  directories.add(directory);
  t?.signal.addEventListener('abort', () => removeDirectory(directory), { once: true });
  return directory;
}

/** Removes a directory now. Windows refuses while a server uses it; the removal is then repeated at the exit. */
export function removeDirectory(path: string): void {
  try {
    // A process that was just killed may still create a file.
    rmSync(path, { recursive: true, force: true, maxRetries: 3 });
    directories.delete(path);
  } catch (error) {
    if (platform.movesOpenFiles) throw error;
    directories.add(path);
  }
}

/** Lists a directory that a process had as TMPDIR, without the compile cache that Node.js 22 and later keep there. */
export function listTemporaryFiles(directory: string): string[] {
  return readdirSync(directory).filter(name => name !== COMPILE_CACHE);
}
