/**
 * Helpers for tests that depend on the operating system. A test that needs a certain one is skipped elsewhere:
 *
 *     test('…', needsLinux('reads /proc'), () => { … });
 *     test('…', { ...needsPosix('sends SIGSTOP'), timeout }, () => { … });
 */
import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { platform } from '../../src/runtime/platform.js';

interface SkipOption {
  readonly skip: string | false;
}

/** `reason` says what the test does, such as `reads /proc`. */
export function needsLinux(reason: string): SkipOption {
  return { skip: process.platform !== 'linux' && `needs Linux: ${reason}` };
}

/** For signals, `sh`, file modes, unix sockets and symbolic links. */
export function needsPosix(reason: string): SkipOption {
  return { skip: process.platform === 'win32' && `needs Linux or macOS: ${reason}` };
}

/** A directory that not even root can create. */
export const IMPOSSIBLE_PATH = join(process.platform === 'linux' ? '/proc' : process.execPath, 'nowhere');

/** Checks the permissions of a file or directory. Windows has no such modes, so there it only has to exist. */
export function assertMode(path: string, mode: number): void {
  const found = statSync(path).mode & 0o777;
  if (process.platform !== 'win32') assert.equal(found.toString(8), mode.toString(8), path);
}

/**
 * Returns the command for a Node.js to which file modes apply. Root keeps its user id, and so can read the checkout,
 * but loses the capabilities that override the modes.
 */
export function unprivilegedNodeCommand(): [program: string, ...args: string[]] {
  if (process.getuid?.() !== 0) return [process.execPath];
  return ['setpriv', '--bounding-set=-dac_override,-dac_read_search,-fowner', process.execPath];
}

/** Changes capabilities for the duration of a test. Affects the modules in dist/src of this thread, not the bundles. */
export function imitatePlatform(t: TestContext, capabilities: Partial<typeof platform>): void {
  const original = { ...platform };
  Object.assign(platform, capabilities);
  t.after(() => void Object.assign(platform, original));
}

/** Returns the variables that make `path` a process's temporary directory on every system. */
export function temporaryDirectoryVariables(path: string): NodeJS.ProcessEnv {
  return { TMPDIR: path, TEMP: path, TMP: path };
}

/** Returns the command for the npm that started this process, if any. On Windows, `npm` is a batch file. */
export function npmCommand(): [program: string, ...args: string[]] {
  const script = process.env.npm_execpath;
  return script?.endsWith('npm-cli.js') ? [process.execPath, script] : ['npm'];
}
