/** `kvorum exec --lab` fails a command whose rule has never fired. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runKvorum } from '../support/command.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';

/** Runs `body` under `exec --lab`. Returns the exit code, followed by the keys of the rules that are reported. */
async function runScript(body: string, ...flags: string[]): Promise<unknown[]> {
  const script = `
    const { origin, password } = new URL(process.env.KVORUM_LAB);
    const post = async (path, body) => {
      const headers = { authorization: 'Bearer ' + password };
      const response = await fetch(origin + path, { method: 'POST', headers, body: JSON.stringify(body) });
      return response.ok ? await response.json() : undefined;
    };
    const lab = async (action, body = {}) => (await post('/lab/' + action, body)) ?? process.exit(99);
    const inject = key => lab('inject', { key, delayMs: 1 });
    const put = key => post('/v3/kv/put', { key: btoa(key) }).catch(() => undefined);
    ${body}`;
  const command = [process.execPath, '--input-type=module', '-e', script];
  const args = ['exec', '--lab', '--members=1', ...NO_ELECTIONS_FLAGS, ...flags, '--', ...command];
  const { code, stderr } = await runKvorum(args);
  return [code, ...(stderr.match(/(?<=has never fired: \{ )[^,]+/g) ?? [])];
}

test('exec --lab exits with 1 for the rules that have never fired, however they have ended', async () => {
  const script = `
    for (const action of ['heal', 'reset', 'clear-rules']) { await inject(action); await lab(action); }
    await inject('left');`;
  assert.deepEqual(await runScript(script), [1, "key: 'heal'", "key: 'reset'", "key: 'clear-rules'", "key: 'left'"]);
});

test('exec --lab reports the unfired rule of a failed command, and keeps its exit code', async () => {
  assert.deepEqual(await runScript("await inject('left'); process.exitCode = 7;"), [7, "key: 'left'"]);
});

test('exec --lab passes if each rule has fired or is removed, also after a heal', async () => {
  const script = `
    await inject('fired'); await put('fired');
    const { rule } = await inject('removed'); await lab('heal'); await lab('remove-rule', { rule });`;
  assert.deepEqual(await runScript(script), [0]);
});

test("under --chaos, exec --lab checks only the command's rules, from which chaos takes no request", async () => {
  // This seed fails the first write that reaches its rule. Its next rules are pending at the heal and at the exit.
  const script = `
    for (let count = 0; count < 20; count++) { await inject('k' + count); await put('k' + count); }
    if (await put('other')) process.exit(98);
    await lab('heal');`;
  const chaos = ['--chaos', '--seed=5'];
  assert.deepEqual(await runScript(script, ...chaos), [0]);
  assert.deepEqual(await runScript(`${script} await inject('left');`, ...chaos), [1, "key: 'left'"]);
});
