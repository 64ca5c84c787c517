/** Mutation test of the client's simulation: each injected bug is found by one of the expected checks. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { runCommand } from '../../support/command.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';
import { CLIENT_MUTANTS } from './mutants.js';

const PROGRAM = join(import.meta.dirname, 'main.js');
/** A change of the client or the simulation can alter a recorded run. The search then continues with the next seeds. */
const MAX_RUNS = '200';

for (const [name, { by }] of Object.entries(CLIENT_MUTANTS)) {
  test(`the client's simulation finds the mutant: ${name}`, async t => {
    // In a single run, the optimizing compiler takes more CPU time than it saves.
    const args = ['--no-opt', PROGRAM, '--mutant', name, '--count', MAX_RUNS];
    const { stdout, stderr } = await runCommand(process.execPath, args, { timeoutMs: SLOW_STEP_TIMEOUT_MS });
    const remedy = `record the seed that this command finds: npm run simulate:client -- --mutant '${name}' --count 5000`;
    const [found = `${stdout}${stderr}${remedy}`, check] = /seed \d+ failed: (\w+):.*/.exec(stdout) ?? [];
    t.diagnostic(found);
    assert.ok((by as readonly (string | undefined)[]).includes(check), found);
  });
}
