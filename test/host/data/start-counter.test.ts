import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { countStart } from '../../../src/host/data/start-counter.js';
import { Reads } from '../../../src/member/pending/reads.js';
import type { Raft } from '../../../src/member/raft/raft.js';
import { START_NUMBER_MAX } from '../../../src/transport/control.js';
import { temporaryDirectory } from '../../support/directory.js';

/** Begins a read as a member with this start number, and returns its context and whether it was served. */
function beginRead(startNumber: number) {
  const read = { reads: new Reads(startNumber), context: 0, isServed: false };
  const confirmed = () => {
    read.isServed = true;
  };
  const readIndex = (context: number) => {
    read.context = context;
  };
  read.reads.add({ closed: false, confirmed, failed: assert.ifError });
  read.reads.requestReadIndex({ readIndex } as unknown as Raft, 0);
  return read;
}

test("a restarted process ignores the leader's responses to the reads of all earlier ones", async t => {
  const path = temporaryDirectory(t);
  // The first is a member that had no peers when it started. The counter then passes its maximum.
  const earlier = [beginRead(1).context];
  writeFileSync(join(path, '.kvorum-starts'), String(START_NUMBER_MAX - 3));
  for (let start = 0; start < 6; start += 1) {
    const read = beginRead(countStart(path, false));
    for (const context of earlier) read.reads.confirm(context, 1);
    read.reads.applied(1);
    assert.equal(read.isServed, false);
    read.reads.confirm(read.context, 1);
    read.reads.applied(1);
    assert.equal(read.isServed, true);
    assert.ok(Number.isSafeInteger(read.context + 2 ** 32 - 2));
    earlier.push(read.context);
  }
});

test('countStart continues from a valid number after its file was damaged', async t => {
  const path = temporaryDirectory(t);
  for (const text of ['', 'not a number', '0000001', '9999999', '\0\0\0\0\0\0\0']) {
    writeFileSync(join(path, '.kvorum-starts'), text);
    const number = countStart(path, false);
    assert.ok(number > 1 && number < START_NUMBER_MAX, text);
    assert.equal(countStart(path, true), number + 1);
  }
});
