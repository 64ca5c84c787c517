/** Mutation test of the simulator: each injected bug is found by one of the expected checkers, in its recorded run. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../support/command.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { MUTANTS } from './mutants.js';

const PROGRAM = join(import.meta.dirname, 'main.js');
/** A change of the simulator can alter a recorded run. Most mutants are then found within ten further seeds. */
const MAX_RUNS = '200';

for (const [name, { by }] of Object.entries(MUTANTS)) {
  test(`the simulator finds the mutant: ${name}`, async t => {
    // In a single run, the optimizing compiler takes more CPU time than it saves.
    const args = ['--no-opt', PROGRAM, '--mutant', name, '--count', MAX_RUNS];
    const { stdout, stderr } = await runCommand(process.execPath, args, { timeoutMs: SLOW_STEP_TIMEOUT_MS });
    const remedy = `record the seed that this command finds: npm run simulate -- --mutant '${name}' --count 50000`;
    const [found = `${stdout}${stderr}${remedy}`, checker] = /found by (.+) with seed \d+.*/.exec(stdout) ?? [];
    t.diagnostic(found);
    assert.ok((by as readonly (string | undefined)[]).includes(checker), found);
  });
}
