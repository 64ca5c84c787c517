/** The host does not depend on the globals that tests replace. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { readOutput } from '../support/command.js';

const program = fileURLToPath(new URL('./globals-program.js', import.meta.url));

for (const moment of ['before', 'after']) {
  test(`a cluster works with fake timers, clocks and random numbers installed ${moment} the import`, async () => {
    assert.equal(await readOutput(process.execPath, [program, moment]), 'done\n');
  });
}
