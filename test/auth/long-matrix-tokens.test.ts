/** The permission matrix for missing and invalid tokens, and for tokens from before a change of their user. */
import { test } from 'node:test';
import { ACTORS, USERS } from './matrix.js';
import { runMatrix } from './run-matrix.js';

const actors = Object.keys(ACTORS).filter(name => !(name in USERS));

test('kvorum and etcd authorize every call in the same way for missing, invalid and outdated tokens', t =>
  runMatrix(t, actors));
