/** Runs a test that the console has generated, as its first lines tell the user to. */
import assert from 'node:assert/strict';
import { chmod, mkdir, symlink, writeFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import type { TestContext } from 'node:test';
import { transform } from 'esbuild';
import type { Language } from '../../src/console/format/recording.js';
import { KVORUM, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { requirePython } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

/** Runs a generated test, and asserts that it passes. */
export async function assertPasses(t: TestContext, language: Language, text: string): Promise<void> {
  const result = await runTest(t, language, text);
  if (result !== undefined) assert.equal(result.code, 0, `${text}\n${result.stdout}\n${result.stderr}`);
}

/** Runs a generated test. Resolves with undefined if the test was skipped. */
export async function runTest(t: TestContext, language: Language, text: string) {
  const cwd = temporaryDirectory(t);
  const options = { cwd, timeoutMs: SLOW_STEP_TIMEOUT_MS };
  if (language === 'TypeScript') {
    await mkdir(join(cwd, 'node_modules'));
    await symlink(packageRoot, join(cwd, 'node_modules', 'kvorum'));
    await writeFile(join(cwd, 'recorded.mjs'), (await transform(text, { loader: 'ts' })).code);
    const result = await runCommand(process.execPath, ['--test', 'recorded.mjs'], options);
    assert.match(result.stdout, /tests 1\n/);
    return result;
  }
  const interpreter = language === 'Shell' ? 'sh' : requirePython(t);
  if (interpreter === undefined) return undefined;
  await writeFile(join(cwd, 'recorded'), text);
  await writeFile(join(cwd, 'kvorum'), `#!/bin/sh\nexec '${process.execPath}' '${KVORUM}' "$@"\n`);
  await chmod(join(cwd, 'kvorum'), 0o755);
  const env = { PATH: `${cwd}${delimiter}${process.env.PATH}` };
  const flags = /^# kvorum exec (.*) -- /m.exec(text)?.[1]?.split(' ') ?? [];
  return await runCommand('kvorum', ['exec', ...flags, '--', interpreter, 'recorded'], { ...options, env });
}
