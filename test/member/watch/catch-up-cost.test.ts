/** Counts the records that are scanned, and the steps that pass, while range watchers catch up. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bytesOf, WatchFixture } from './support.js';

const WATCHERS = 50;
const REVISIONS = 2_000;
const RECORDS_PER_STEP = 50;

/** A history in which each revision writes one of the prefixes `0/` to `49/`. It counts events and scanned records. */
class History {
  readonly events = new Map<bigint, number>();
  readonly fixture = new WatchFixture({
    observe: (_stream, { watch_id: id, events }) => this.events.set(id, (this.events.get(id) ?? 0) + events.length),
  });
  scanned = 0;

  constructor(value = '') {
    const { store } = this.fixture;
    for (let at = 0; at < REVISIONS; at += 1) this.fixture.put([`${at % WATCHERS}/key`, value]);
    const scanRecords = store.scanRecords.bind(store);
    store.scanRecords = (from, visit) => scanRecords(from, (...record) => ++this.scanned > 0 && visit(...record));
    this.fixture.open(1);
  }

  /** Watches a prefix after `skipped` revisions of the history. */
  watch(id: number, skipped: number, prefix = id % WATCHERS): void {
    const request = { watch_id: BigInt(id), range_end: bytesOf(`${prefix}0`), start_revision: BigInt(2 + skipped) };
    this.fixture.create(1, `${prefix}/`, request);
  }

  step(): void {
    this.fixture.hub.step(this.fixture.nowMs, RECORDS_PER_STEP);
    this.fixture.take(1);
  }
}

test('range watchers from many revisions share one pass over the history', () => {
  for (const ids of [1, -1].map(sign =>
    Array.from({ length: WATCHERS }, (_, at) => at + 1).sort((a, b) => sign * (a - b)),
  )) {
    const history = new History();
    for (const id of ids) history.watch(id, (id - 1) * 40, 0);
    history.fixture.settle(RECORDS_PER_STEP);
    for (const id of ids)
      assert.equal(history.events.get(BigInt(id)), Math.floor((REVISIONS - (id - 1) * 40) / WATCHERS));
    assert.ok(history.scanned <= 2 * REVISIONS, `${history.scanned} records were scanned`);
  }
});

test('range watchers that wait for credit share one pass, unless their client stalls', () => {
  const [prompt, stalled] = [0, 2_000].map(waitMs => {
    const history = new History('v'.repeat(1_000));
    const { fixture } = history;
    for (let id = 1; id <= WATCHERS; id += 1) history.watch(id, 0);
    while (fixture.hub.counts.unsynced > 0) {
      fixture.settle(REVISIONS);
      fixture.nowMs += waitMs;
      fixture.settle(REVISIONS);
      fixture.take(1);
    }
    assert.deepEqual([...history.events.values()], Array(WATCHERS).fill(REVISIONS / WATCHERS));
    return history.scanned;
  });
  assert.equal(prompt, REVISIONS);
  assert.ok(stalled! > 2 * REVISIONS, 'the records are not kept for a stalled client');
});

test('a nearly current range watcher does not wait for those that are far behind', () => {
  const history = new History();
  for (let id = 1; id <= WATCHERS; id += 1) history.watch(id, id);
  history.watch(100, REVISIONS - WATCHERS);
  for (let step = 0; step < 8; step += 1) history.step();
  assert.equal(history.events.get(100n), 1);
  assert.equal(history.fixture.hub.counts.unsynced, WATCHERS);
});

test('new watchers from old and from recent revisions do not starve a range watcher between them', () => {
  const history = new History();
  history.watch(1, REVISIONS - 3 * WATCHERS);
  for (let round = 1; history.events.get(1n) !== 3; round += 1) {
    assert.ok(round < 100, 'the watcher catches up');
    history.fixture.cancel(1, 2n);
    history.fixture.cancel(1, 3n);
    history.watch(2, 0);
    history.watch(3, REVISIONS - 1);
    history.step();
  }
});
