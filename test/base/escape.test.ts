/** Go's quoted strings. */
import assert from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { test } from 'node:test';
import { escapeAllBytes, quote, unquote } from '../../src/base/escape.js';

/** The bytes at which the validity of a UTF-8 sequence changes. */
const FIRST_BYTES = [0x7f, 0x80, 0xc1, 0xc2, 0xdf, 0xe0, 0xe1, 0xed, 0xef, 0xf0, 0xf1, 0xf4, 0xf5, 0xff];
const NEXT_BYTES = [0x7f, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0];

test('quote has byte escapes exactly for invalid UTF-8, and unquote restores the bytes', () => {
  let sequences = FIRST_BYTES.map(byte => [byte]);
  for (let length = 1; length <= 4; length++) {
    for (const bytes of sequences.map(sequence => Uint8Array.from(sequence))) {
      const quoted = quote(bytes);
      assert.equal(/\\x[89a-f]/.test(quoted), !isUtf8(bytes), quoted);
      assert.deepEqual(unquote(quoted), bytes, quoted);
    }
    sequences = sequences.flatMap(sequence => NEXT_BYTES.map(byte => [...sequence, byte]));
  }
});

test("quote writes Go's escapes, also for a long text", () => {
  const text = 'a "\\\x07\n\0\x7f\x85é\u200b\ufeff😀\u{e0001}';
  const escaped = String.raw`a \"\\\a\n\x00\x7f\u0085é\u200b\ufeff😀\U000e0001`;
  for (const count of [1, 1_000]) assert.equal(quote(Buffer.from(text.repeat(count))), `"${escaped.repeat(count)}"`);
});

test('unquote rejects a text that is not one quoted string', () => {
  for (const text of ['', '"', 'a', '"a', '"a"b"', '"a\\"', '"\\q"', '"\\x1"', '"\\ud800"', '"\\U00110000"']) {
    assert.equal(unquote(text), undefined, text);
  }
});

test('escapeAllBytes escapes printable bytes too', () => {
  assert.equal(escapeAllBytes(Uint8Array.of(0x61, 0, 0xff)), '\\x61\\x00\\xff');
});
