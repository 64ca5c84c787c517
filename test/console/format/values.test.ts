/** The formats in which values are displayed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeBase64, encodeBase64 } from '../../../src/console/format/bytes.js';
import { formatValue } from '../../../src/console/format/values.js';

const formatAs = (value: Uint8Array | string, name: string): string | undefined =>
  formatValue(Buffer.from(value)).find(form => form.name === name)?.text;

test('formatValue returns the applicable formats, most specific first', () => {
  const names = (value: Uint8Array | string): string[] => formatValue(Buffer.from(value)).map(({ name }) => name);
  assert.deepEqual(names('{"a":1}'), ['JSON', 'Text', 'Hex']);
  assert.deepEqual(names('{"a":'), ['Text', 'Hex']);
  assert.deepEqual(names('12'), ['Text', 'Hex']);
  assert.deepEqual(names(Buffer.from([0xff, 0])), ['Hex']);
  assert.equal(formatAs(Buffer.from([0xff, 0x41]), 'Hex'), `0000  ff 41${' '.repeat(42)}  .A`);
});

test('JSON is indented without changing its numbers or key order', () => {
  const usual = { b: [1, { c: '}, "x": [' }], empty: {}, none: [], n: null, s: 'a\\"b' };
  assert.equal(formatAs(JSON.stringify(usual), 'JSON'), JSON.stringify(usual, null, 2));
  assert.equal(
    formatAs('{"2":12345678901234567890,"1":1.0}', 'JSON'),
    '{\n  "2": 12345678901234567890,\n  "1": 1.0\n}',
  );
});

test('a decoded Kubernetes object is the first format', () => {
  const [first, ...others] = formatValue(Buffer.from('k8s\0'), 'kind: Pod');
  assert.deepEqual(first, { name: 'Object', text: 'kind: Pod' });
  assert.deepEqual(
    others.map(({ name }) => name),
    ['Hex'],
  );
});

test('the indented text of deeply nested JSON grows in proportion to the value', () => {
  const nested = '['.repeat(2_000) + ']'.repeat(2_000);
  assert.ok((formatAs(nested, 'JSON')?.length ?? Number.NaN) < 50 * nested.length);
});

test('base64 encoding round-trips large and non-ASCII values', () => {
  const bytes = Uint8Array.from({ length: 100_000 }, (_, at) => at % 251);
  assert.deepEqual(decodeBase64(encodeBase64(bytes)), bytes);
  assert.equal(encodeBase64('grün'), Buffer.from('grün').toString('base64'));
});
