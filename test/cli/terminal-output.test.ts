/** What commands print on a terminal: tables, colors, escaped text, and the changes of a cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { stripVTControlCharacters } from 'node:util';
import { ChangeReporter } from '../../src/cli/start/events.js';
import { alignColumns, createPaint, formatTable } from '../../src/cli/terminal/style.js';
import type { HealthMember } from '../../src/lab/health.js';

test('FORCE_COLOR, NO_COLOR and the kind of output decide on colors, in that order', () => {
  const cases: readonly (readonly [isTerminal: boolean, environment: NodeJS.ProcessEnv, hasColors: boolean])[] = [
    [true, {}, true],
    [false, {}, false],
    [true, { NO_COLOR: '1' }, false],
    [true, { NO_COLOR: '' }, true],
    [true, { TERM: 'dumb' }, false],
    [true, { FORCE_COLOR: '0' }, false],
    [false, { FORCE_COLOR: '1', NO_COLOR: '1' }, true],
  ];
  for (const [isTerminal, environment, hasColors] of cases) {
    assert.equal(createPaint(isTerminal, environment)('red', 'a') !== 'a', hasColors, JSON.stringify(environment));
  }
});

test('a table is aligned with colors and with escaped text', () => {
  const rows = [
    [{ text: 'a\nb', color: 'red' } as const, 7, 'x'],
    ['\u202e', 1234, ''],
  ];
  const lines = formatTable(['key', 'n', 'rest'], rows, createPaint(true, {})).map(stripVTControlCharacters);
  assert.deepEqual(lines, ['KEY        N  REST', 'a\\nb       7  x', '\\u202e  1234  -']);
});

test('tables are aligned with wide characters, emoji and combining marks', () => {
  const rows = ['旗標', '👩‍👩‍👧', 'e\u0301', '🇯🇵a'].map(key => [key, 'x']);
  const aligned = ['旗標  x', '👩‍👩‍👧    x', 'e\u0301     x', '🇯🇵a   x'];
  assert.deepEqual(formatTable(['key', 'n'], rows, createPaint(false, {})), ['KEY   N', ...aligned]);
  assert.deepEqual(
    alignColumns(rows, [0]).map(cells => cells.join('  ')),
    aligned,
  );
});

test('members and elections are reported at once, and the health once it is stable', () => {
  const state = (leader: string | null, term: number, down = '') => ({
    members: ['m1', 'm2', 'm3'].map(
      (name): HealthMember =>
        name === down
          ? { name, state: 'down', role: null, term: 1, leader: null }
          : { name, state: 'running', role: name === leader ? 'leader' : 'follower', term, leader },
    ),
  });
  const reporter = new ChangeReporter(state('m1', 1), createPaint(false, {}));
  const repeat = (input: ReturnType<typeof state>) => Array.from({ length: 30 }, () => reporter.report(input)).flat();
  assert.deepEqual(repeat(state('m1', 1)), []);
  assert.deepEqual(reporter.report(state(null, 1, 'm1')), ['m1, the leader, is down']);
  assert.deepEqual(reporter.report(state('m2', 2, 'm1')), ['m2 was elected leader for term 2']);
  assert.deepEqual(repeat(state('m2', 2, 'm1')), ['degraded: m2 leads term 2, but m1 is down.']);
  assert.deepEqual(repeat(state('m2', 2)), ['m1 is running', 'healthy: m2 leads term 2.']);
});
