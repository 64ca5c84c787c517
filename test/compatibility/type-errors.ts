/** Type-checks the tests of an earlier release against the current declarations. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../platform/tools.js';
import { runCommand } from '../support/command.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { compilerOf } from './release-tree.js';

const RELEASE_TYPES = 'dist/release-types';

/**
 * Returns the errors that the tests in the release tree `root` have only with the current declarations. Some tests use
 * internal members, so they have errors with the release's own published declarations too.
 */
export async function findNewTypeErrors(root: string): Promise<string[]> {
  run([process.execPath, compilerOf(root), '--project', 'src', '--outDir', RELEASE_TYPES, '--noCheck'], { cwd: root });
  const [before, now] = await Promise.all([listErrors(root, RELEASE_TYPES), listErrors(root, 'dist/types')]);
  const locationOf = (error: string): string => error.slice(0, error.indexOf(':'));
  const known = new Set(before.map(locationOf));
  return now.filter(error => !known.has(locationOf(error)));
}

async function listErrors(root: string, typesFolder: string): Promise<string[]> {
  const project = join(root, `${typesFolder}.json`);
  const types = join(root, typesFolder);
  const paths = { kvorum: [`${types}/index.d.ts`], 'kvorum/*': [`${types}/*/index.d.ts`] };
  writeFileSync(project, JSON.stringify({ extends: '../tsconfig.json', compilerOptions: { noEmit: true, paths } }));
  const args = [compilerOf(root), '--project', project, '--pretty', 'false'];
  const { code, stdout, stderr } = await runCommand(process.execPath, args, {
    cwd: root,
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
  const errors = stdout.split(/\n(?! )/).filter(error => error.startsWith('test/'));
  assert.ok(code === 0 || errors.length > 0, `tsc failed before it checked the tests:\n${stdout}${stderr}`);
  return errors;
}
