/** Runs the test that the console generates from a recording, in every language. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { chmod, mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { transform } from 'esbuild';
import { LANGUAGES, type Language } from '../../src/console/format/recording.js';
import { generateTest } from '../../src/console/format/test-file.js';
import { packageRoot } from '../support/package-root.js';
import { requirePython } from '../support/peers.js';
import { createTempDirectory } from '../support/server-process.js';
import { members, recording } from './recorded.js';

const run = promisify(execFile);

for (const language of LANGUAGES) {
  test(`a recording runs as ${language}`, async t => {
    const text = generateTest(language, recording, members);
    assert.match(text, /m3 leads term 3, 1\.3 s later/);
    const { path: directory } = await createTempDirectory('kvorum-recording-');
    await programs[language](text, directory, t);
  });
}

type Run = (text: string, directory: string, t: Parameters<typeof requirePython>[0]) => Promise<void>;

const programs: Readonly<Record<Language, Run>> = {
  Shell: async (text, directory) => {
    await writeFile(join(directory, 'test.sh'), text);
    await underLab(directory, ['sh', join(directory, 'test.sh')]);
  },
  TypeScript: async (text, directory) => {
    // Its types are checked by long-recording-types.test.ts.
    await mkdir(join(directory, 'node_modules'));
    await symlink(packageRoot, join(directory, 'node_modules', 'kvorum'));
    await writeFile(join(directory, 'recorded.mjs'), (await transform(text, { loader: 'ts' })).code);
    // Remove this runner's context variable; with it, the nested runner would not print its report.
    const { NODE_TEST_CONTEXT: _, ...env } = process.env;
    const { stdout } = await run(process.execPath, ['--test', 'recorded.mjs'], { cwd: directory, env }).catch(
      (error: { stdout: string }) => error,
    );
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
  const kvorum = join(packageRoot, 'dist', 'lib', 'src', 'cli', 'main.js');
  await writeFile(join(directory, 'kvorum'), `#!/bin/sh\nexec '${process.execPath}' '${kvorum}' "$@"\n`);
  await chmod(join(directory, 'kvorum'), 0o755);
  const env = { ...process.env, PATH: `${directory}${delimiter}${process.env.PATH}` };
  await run('kvorum', ['exec', '--lab', '--', ...command], { env });
}
