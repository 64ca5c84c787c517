import { test } from 'node:test';
import { USERS } from './matrix.js';
import { runMatrix } from './run-matrix.js';

test('kvorum and etcd authorize every call in the same way for every kind of permission', t =>
  runMatrix(t, Object.keys(USERS)));
