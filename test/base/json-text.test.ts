/** The check for a value that replaces JSON. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { breaksJson, exceedsDepth } from '../../src/base/json-text.js';

test('breaksJson is true only if valid JSON of any type is replaced with something else', () => {
  const valid = ['{"a":1}', ' [1]\n', '"a"', '-1', '0', 'true', 'false', 'null'];
  const invalid = ['', '{"a":1,}', 'ture', '007', '\ufeff{}', undefined];
  for (const before of [...valid, ...invalid]) {
    for (const after of [...valid, ...invalid]) {
      const expected = valid.some(text => text === before) && invalid.includes(after);
      assert.equal(breaksJson(before, after), expected, `${before} -> ${after}`);
    }
  }
});

test('exceedsDepth counts the open brackets outside of strings', () => {
  assert.equal(exceedsDepth('[{"a":"[[\\"[["},{}]', 2), false);
  assert.equal(exceedsDepth('[{"a\\\\":[]}]', 2), true);
});
