/** The examples of docs/failures.md: each fails with its bug and passes when it is fixed, and chaos finds two of them. */
import assert from 'node:assert/strict';
import { copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { KVORUM, runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { packageRoot } from '../support/package-root.js';
import { createGoModule, requirePeer, requirePython } from '../support/peers.js';
import { seeds } from '../support/seeds.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { pages } from './pages.js';

const EXAMPLES = join(packageRoot, 'examples', 'failures');
/** Even on an overloaded machine, about every second seed finds a bug. */
const SEEDS_TO_FIND_MAX = 30;

type Version = 'buggy' | 'fixed';

async function runNode(version: Version, args: readonly string[], cwd = EXAMPLES, variables: NodeJS.ProcessEnv = {}) {
  const options = { cwd, env: { ...variables, VERSION: version }, timeoutMs: SLOW_STEP_TIMEOUT_MS };
  const { code, stdout, stderr } = await runCommand(process.execPath, args, options);
  return { code, output: stdout + stderr };
}

function runUnderChaos(version: Version, check: string, seed: number) {
  const flags = ['--chaos', '--seed', String(seed)];
  return runNode(version, [KVORUM, 'exec', ...flags, '--', process.execPath, 'workload.js', check]);
}

async function assertFailsUntilFixed(
  command: readonly string[],
  failure: RegExp,
  cwd: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<void> {
  const args = [KVORUM, 'exec', '--lab', '--', ...command];
  const buggy = await runNode('buggy', args, cwd, variables);
  assert.equal(buggy.code, 1, buggy.output);
  assert.match(buggy.output, failure);
  const fixed = await runNode('fixed', args, cwd, variables);
  assert.equal(fixed.code, 0, fixed.output);
}

test('every program in the guide is an excerpt of the examples', () => {
  const withoutIndentation = (text: string): string => text.replace(/^[ \t]+/gm, '');
  const files = readdirSync(EXAMPLES).map(name => withoutIndentation(readFileSync(join(EXAMPLES, name), 'utf8')));
  const blocks = pages.find(({ path }) => path === 'docs/failures.md')?.blocks ?? [];
  const excerpts = blocks.filter(({ settings }) => settings.get('not-run') === 'file');
  assert.notEqual(excerpts.length, 0);
  for (const { location, text } of excerpts) {
    assert.ok(
      files.some(file => file.includes(withoutIndentation(text))),
      location,
    );
  }
});

test("the four bugs fail their assertions with kvorum's client and etcd3, and their fixes pass", async () => {
  const args = ['--test', '--test-reporter=tap', 'failures.test.js'];
  const buggy = await runNode('buggy', args);
  assert.match(buggy.output, /^# pass 0\n# fail 8$/m);
  assert.equal(buggy.output.match(/^ {2}code: 'ERR_ASSERTION'$/gm)?.length, 8, buggy.output);
  const fixed = await runNode('fixed', args);
  assert.match(fixed.output, /^# pass 8\n# fail 0$/m);
});

test('the retried increment in Go is applied twice until it is fixed', async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const directory = temporaryDirectory(t);
  const name = 'increment_test.go';
  copyFileSync(join(EXAMPLES, name), join(directory, name));
  createGoModule(directory);
  await assertFailsUntilFixed(['go', 'test'], /the counter is 2, expected 1/, directory);
});

test('the read-modify-write race in Python loses a write until it is fixed', async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  const command = [python, '-m', 'unittest', 'test_add'];
  await assertFailsUntilFixed(command, /\['ann'\] != \['bob', 'ann'\]/, EXAMPLES, { PYTHONDONTWRITEBYTECODE: '1' });
});

describe('exec --chaos', { concurrency: 4 }, () => {
  for (const check of ['counter', 'lock']) {
    test(`finds the bug of the ${check} workload`, async (t: TestContext) => {
      for (let seed = 1; seed <= SEEDS_TO_FIND_MAX; seed++) {
        const { code, output } = await runUnderChaos('buggy', check, seed);
        if (code === 0) continue;
        assert.match(output, /ERR_ASSERTION/);
        return t.diagnostic(`found with seed ${seed}`);
      }
      assert.fail(`no seed up to ${SEEDS_TO_FIND_MAX} found the bug`);
    });

    for (const seed of seeds(1, 1)) {
      test(`passes the fixed ${check} workload with seed ${seed}`, async () => {
        const { code, output } = await runUnderChaos('fixed', check, seed);
        assert.equal(code, 0, output);
        assert.match(output, /passed with [1-9]\d* faults/);
      });
    }
  }
});
