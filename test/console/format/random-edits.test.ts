/** Properties of the editor's text and of diffs over seeded values. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { diffValues } from '../../../src/console/format/diff.js';
import { insertText, normalizeLineEnds, toEditorText, toStoredText } from '../../../src/console/format/editor-text.js';
import { pick } from '../../key-file/generate.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

const ALPHABETS = [
  ['a', ' ', '\n', '\ufeff', '😀', '\\r', '\t'],
  ['a', '\r\n', '¶'],
  ['a', '\r', '\n', '\r\n', '\0'],
  ['a', '\r', '¶'],
];
const JSON_ITEMS = ['1.0', '12345678901234567890', '"a  \\" ,[b"', '{}', '{"a":[1e3]}', '"\\u003c\u00a0"'];

function generateValue(prng: Prng): string {
  const list = (items: readonly string[]): string[] =>
    Array.from({ length: prng.nextBelow(8) }, () => pick(prng, items));
  if (prng.nextBelow(4) === 0) return `[${list(JSON_ITEMS).join(pick(prng, [',', ', ', ',\r\n']))}]`;
  return list(pick(prng, ALPHABETS)).join('');
}

test('a value that the editor opens is stored unchanged, and an insertion changes nothing around it', t => {
  const events = requireEvents(t, ['plain', 'indented', 'crlf', 'marked', 'not opened', 'not pasted', 'pasted CR']);
  for (const seed of seeds(1_000, 50_000)) {
    const prng = new Prng(seed);
    const stored = generateValue(prng);
    const opened = toEditorText(stored);
    events.count(opened?.notation ?? 'not opened');
    if (opened === undefined) continue;
    assert.equal(opened.text, normalizeLineEnds(opened.text), `seed ${seed}: a textarea keeps the text`);
    assert.equal(toStoredText(opened), stored, `seed ${seed}`);
    if (opened.notation === 'indented') continue;

    const at = prng.nextBelow(opened.text.length + 1);
    // Each character of the text is one of the value, except that a line feed can stand for two.
    const offset = at + (opened.notation === 'crlf' ? opened.text.slice(0, at).split('\n').length - 1 : 0);
    const inserted = pick(prng, ['x', `${generateValue(prng)}\r\n`]);
    const edited = insertText(opened, at, at, inserted);
    if (inserted !== 'x') events.count(edited === undefined ? 'not pasted' : 'pasted CR');
    if (edited === undefined) continue;
    assert.equal(edited.text, normalizeLineEnds(edited.text), `seed ${seed}: a textarea keeps the edited text`);
    assert.equal(toStoredText(edited), stored.slice(0, offset) + inserted + stored.slice(offset), `seed ${seed}`);
  }
});

test('the diff of two different values has removed or added lines that differ, whatever format is selected', t => {
  const events = requireEvents(t, ['JSON', 'Text', 'Hex', 'other format']);
  for (const seed of seeds(1_000, 50_000)) {
    const prng = new Prng(seed);
    const before = generateValue(prng);
    const after = prng.nextBelow(2) === 0 ? generateValue(prng) : before + pick(prng, [' ', '\r', '\n', '\0']);
    const format = pick(prng, ['JSON', 'Text', 'Hex'] as const);
    const diff = diffValues({ bytes: Buffer.from(before) }, { bytes: Buffer.from(after) }, format);
    assert.equal(diff === undefined, before === after, `seed ${seed}`);
    if (diff === undefined) continue;
    events.count(diff.format === format ? format : 'other format');
    const lines = diff.formatLines(diff.lineCount);
    // White space at the end of a changed line is not visible, so it does not count as a difference.
    const read = (omitted: string) =>
      lines
        .filter(({ sign }) => sign !== omitted)
        .map(({ sign, parts }) => (sign === '=' ? parts.join('') : parts.join('').trimEnd()));
    assert.notDeepEqual(read('+'), read('-'), `seed ${seed}`);
  }
});
