import assert from 'node:assert/strict';
import * as readline from 'node:readline';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Prng } from '../../../src/base/prng.js';
import { startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEvents } from '../../support/required-events.js';
import { fewOrMany } from '../../support/seeds.js';

const RUNS = fewOrMany(4, 20);
const CHILD = fileURLToPath(new URL('kill-child.js', import.meta.url));

test('acknowledged entries survive repeated kill -9', async context => {
  const directory = temporaryDirectory(context);
  const prng = new Prng(11);
  let acknowledged = 0;
  for (let run = 0; run < RUNS; run += 1) {
    const writer = startCommand(context, process.execPath, [CHILD, directory]);
    let reportsLeft = 1 + prng.nextBelow(200);
    let opened = false;
    for await (const line of readline.createInterface({ input: writer.child.stdout })) {
      const index = Number(line.replace('open ', ''));
      if (!opened) {
        assert.ok(line.startsWith('open '), line);
        assert.ok(index >= acknowledged, `run ${run}: the log ends at ${index}, ${acknowledged} was acknowledged`);
        opened = true;
      }
      acknowledged = index;
      reportsLeft -= 1;
      if (reportsLeft === 0) writer.kill('SIGKILL');
    }
    const { signal, stderr } = await writer.waitForExit();
    assert.ok(opened, `run ${run} did not open: ${stderr}`);
    assert.equal(signal, 'SIGKILL', stderr);
  }
  requireEvents(context, { 'acknowledged entries': RUNS * 50 + 1 }).count('acknowledged entries', acknowledged);
});
