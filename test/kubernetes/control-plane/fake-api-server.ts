/** Shell scripts in place of kube-apiserver, for the tests that end before it would be ready. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { isAlive } from '../../../src/host/data/process-identity.js';
import { temporaryDirectory } from '../../support/directory.js';
import { eventually } from '../../support/wait.js';

/** Returns a directory for the option `binaries`, whose kube-apiserver runs `script`. */
export function createFakeApiServer(t: TestContext, script: string): string {
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, 'kube-apiserver'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  return directory;
}

/** A script that records its process id, and then neither becomes ready nor exits. */
export const HANGING_SCRIPT = 'echo $$ > "$0.new"; mv "$0.new" "$0.pid"; exec sleep 100000';

/** Resolves with the process id once {@link HANGING_SCRIPT} runs. */
export async function waitForFakeApiServer(directory: string): Promise<number> {
  const path = join(directory, 'kube-apiserver.pid');
  await eventually(() => existsSync(path));
  return Number(readFileSync(path, 'utf8'));
}

export function isRunning(pid: number): boolean {
  return isAlive({ pid, startTime: '' });
}
