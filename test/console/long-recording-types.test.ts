/** Type-checks a generated TypeScript test with `strict`, in a project that has kvorum installed. */
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { generateTest } from '../../src/console/format/test-file.js';
import { installPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { createTempDirectory } from '../support/server-process.js';
import { members, recording } from './recorded.js';

test('a recording exported as TypeScript compiles in strict mode', async t => {
  const { path: directory, remove } = await createTempDirectory('kvorum-recording-');
  t.after(remove);
  await installPackage(directory, 'module', ['@types/node']);
  await writeFile(join(directory, 'recorded.mts'), generateTest('TypeScript', recording, members));
  const compiler = join(packageRoot, 'node_modules', 'typescript', 'bin', 'tsc');
  const options = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node'];
  await promisify(execFile)(process.execPath, [compiler, ...options, 'recorded.mts'], { cwd: directory });
});
