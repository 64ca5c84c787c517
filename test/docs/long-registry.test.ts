/** The example of docs/client.md that uses a namespace, a mirror, stm and tryLock. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { readOutput } from '../support/command.js';
import { packageRoot } from '../support/package-root.js';

test('the tests of the registry example pass', async () => {
  const file = join(packageRoot, 'examples', 'registry', 'registry.test.js');
  assert.match(await readOutput(process.execPath, ['--test', '--test-reporter=tap', file]), /^# pass 3$/m);
});
