/** The comparison of two values. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { diffValues } from '../../../src/console/format/diff.js';

/** Returns the format and up to 50 lines, with the changed part of a line in angle brackets. */
function compare(before: string | Buffer, after: string | Buffer, format: 'JSON' | 'Text' | 'Hex' = 'JSON'): string[] {
  const diff = diffValues({ bytes: Buffer.from(before) }, { bytes: Buffer.from(after) }, format);
  if (diff === undefined) return [];
  const lines = diff.formatLines(50);
  assert.equal(lines.length, Math.min(50, diff.lineCount));
  return [
    diff.format,
    ...lines.map(
      ({ sign, parts: [head, changed, tail = ''] }) => `${sign}${head}${changed ? `<${changed}>` : ''}${tail}`,
    ),
  ];
}

test('diffValues keeps the lines of both texts in order, and finds no difference between identical values', () => {
  assert.deepEqual(compare('a\nb\nc\nd', 'a\nc\nx\nd\ne'), ['Text', '=a', '-b', '=c', '+x', '=d', '+e']);
  assert.deepEqual(compare('a', 'a'), []);
});

test('diffValues uses the first format that both values have and in which they differ', () => {
  assert.deepEqual(compare('[1]', '[2]'), ['JSON', '=[', '-  <1>', '+  <2>', '=]']);
  assert.deepEqual(compare('{"port":80', '{"port":8080}'), ['Text', '-{"port":80', '+{"port":80<80}>']);
  assert.deepEqual(compare('[1,2]', '[1, 2]'), ['Text', '-[1,2]', '+[1,<·>2]']);
  assert.equal(compare('\0', 'a')[0], 'Hex');
  assert.equal(compare('a', 'b', 'Hex')[0], 'Hex');
});

test('diffValues makes a changed character visible, and does not split it', () => {
  for (const [before, after, ...expected] of [
    ['a\r', 'a', '-a<\\r>', '+a'],
    ['\ta', '  a', '-<\\t>a', '+<··>a'],
    ['a b', 'a\u00a0b', '-a<·>b', '+a<\\u00a0>b'],
    ['a', '\ufeffa', '-a', '+<\\ufeff>a'],
    ['\u00e9', 'e\u0301', '-<\\u00e9>', '+<e\\u0301>'],
    ['a', 'a\n  b c \r', '=a', '+  b c·\\r'],
    ['\r', '\\r', '-<\\r>', '+<\\u005cr>'],
    ['😀', '😁', '-<😀>', '+<😁>'],
  ] as const) {
    assert.deepEqual(compare(before, after).slice(1), expected);
  }
});

test('diffValues shows a change of the last byte of 1.5 MB in a few short lines', () => {
  for (const [unit, format, count] of [
    ['x', 'Text', 2],
    ['line\n', 'Text', 9],
    ['\0', 'Hex', 9],
  ] as const) {
    const start = unit.repeat(1_500_000 / unit.length);
    const [shown, ...lines] = compare(`${start}A`, `${start}B`);
    assert.deepEqual([shown, lines.length], [format, count]);
    assert.match(lines.slice(-2).join('\n'), /^-.*A>?\n\+.*B>?$/);
    assert.ok(lines.every(({ length }) => length < 300));
  }
});

test('diffValues aligns large texts by position if they differ too much for a search', () => {
  const build = (word: string) =>
    Array.from({ length: 100_000 }, (_, at) => (at % 2 ? 'same' : `${word} ${at}`)).join('\n');
  assert.deepEqual(compare(build('old'), build('new')).slice(1, 5), ['-<old> 0', '+<new> 0', '=same', '-<old> 2']);
});
