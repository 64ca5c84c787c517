/** The host does not depend on the globals that tests replace. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';

const program = fileURLToPath(new URL('./globals-program.js', import.meta.url));

for (const moment of ['before', 'after']) {
  test(`a cluster works with fake timers, clocks and random numbers installed ${moment} the import`, async () => {
    const { stdout } = await promisify(execFile)(process.execPath, [program, moment], { timeout: HANG_TIMEOUT_MS });
    assert.equal(stdout, 'done\n');
  });
}
