import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parsePackOutput } from './installed-package.js';

const PACKED = { filename: 'kvorum-1.2.3.tgz', files: [{ path: 'package.json' }] };

for (const [shape, value] of Object.entries({ array: [PACKED], object: { kvorum: PACKED } })) {
  test(`parsePackOutput reads an ${shape} after the output of a lifecycle script`, () => {
    assert.deepEqual(parsePackOutput(`\n> node build.js\n\n${JSON.stringify(value, undefined, 2)}\n`), PACKED);
  });
}
