/** Runs the test that the console generates from a recording, in every language, and checks its types. */
import assert from 'node:assert/strict';
import { chmod, mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import { transform } from 'esbuild';
import { LANGUAGES, type Language } from '../../src/console/format/recording.js';
import { generateTest } from '../../src/console/format/test-file.js';
import { KVORUM, readOutput, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { installPackage } from '../support/installed-package.js';
import { packageRoot } from '../support/package-root.js';
import { requirePython } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { members, recording } from './recorded.js';

for (const language of LANGUAGES) {
  test(`a recording runs as ${language}`, async t => {
    const text = generateTest(language, recording, members);
    assert.match(text, /m3 leads term 3, 1\.3 s later/);
    await programs[language](text, temporaryDirectory(t), t);
  });
}

type Run = (text: string, directory: string, t: Parameters<typeof requirePython>[0]) => Promise<void>;

const programs: Readonly<Record<Language, Run>> = {
  Shell: async (text, directory) => {
    await writeFile(join(directory, 'test.sh'), text);
    await underLab(directory, ['sh', join(directory, 'test.sh')]);
  },
  TypeScript: async (text, directory) => {
    await mkdir(join(directory, 'node_modules'));
    await symlink(packageRoot, join(directory, 'node_modules', 'kvorum'));
    await writeFile(join(directory, 'recorded.mjs'), (await transform(text, { loader: 'ts' })).code);
    const { stdout } = await runCommand(process.execPath, ['--test', 'recorded.mjs'], { cwd: directory });
    assert.match(stdout, /pass 1\n/, stdout);
  },
  Python: async (text, directory, t) => {
    const python = requirePython(t);
    if (python === undefined) return;
    await writeFile(join(directory, 'recorded.py'), text);
    await underLab(directory, [python, join(directory, 'recorded.py')]);
  },
};

/** Runs `kvorum exec --lab -- COMMAND` with `kvorum` on the PATH. */
async function underLab(directory: string, command: readonly string[]): Promise<void> {
  await writeFile(join(directory, 'kvorum'), `#!/bin/sh\nexec '${process.execPath}' '${KVORUM}' "$@"\n`);
  await chmod(join(directory, 'kvorum'), 0o755);
  const env = { PATH: `${directory}${delimiter}${process.env.PATH}` };
  await readOutput('kvorum', ['exec', '--lab', '--', ...command], { env });
}

test('a recording exported as TypeScript compiles in strict mode', async t => {
  const directory = temporaryDirectory(t);
  await installPackage(directory, 'module', ['@types/node']);
  await writeFile(join(directory, 'recorded.mts'), generateTest('TypeScript', recording, members));
  const compiler = join(packageRoot, 'node_modules', 'typescript', 'bin', 'tsc');
  const options = ['--noEmit', '--strict', '--module', 'nodenext', '--target', 'es2022', '--types', 'node'];
  await readOutput(process.execPath, [compiler, ...options, 'recorded.mts'], {
    cwd: directory,
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
});
