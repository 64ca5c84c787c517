/** Tests that a rollback restores the index, records, leases and compact revision, in memory and after a restart. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { Attachments } from '../../../src/member/lease/attachments.js';
import { Background } from '../../../src/member/mvcc/background.js';
import { copyKeySpace, replaceKeySpace } from '../../../src/member/mvcc/key-space-copy.js';
import { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';

/** Describes all keys of an index and their lease attachments. */
function contentOf(mvcc: Mvcc, attachments: Attachments): unknown {
  const { table } = mvcc.index;
  const keys: unknown[] = [];
  mvcc.index.check();
  attachments.check();
  mvcc.index.visitAll(slot => {
    const revisions = Array.from({ length: table.count(slot) }, (_, at) => {
      return `${table.mainAt(slot, at)}.${table.subAt(slot, at)}${table.tombstoneAt(slot, at) ? 't' : ''}`;
    });
    keys.push([Buffer.from(table.key(slot)).toString(), revisions, table.createdMain(slot), table.version(slot)]);
    return true;
  });
  const leased = [...attachments.attached].map(([slot, { id }]) => `${Buffer.from(table.key(slot))} on ${id}`).sort();
  const { currentRevision, compactRevision } = mvcc;
  return {
    keys,
    leased,
    currentRevision,
    compactRevision,
    live: mvcc.index.count(new Uint8Array(), null, currentRevision),
  };
}

function write(mvcc: Mvcc, prng: Prng): void {
  mvcc.begin();
  for (let changes = 1 + prng.nextBelow(3); changes > 0; changes -= 1) {
    const key = Buffer.from(`k${prng.nextBelow(150)}`);
    if (prng.nextBelow(3) === 0) mvcc.deleteRange(key, undefined);
    else mvcc.put(key, Buffer.from('v'), BigInt(prng.nextBelow(4)));
  }
  mvcc.end();
}

test('a rollback undoes any writes and compactions, in memory and after a restart', () => {
  for (let seed = 1; seed <= 60; seed += 1) {
    const prng = new Prng(seed);
    const store = new MemoryStateStore();
    const attachments = new Attachments();
    const mvcc = new Mvcc(store, attachments);
    const background = new Background(mvcc);
    for (let writes = prng.nextBelow(200); writes > 0; writes -= 1) write(mvcc, prng);
    if (prng.nextBelow(2) === 0 && mvcc.currentRevision > 1) {
      background.compact(1 + prng.nextBelow(mvcc.currentRevision));
      while (background.step(50));
    }
    const { currentRevision, compactRevision } = mvcc;
    background.heldAbove = compactRevision;
    const before = contentOf(mvcc, attachments);
    for (let round = 0; round < 3; round += 1) {
      for (let writes = prng.nextBelow(300); writes > 0; writes -= 1) write(mvcc, prng);
      if (mvcc.currentRevision > Math.max(compactRevision, 1)) new Background(mvcc).compact(mvcc.currentRevision);
      mvcc.rollBack(currentRevision, compactRevision);
      assert.deepEqual(contentOf(mvcc, attachments), before, `seed ${seed}`);
      const reread = new Attachments();
      assert.deepEqual(contentOf(new Mvcc(store, reread), reread), before, `seed ${seed}, after a restart`);
    }
  }
});

test('a copy restores the key space after compactions, even if it was made during one', () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const prng = new Prng(seed);
    const store = new MemoryStateStore();
    const attachments = new Attachments();
    const mvcc = new Mvcc(store, attachments);
    const background = new Background(mvcc);
    for (let writes = seed === 1 ? 0 : prng.nextBelow(200); writes > 0; writes -= 1) write(mvcc, prng);
    if (seed % 3 === 0) background.compact(1 + prng.nextBelow(mvcc.currentRevision));
    background.step(20);
    const { currentRevision, compactRevision } = mvcc;
    const copy = copyKeySpace(mvcc, currentRevision, Number.POSITIVE_INFINITY) ?? assert.fail();
    while (background.step(50));
    const before = contentOf(mvcc, attachments);
    for (let writes = 1 + prng.nextBelow(300); writes > 0; writes -= 1) write(mvcc, prng);
    background.compact(mvcc.currentRevision);
    for (let steps = prng.nextBelow(20); steps > 0; steps -= 1) background.step(50);
    replaceKeySpace(store, copy, compactRevision);
    const reread = new Attachments();
    assert.deepEqual(contentOf(new Mvcc(store, reread), reread), before, `seed ${seed}`);
  }
});
