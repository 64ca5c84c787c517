/** Runs a workspace in a process that a test can kill. */
import type { TestContext } from 'node:test';
import { startCommand } from '../../support/command.js';
import { temporaryDirectoryVariables } from '../../support/platform.js';

/** Prints its process id, and runs until it is killed. */
export const WAITING_SCRIPT = 'console.log(process.pid); setInterval(() => {}, 1000);';

/**
 * Starts a process with `temporary` as its temporary directory, and resolves when it has run `body`. That code can use
 * `workspace`, and `start(script, options)`, which runs a script that prints its process id. `capabilities` imitates
 * another platform.
 */
export async function startOwner(t: TestContext, temporary: string, body: string, capabilities = {}) {
  const source = (name: string): string => JSON.stringify(new URL(`../../../src/${name}.js`, import.meta.url));
  const program = `
    import { mkdirSync } from 'node:fs';
    import { temporaryPath } from ${source('host/data/temporary')};
    import { Workspace } from ${source('host/workspace/workspace')};
    import { platform } from ${source('runtime/platform')};
    Object.assign(platform, ${JSON.stringify(capabilities)});
    const workspace = new Workspace('test');
    const pids = [];
    const start = async (script, options) =>
      pids.push(Number(await workspace.run([process.execPath, '-e', script], options).waitForLine(/^\\d+$/)));
    ${body}
    console.log(JSON.stringify(pids));
    process.stdin.resume();`;
  const env = temporaryDirectoryVariables(temporary);
  const owner = startCommand(t, process.execPath, ['--input-type=module', '-e', program], { env });
  return { owner, pids: JSON.parse(await owner.waitForLine(/^\[/, 'stdout')) as number[] };
}
