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

test('the real clock fails with a code under fake timers if sockets do not reveal the Timeout class', async () => {
  const script = `
    require('node:timers').setTimeout = function fake() {};
    require('node:net').Socket.prototype.setTimeout = function () { return this; };
    import(process.argv[1]).catch(error => console.log(error.code));`;
  const realClock = new URL('../../src/runtime/real-clock.js', import.meta.url).href;
  assert.equal(await readOutput(process.execPath, ['-e', script, realClock]), 'KVORUM_UNSUPPORTED_ENVIRONMENT\n');
});

test('a module of Node that loadBuiltIn loads under fake timers uses the real ones', async () => {
  const script = `
    import(process.argv[1]).then(({ loadBuiltIn }) => {
      require('node:timers').setTimeout = globalThis.setTimeout = function fake() { throw new Error('a fake timer'); };
      const { execFile } = loadBuiltIn('node:child_process');
      execFile(process.execPath, ['-e', 'process.stdin.resume()'], { timeout: 1 }, error => console.log(error.killed));
    });`;
  const builtIn = new URL('../../src/runtime/built-in.js', import.meta.url).href;
  assert.equal(await readOutput(process.execPath, ['-e', script, builtIn]), 'true\n');
});
