import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as readline from 'node:readline';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Prng } from '../../../src/base/prng.js';
import { fewOrMany } from '../../support/seeds.js';
import { temporaryDirectory } from './support.js';

const RUNS = fewOrMany(4, 20);
const CHILD = fileURLToPath(new URL('kill-child.js', import.meta.url));

test('acknowledged entries survive repeated kill -9', async context => {
  const directory = await temporaryDirectory(context);
  const prng = new Prng(11);
  let acknowledged = 0;
  for (let run = 0; run < RUNS; run += 1) {
    const child = spawn(process.execPath, [CHILD, directory], { stdio: ['ignore', 'pipe', 'pipe'] });
    context.after(() => child.kill('SIGKILL'));
    const exited = once(child, 'exit');
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', text => {
      stderr += text;
    });
    let reportsLeft = 1 + prng.nextBelow(200);
    let opened = false;
    for await (const line of readline.createInterface({ input: child.stdout })) {
      const index = Number(line.replace('open ', ''));
      if (!opened) {
        assert.ok(line.startsWith('open '), line);
        assert.ok(index >= acknowledged, `run ${run}: the log ends at ${index}, ${acknowledged} was acknowledged`);
        opened = true;
      }
      acknowledged = index;
      reportsLeft -= 1;
      if (reportsLeft === 0) child.kill('SIGKILL');
    }
    await exited;
    assert.ok(opened, `run ${run} did not open: ${stderr}`);
    assert.equal(child.signalCode, 'SIGKILL', stderr);
  }
  assert.ok(acknowledged > RUNS * 50, 'the runs were too short to be meaningful');
});
