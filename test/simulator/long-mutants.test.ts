/** Mutation test of the simulator: each injected bug is found by one of the expected checkers. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { packageRoot } from '../support/package-root.js';
import { MUTANTS } from './mutants.js';

const PROGRAM = join(packageRoot, 'dist', 'test', 'simulator', 'main.js');
/** Most mutants are found within ten runs. */
const MAX_RUNS = '1000';

for (const [name, { by, reproducer }] of Object.entries(MUTANTS)) {
  test(`the simulator finds the mutant: ${name}`, t => {
    const args = ['--mutant', name, '--count', reproducer === undefined ? MAX_RUNS : '1'];
    const { stdout, stderr } = spawnSync(process.execPath, [PROGRAM, ...args], { encoding: 'utf8' });
    const [found = stdout + stderr, checker] = /found by (.+) with seed \d+.*/.exec(stdout) ?? [];
    t.diagnostic(found);
    assert.ok((by as readonly (string | undefined)[]).includes(checker), found);
  });
}
