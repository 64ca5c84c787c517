import assert from 'node:assert/strict';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { readFreeBytes } from '../../src/runtime/file-systems.js';

const BLOCKS = { blocks: 1_000, bfree: 768, bavail: 768 };
const CASES = [
  ['in units of frsize, if bsize is a larger transfer size', { ...BLOCKS, bsize: 1 << 20, frsize: 4096 }, 3 << 20],
  ['in units of bsize, if Node.js reports no frsize', { ...BLOCKS, bsize: 4096 }, 3 << 20],
  ['in units of bsize, if frsize is 0', { ...BLOCKS, bsize: 4096, frsize: 0 }, 3 << 20],
  ['as unlimited, if the disk has no size', { blocks: 0, bfree: 0, bavail: 0, bsize: 4096 }, Number.POSITIVE_INFINITY],
] as const;

for (const [condition, found, bytes] of CASES) {
  test(`readFreeBytes counts the free space ${condition}`, t => {
    t.mock.method(fs, 'statfsSync', () => found);
    syncBuiltinESMExports();
    t.after(() => {
      t.mock.restoreAll();
      syncBuiltinESMExports();
    });
    assert.equal(readFreeBytes('disk'), bytes);
  });
}
