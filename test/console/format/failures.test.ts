/** What a failed request of the Keys view means for its write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { classifyFailure } from '../../../src/console/format/failures.js';

test('classifyFailure reports an unknown outcome unless the response proves that nothing was written', () => {
  for (const [status, code, expected] of [
    [0, undefined, 'unknown'],
    [429, undefined, 'unknown'],
    [500, undefined, 'unknown'],
    [503, undefined, 'unknown'],
    [504, undefined, 'unknown'],
    [403, 'partial', 'unknown'],
    [500, 'internal', 'unknown'],
    [400, undefined, 'refused'],
    [401, undefined, 'refused'],
    [403, undefined, 'refused'],
    [403, 'permission', 'refused'],
    [503, 'etcd', 'refused'],
    [503, 'no-member', 'refused'],
    [409, 'plan', 'conflict'],
  ] as const) {
    assert.equal(classifyFailure({ status, code }), expected, `${status} ${code}`);
  }
});
