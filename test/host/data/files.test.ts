import assert from 'node:assert/strict';
import fs from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { makeDirectories } from '../../../src/host/data/files.js';
import { withStubs } from '../../support/built-in-stub.js';
import { temporaryDirectory } from '../../support/directory.js';

test('makeDirectories succeeds if another process creates each directory just before it', t => {
  const path = join(temporaryDirectory(t), 'shared', 'backups');
  const create = fs.mkdirSync;
  const mkdirSync = t.mock.fn((directory: string) => {
    create(directory);
    create(directory);
  });
  withStubs(fs, { mkdirSync }, () => makeDirectories(path));
  assert.deepEqual([mkdirSync.mock.callCount(), fs.existsSync(path)], [2, true]);
});
