/** Runs everything.py, which calls every route in the OpenAPI description. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';
import { requirePython } from '../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';
import { STABLE_ELECTIONS, startTestLab } from './lab-fixture.js';

test('every lab route can be used from Python', async t => {
  const python = requirePython(t);
  if (python === undefined) return;
  const { lab } = await startTestLab(t, STABLE_ELECTIONS);
  const script = join(packageRoot, 'test', 'lab', 'everything.py');
  assert.equal(
    await readOutput(python, [script], { env: { KVORUM_LAB: lab.variable }, timeoutMs: SLOW_STEP_TIMEOUT_MS }),
    '',
  );
});
