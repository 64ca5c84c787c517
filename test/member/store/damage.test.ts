/** The kind of a member's failure, as the host receives it. */
import assert from 'node:assert/strict';
import { constants } from 'node:os';
import { test } from 'node:test';
import { classifyOpenError } from '../../../src/member/store/damage.js';
import { asStorageError, damagedFile, StorageError } from '../../../src/member/store/storage-error.js';
import { classifySystemError, FailureError } from '../../../src/transport/failure.js';
import { imitatePlatform } from '../../support/platform.js';

/** A message that would suggest any kind. */
const TEXT = 'cannot access /no space left/EMFILE';

const wrap = (fields: object): Error => asStorageError(Object.assign(new Error(TEXT), fields), 'cannot open the log');

for (const [name, error, kind, path] of [
  ['a damaged file', damagedFile(TEXT, 'bad checksum'), 'damaged'],
  ['a directory in the place of a file', wrap({ code: 'EISDIR', syscall: 'read' }), 'damaged'],
  ['a denied access', wrap({ code: 'EACCES', syscall: 'open', path: '/m1/wal-0' }), 'inaccessible', '/m1/wal-0'],
  ['a rejected reservation', new StorageError('noSpace', 'full'), 'noSpace'],
  // crash/long-full-disk.test.ts provokes the real error.
  ['an exceeded disk quota', wrap({ code: 'UNKNOWN', errno: -constants.errno.EDQUOT, syscall: 'write' }), 'noSpace'],
  ["LMDB's number for a full disk", wrap({ code: constants.errno.ENOSPC }), 'noSpace'],
  ["LMDB's number for a lack of descriptors", wrap({ code: constants.errno.EMFILE }), 'shortage'],
  ["LMDB's number for an I/O error", wrap({ code: constants.errno.EIO }), 'system'],
  ['an unsupported fsync', wrap({ code: 'EINVAL', syscall: 'fsync', path: '/m1' }), 'noSync', '/m1'],
  ['a failed fsync', wrap({ code: 'EIO', syscall: 'fsync' }), 'system'],
  ['a bug', new TypeError(TEXT), 'other'],
] as const) {
  test(`${name} reaches the host as a failure of the kind ${kind}, whatever its message`, t => {
    imitatePlatform(t, { reportsErrno: true });
    const received = new FailureError(structuredClone(classifyOpenError(error)));
    const failure = classifySystemError(new Error('the member cannot start', { cause: received }));
    assert.deepEqual([failure.kind, failure.path], [kind, path]);
  });
}
