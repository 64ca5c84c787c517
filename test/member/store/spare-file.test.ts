import assert from 'node:assert/strict';
import { fstatSync, readdirSync } from 'node:fs';
import { test } from 'node:test';
import { type Files, nodeFiles } from '../../../src/member/store/files.js';
import { SpareFile } from '../../../src/member/store/spare-file.js';
import { temporaryDirectory } from '../../support/directory.js';

const MIB = 2 ** 20;

function failWith(code: string): never {
  throw Object.assign(new Error(code), { code });
}

test('a spare file grows without being rewritten, reports a full disk, and leaves nothing when it is freed', t => {
  const directory = temporaryDirectory(t);
  let descriptor = -1;
  let writtenBytes = 0;
  const write: Files['write'] = (handle, bytes, length, position) => {
    if (position >= 3 * MIB) failWith('ENOSPC');
    descriptor = handle;
    writtenBytes += length;
    return nodeFiles.write(handle, bytes, length, position);
  };
  const spare = new SpareFile({ ...nodeFiles, write }, directory);
  assert.ok([MIB, 2 * MIB, MIB].every(bytes => spare.extend(bytes)));
  assert.deepEqual([fstatSync(descriptor).size, writtenBytes], [2 * MIB, 2 * MIB]);
  assert.equal(spare.extend(4 * MIB), false);
  spare.free();
  assert.throws(() => fstatSync(descriptor), { code: 'EBADF' });
  assert.deepEqual(readdirSync(directory), []);
});

test('a spare file that cannot be removed while it is open stays empty, and does not make the disk count as full', t => {
  const write = t.mock.fn(nodeFiles.write);
  const spare = new SpareFile({ ...nodeFiles, write, remove: () => failWith('ETXTBSY') }, temporaryDirectory(t));
  assert.deepEqual([spare.extend(MIB), spare.extend(MIB), write.mock.callCount()], [true, true, 0]);
  spare.free();
});
