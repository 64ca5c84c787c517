/** Round trips of random histories between a member's state and an etcd database, and imports of damaged ones. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { BboltError } from '../../src/snapshot/bbolt/format.js';
import { SnapshotError } from '../../src/snapshot/buckets.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { snapshotStatus } from '../../src/snapshot/snapshot-status.js';
import { KvSubject } from '../support/kv-subject.js';
import type { MemoryStateStore } from '../support/memory-state-store.js';
import { requireEvents } from '../support/required-events.js';
import { fewOrMany, seeds, singleSeed } from '../support/seeds.js';
import { buildDatabase, MemorySource } from './bbolt/support.js';
import { exportStore, importStore } from './conversion.js';
import { openDatabase, randomStore, stateOf } from './random-store.js';

test('export and import preserve random states and their hashes', t => {
  const events = requireEvents(t, ['revisions', 'compacted states']);
  for (const seed of seeds(6, 40)) {
    const store = randomStore(seed);
    const file = buildDatabase(writer => exportStore(store, writer));
    assert.deepEqual(checkSnapshot(new MemorySource(file)).problems, [], `seed ${seed}`);
    const { store: copy, result } = importStore(openDatabase(file));
    assert.deepEqual(stateOf(copy), stateOf(store), `seed ${seed}`);
    const [ours, theirs] = [new KvSubject(copy), new KvSubject(store)];
    const { revision } = result;
    events.count('revisions', revision - 1);
    if (ours.applier.mvcc.compactRevision > 0) events.count('compacted states');
    assert.ok(theirs.hash(revision) !== undefined && theirs.hash(revision + 1) === undefined, 'the current revision');
    assert.deepEqual(ours.hash(revision), theirs.hash(revision), `seed ${seed}`);
    assert.deepEqual(stateOf(copy, ['members', 'membersRemoved', 'cluster', 'alarm']), {
      ...(stateOf(store) as object),
      entries: [[], [], [], []],
    });
  }
});

test('importing a randomly corrupted database gives a format error or a state that a member can open', t => {
  const intact = buildDatabase(writer => exportStore(randomStore(6), writer));
  const assertFormatError = (error: unknown): void =>
    assert.ok(error instanceof BboltError || error instanceof SnapshotError, String((error as Error).stack));
  const prng = new Prng(singleSeed(t));
  const rounds = fewOrMany(200, 800);
  const events = requireEvents(t, { opened: Math.floor(rounds / 32) + 1, rejected: Math.floor(rounds / 32) + 1 });
  for (let round = 0; round < rounds; round += 1) {
    const damaged = intact.slice();
    for (let flips = 1 + prng.nextBelow(3); flips > 0; flips -= 1) {
      // Skip the first three pages. Another test covers corrupted meta pages.
      const at = 3 * 4096 + prng.nextBelow(damaged.length - 3 * 4096);
      damaged[at] = damaged[at]! ^ (1 << prng.nextBelow(8));
    }
    const { problems } = checkSnapshot(new MemorySource(damaged));
    try {
      snapshotStatus(new MemorySource(damaged));
    } catch (error) {
      assertFormatError(error);
      assert.ok(problems.length > 0);
    }
    let store: MemoryStateStore;
    try {
      store = importStore(openDatabase(damaged)).store;
    } catch (error) {
      assertFormatError(error);
      assert.ok(problems.length > 0);
      events.count('rejected');
      continue;
    }
    new KvSubject(store);
    events.count('opened');
  }
});
