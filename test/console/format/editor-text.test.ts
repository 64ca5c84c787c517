/** The editor's text for a value, and the input of names that are not text. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type EditorText, insertText, toEditorText, toStoredText } from '../../../src/console/format/editor-text.js';
import { parseNameInput, toNameInput } from '../../../src/console/format/names.js';

const open = (stored: string): EditorText => toEditorText(stored) ?? assert.fail(`cannot represent ${stored}`);

test('toEditorText chooses a notation from which toStoredText restores the value', () => {
  for (const [stored, text, notation] of [
    ['a\nb', 'a\nb', 'plain'],
    ['\ufeff¶', '\ufeff¶', 'plain'],
    ['{}', '{}', 'plain'],
    ['{\n\t"id": 1 }', '{\n\t"id": 1 }', 'plain'],
    ['{"id":1}\n', '{"id":1}\n', 'plain'],
    ['a\r\n¶\r\n', 'a\n¶\n', 'crlf'],
    ['a\r\nb\n', 'a¶\nb\n', 'marked'],
    ['a\rb', 'a¶b', 'marked'],
    [
      '[12345678901234567890,1.0,"a  \\u003c\\" b"]',
      '[\n  12345678901234567890,\n  1.0,\n  "a  \\u003c\\" b"\n]',
      'indented',
    ],
  ] as const) {
    assert.deepEqual(toEditorText(stored), { text, notation });
    assert.equal(toStoredText({ text, notation }), stored);
  }
});

test('a value with both a lone carriage return and its mark can be neither opened nor pasted', () => {
  assert.equal(toEditorText('¶\r'), undefined);
  assert.equal(insertText(open('¶'), 1, 1, 'a\rb'), undefined);
  assert.equal(insertText(open('\r'), 1, 1, '¶ 1'), undefined);
});

test('toStoredText leaves indented text unchanged if it is no longer valid JSON', () => {
  assert.equal(toStoredText({ text: '{ "id":', notation: 'indented' }), '{ "id":');
});

test('insertText keeps inserted carriage returns and a replacement of everything, and adapts other line ends', () => {
  for (const [stored, start, end, inserted, expected] of [
    ['', 0, 0, 'a\r\nb\r\n', 'a\r\nb\r\n'],
    ['a\n', 2, 2, 'b\r\n', 'a\nb\r\n'],
    ['a\r\n', 2, 2, 'b\nc', 'a\r\nb\r\nc'],
    ['a\r\nb\r\n', 2, 3, 'c\rd', 'a\r\nc\rd\r\n'],
    ['a\r\n', 0, 2, 'b\nc', 'b\nc'],
    ['{}', 0, 2, '{\n  "a": 1\n}', '{\n  "a": 1\n}'],
    ['[1]', 5, 5, ',\r\n  2', '[1,2]'],
    ['[1]', 0, 7, '[\n    2\n]', '[\n    2\n]'],
    ['[1]', 0, 7, '[\n  2\n]', '[2]'],
  ] as const) {
    const edited = insertText(open(stored), start, end, inserted) ?? assert.fail('rejected');
    assert.equal(toStoredText(edited), expected, JSON.stringify([stored, inserted]));
  }
});

test('a name in an input field is escaped only if the field cannot hold it, and keeps its bytes', () => {
  for (const [name, text] of [
    [Buffer.from('grün\\xff/'), 'grün\\xff/'],
    [Buffer.from('\xff\\x41/', 'latin1'), '\\xff\\x5cx41/'],
    [Buffer.from('a\n/'), 'a\\x0a/'],
  ] as const) {
    const input = toNameInput(name);
    assert.equal(input.text, text);
    assert.deepEqual(
      Buffer.from(parseNameInput({ ...input, text: `${text}é` })),
      Buffer.concat([name, Buffer.from('é')]),
    );
  }
});
