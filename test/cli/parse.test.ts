/** The flag parser. long-random-etcdctl.test.ts compares it with Go's. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Flag, FlagKind, FlagTable } from '../../src/cli/args/flag.js';
import { parseArguments } from '../../src/cli/args/parse.js';
import { parseValue } from '../../src/cli/args/values.js';
import { FIELD_KINDS } from '../../src/lab/fields.js';

const INVALID = { code: 'KVORUM_INVALID_OPTION' };

const flags = {
  all: { kind: 'boolean', short: 'a', variable: 'ALL' },
  out: { kind: 'text', short: 'o', variable: 'OUT', conflictsWithVariable: true },
  size: { kind: 'integer', min: 1, max: 99, default: 5, variable: 'SIZE' },
  dir: { kind: 'text', isRepeatable: true },
} as const satisfies FlagTable;

const parse = (line: string, environment = {}) => parseArguments(line.split(' '), flags, { environment });

test('parseValue accepts the values that Go accepts, and no others', () => {
  const cases: readonly (readonly [FlagKind, valid: Record<string, unknown>, invalid: string[]])[] = [
    ['boolean', { 1: true, t: true, True: true, TRUE: true, 0: false, F: false, False: false }, ['yes', 'tRUE', '']],
    [
      'integer',
      { '+7': 7, '-0': 0, '010': 8, '0x1F': 31, '0b11': 3, '1_000': 1_000 },
      ['08', '1e3', '1.0', '1_', ' 1', ''],
    ],
    ['int64', { '9223372036854775807': 2n ** 63n - 1n }, ['9223372036854775808']],
    ['count', { '1e5': 100_000, '0x10': 16 }, ['1.5', '1e99', '']],
    ['number', { '.5': 0.5, '1e3': 1_000, '2.': 2 }, ['Infinity', '1e999', '1s', '']],
    [
      'duration',
      { '.5s': 500, '1.m': 60_000, '+1h1ms': 3_600_001, '-2s': -2_000, '-0': 0 },
      ['5', '1d', '.s', '1s-1s', '2562048h'],
    ],
  ];
  for (const [kind, valid, invalid] of cases) {
    const flag: Flag = { kind };
    for (const [text, value] of Object.entries(valid)) assert.equal(parseValue(flag, text), value, `${kind} ${text}`);
    for (const text of invalid) assert.equal(parseValue(flag, text), undefined, `${kind} ${text}`);
  }
});

test("the lab's durations have Go's syntax, and also days", () => {
  const texts = ['.5s', '1500us', '0', '1.5d1h', '-1s', '5', '1.2.3d'];
  const expected = [500, 2, 0, 37 * 3_600_000, undefined, undefined, undefined];
  assert.deepEqual(
    texts.map(text => FIELD_KINDS.milliseconds.parse([text])),
    expected,
  );
});

test('parseArguments reads long, short, combined and repeated flags between words', () => {
  for (const line of ['x --all --out=f y', '-ao f x y', 'x -aof y', '-a=1 -o=f x -- y', '--out g x y -a --out f']) {
    const { values, words } = parse(line);
    assert.deepEqual([values, words], [{ all: true, out: 'f', size: 5, dir: [] }, ['x', 'y']], line);
  }
  assert.deepEqual(parse('--dir a --dir=b').values.dir, ['a', 'b']);
  assert.deepEqual(parse('--all false - -- --all').words, ['false', '-', '--all']);
  assert.deepEqual(parseArguments(['x', '--', 'ls', '-l'], flags, { runsCommand: true }).command, ['ls', '-l']);
});

test('parseArguments rejects an unknown flag, and a missing or invalid value in any occurrence', () => {
  const lines = [
    '--constructor',
    '-x',
    '---all',
    '--out',
    '--out --all',
    '--all=yes',
    '--size=100',
    '--size=x --size=1',
  ];
  for (const line of lines) assert.throws(() => parse(line), INVALID, line);
});

test('a variable has the syntax of its flag, and applies only without the flag', () => {
  assert.deepEqual(parse('--size=2', { ALL: 'T', SIZE: '3', OUT: '' }).values, {
    all: true,
    out: undefined,
    size: 2,
    dir: [],
  });
  assert.equal(parse('--all=false', { ALL: '1' }).values.all, false);
  assert.throws(() => parse('x', { ALL: 'on' }), INVALID);
  assert.throws(() => parse('--out=f', { OUT: 'g' }), INVALID);
});
