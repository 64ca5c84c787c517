import assert from 'node:assert/strict';
import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import { test } from 'node:test';
import { nodeFiles } from '../../../src/member/store/files.js';
import { checkStamp, encodeStamp, inspectStamp, STAMP_FILE } from '../../../src/member/store/stamp.js';
import { StorageError } from '../../../src/member/store/storage-error.js';
import { temporaryDirectory } from '../../support/directory.js';
import { STAMP } from '../log/support.js';

test('a stamp is read without opening anything; a damaged one is reported', async context => {
  const directory = temporaryDirectory(context);
  const file = path.join(directory, STAMP_FILE);
  assert.equal(inspectStamp(nodeFiles, directory), undefined);
  assert.equal(inspectStamp(nodeFiles, path.join(directory, 'nowhere')), undefined);
  const bytes = encodeStamp(STAMP);
  await fs.writeFile(file, bytes);
  assert.deepEqual(inspectStamp(nodeFiles, directory), STAMP);
  for (let at = 0; at < bytes.length; at += 1) {
    const flipped = bytes.slice();
    flipped[at]! ^= 0x40;
    await fs.writeFile(file, flipped);
    assert.throws(() => inspectStamp(nodeFiles, directory), StorageError, `byte ${at}`);
  }
  await fs.writeFile(file, bytes.subarray(1));
  assert.throws(() => inspectStamp(nodeFiles, directory), StorageError);
});

test('checkStamp reports a newer format first, without interpreting the other fields', () => {
  const found = { clusterId: 1n, memberId: 2n, formatVersion: STAMP.formatVersion + 1 };
  assert.throws(
    () => checkStamp(STAMP, found, 'the directory'),
    /the directory was written in format 4, newer than format 3/,
  );
  checkStamp(STAMP, { ...STAMP }, 'the directory');
});
