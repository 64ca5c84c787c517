/** Runs the tests in examples/lab. The first line of each gives its command. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { KVORUM, runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { createGoModule } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

export const LAB_EXAMPLES = join(packageRoot, 'examples', 'lab');

interface ExampleOptions {
  /** Paths of programs that are not on the PATH. */
  readonly programs?: Readonly<Record<string, string>>;
}

/** Copies the example file `name` to a temporary directory and runs it against a cluster. */
export async function runExample(t: TestContext, name: string, { programs = {} }: ExampleOptions = {}): Promise<void> {
  const text = readFileSync(join(LAB_EXAMPLES, name), 'utf8');
  const words = /^.*: kvorum exec --lab -- (.*)/.exec(text)?.[1];
  assert.ok(words !== undefined, `the first line of ${name} must give its command`);
  const directory = temporaryDirectory(t);
  writeFileSync(join(directory, name), text);
  if (name.endsWith('.go')) createGoModule(directory);
  const bin = join(directory, 'bin');
  mkdirSync(bin);
  const kvorum = `#!/bin/sh\nexec '${process.execPath}' '${KVORUM}' "$@"\n`;
  writeFileSync(join(bin, 'kvorum'), kvorum, { mode: 0o755 });
  const [program = '', ...args] = words.split(' ');
  const env = { PATH: `${bin}:${process.env.PATH}` };
  const whole = ['exec', '--lab', '--', programs[program] ?? program, ...args];
  const { code, stdout, stderr } = await runKvorum(whole, { cwd: directory, env, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  assert.equal(code, 0, stdout + stderr);
}
