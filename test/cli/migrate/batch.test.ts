import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nextBatch, sizeOf } from '../../../src/cli/migrate/live/batch.js';

const deletion = (revision: number) => ({ delete: Buffer.from('k'), revision });
const BYTES = sizeOf(deletion(1));

const CASES: [title: string, revisions: number[], groupSize: number, bytes: number, lengths: number[]][] = [
  ['takes all revisions that fit', [1, 2, 2, 3], 4, 99 * BYTES, [4]],
  ['ends with a whole revision at the limit of operations', [1, 2, 2, 3], 2, 99 * BYTES, [1, 2, 1]],
  ['ends with a whole revision at the limit of bytes', [1, 1, 2, 2, 3], 4, 3 * BYTES, [2, 3]],
  ['splits only a revision that does not fit alone', [1, 2, 2, 2, 3], 2, 99 * BYTES, [1, 2, 2]],
  ['is empty if one change is too large', [1], 4, BYTES - 1, [0]],
  ['is empty if the target allows no nested transaction', [1], 1, 99 * BYTES, [0]],
];

for (const [title, revisions, groupSize, bytes, expected] of CASES) {
  test(`nextBatch ${title}`, () => {
    const changes = revisions.map(deletion);
    const lengths: number[] = [];
    for (let start = 0; start < changes.length; start += lengths.at(-1) || 1) {
      lengths.push(nextBatch(changes, start, { groupSize, bytes }).length);
    }
    assert.deepEqual(lengths, expected);
  });
}
