/** The displayed names of keys and folders. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { unquote } from '../../../src/base/escape.js';
import { formatBaseName, formatName, listFolders } from '../../../src/console/format/names.js';

test('formatName leaves a name unchanged if all of it is visible', () => {
  for (const name of ['', '/', '//', 'a b/', 'grün/', 'e\u0301', '鍵', 'C:\\a', 'a"b', '<b>']) {
    assert.equal(formatName(Buffer.from(name)), name);
  }
});

test('formatName quotes any other name, in printable ASCII from which the bytes can be recovered', () => {
  const texts = [
    ' ',
    ' /',
    'a ',
    'a  b',
    '"a"',
    '\0',
    '\n',
    '\u00a0',
    '\u200b',
    '\u202e',
    '\ufeff',
    '\u3164',
    '\u2800',
  ];
  const names = [...texts, '\ufe0f', '\u0301\u0301', '\u{e0041}'].map(text => Buffer.from(text));
  for (const name of [...names, Buffer.of(0xff, 0x2f)]) {
    const shown = formatName(name);
    assert.match(shown, /^"(?!.* {2})[ -~]+"$/);
    assert.deepEqual(Buffer.from(unquote(shown) ?? []), name, shown);
  }
});

test('every folder of a prefix has a name, also between two slashes', () => {
  const names = listFolders(Buffer.from('//a/ /\xff/b', 'latin1')).map(formatBaseName);
  assert.deepEqual(names, ['/', '/', 'a/', '" /"', '"\\xff/"']);
});
