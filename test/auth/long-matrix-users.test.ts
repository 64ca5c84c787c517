/** The permission matrix for users with every kind of permission. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KNOWN_DIFFERENCES } from './differences.js';
import { USERS } from './matrix.js';
import { runMatrix } from './run-matrix.js';

test('kvorum and etcd authorize every call in the same way for every kind of permission', t =>
  runMatrix(t, Object.keys(USERS)));

test('every known difference has a reason', () => {
  for (const { name, reason } of KNOWN_DIFFERENCES) assert.ok(reason.length > 10, `${name} has a reason`);
});
