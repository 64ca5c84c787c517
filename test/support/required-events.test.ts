import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCommand } from './command.js';
import { EventCounts } from './required-events.js';

test('EventCounts lists the events that are below their minimum, or whose count is not a number', () => {
  const events = new EventCounts();
  events.count('twice');
  events.countAll(Object.entries({ twice: 1, zero: 0, invalid: Number.NaN }));
  assert.deepEqual(events.listMissing(['twice', 'zero', 'invalid', 'absent']), ['zero', 'invalid', 'absent']);
  assert.deepEqual([events.listMissing({ twice: 2 }), events.listMissing({ twice: 3 })], [[], ['twice']]);
});

const PROGRAM = `
  import { test } from 'node:test';
  import { requireEvents } from ${JSON.stringify(new URL('./required-events.js', import.meta.url))};
  for (const omitted of ['common', 'rare', 'none']) test(omitted, t => {
    const events = requireEvents(t, ['common'], ['rare']);
    for (const event of ['common', 'rare']) if (event !== omitted) events.count(event);
  });`;

for (const [SEEDS, required] of [
  ['', ['common']],
  ['many', ['common', 'rare']],
  ['1000-', ['common']],
  ['17', []],
] as const) {
  test(`with SEEDS=${SEEDS}, requireEvents requires ${required.join(' and ') || 'no'} events`, async () => {
    const args = ['--test-reporter=tap', '--input-type=module', '--eval', PROGRAM];
    const { stdout } = await runCommand(process.execPath, args, { env: { SEEDS } });
    assert.match(stdout, /^ok 3 - none$/m);
    assert.deepEqual(stdout.match(/(?<=^not ok \d - )\w+/gm) ?? [], required);
  });
}
