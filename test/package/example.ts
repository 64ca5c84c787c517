/** Installs the packed package into a copy of an example with npm. */
import assert from 'node:assert/strict';
import { cp, rename } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { CommandResult } from '../support/command.js';
import { runCommand } from '../support/command.js';
import { packPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

/** Left by a developer who ran the example in place. */
const GENERATED_FILES = ['node_modules', 'package-lock.json', 'kvorum.tgz'];

/** Removes the variables of the npm that runs this test, which would point an inner npm to this checkout. */
export const NPM_VARIABLES: NodeJS.ProcessEnv = {
  ...Object.fromEntries(
    Object.keys(process.env)
      .filter(name => /^(npm_|INIT_CWD$)/i.test(name))
      .map(name => [name, undefined]),
  ),
  npm_config_update_notifier: 'false',
};

/** Runs npm, which must succeed, and returns its output. */
export async function npm(
  cwd: string,
  args: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<CommandResult> {
  const env = { ...NPM_VARIABLES, NO_COLOR: '1', ...variables };
  const result = await runCommand('npm', args, { cwd, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  assert.equal(result.code, 0, `npm ${args.join(' ')}\n${result.stdout}${result.stderr}`);
  return result;
}

/** Copies `examples/NAME` of `root` to `directory`, and installs its dependencies. */
export async function installExample(name: string, directory: string, root = packageRoot): Promise<void> {
  const filter = (path: string): boolean => !GENERATED_FILES.includes(basename(path));
  await cp(join(root, 'examples', name), directory, { recursive: true, filter });
  await rename(await packPackage(directory), join(directory, 'kvorum.tgz'));
  await npm(directory, ['install', '--include=dev', '--prefer-offline', '--no-audit', '--no-fund']);
}
