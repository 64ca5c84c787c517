/** The stack traces of errors. system-results.test.ts has the calls that a caller awaits. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setCallerStack } from '../../src/client/call.js';
import { EtcdError } from '../../src/client/channel.js';
import { GrpcCode } from '../../src/wire/errors.js';

test('an error keeps its stack trace if the call has no frame of a caller', () => {
  const error = new EtcdError(GrpcCode.Unavailable, 'gone');
  const { stack } = error;
  // V8 omits every frame if the given function is not on the stack.
  setCallerStack(error, undefined, () => {});
  assert.equal(error.stack, stack);
});
