/** Type-checks a generated TypeScript test with `strict`, in a project that has kvorum installed. */
import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { generateTest } from '../../src/console/format/test-file.js';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { members, recording } from './recorded.js';

test('a recording exported as TypeScript compiles in strict mode', async t => {
  const directory = temporaryDirectory(t);
  await installPackage(directory, 'module', ['@types/node']);
  await writeFile(join(directory, 'recorded.mts'), generateTest('TypeScript', recording, members));
  const compiler = join(packageRoot, 'node_modules', 'typescript', 'bin', 'tsc');
  const options = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node'];
  await promisify(execFile)(process.execPath, [compiler, ...options, 'recorded.mts'], { cwd: directory });
});
