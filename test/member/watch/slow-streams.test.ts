/** Tests for slow streams, large responses and store replacement. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { STREAM_CREDIT_BYTES } from '../../../src/transport/stream-credit.js';
import { bytesOf, describe, FROM_KEY, WatchFixture, type WatchResponse } from './support.js';

const LARGE_VALUE = 'x'.repeat(100_000);

/** Records the revisions of received events, by stream and watcher. */
class EventRecorder {
  readonly mains = new Map<string, number[]>();
  readonly notices: string[] = [];

  readonly record = (streamId: number, response: WatchResponse): void => {
    const name = `${streamId}/${response.watch_id}`;
    const list = this.mains.get(name) ?? [];
    this.mains.set(name, list);
    for (const { kv } of response.events) list.push(Number(kv?.mod_revision));
    if (response.events.length === 0) this.notices.push(`${streamId}/${describe(response)}`);
  };

  of(name: string): string {
    return (this.mains.get(name) ?? []).join(' ');
  }
}

test('a stream without credit gets only control responses, does not block others, and catches up later', () => {
  const recorder = new EventRecorder();
  const fixture = new WatchFixture({ observe: recorder.record });
  fixture.open(1, 2);
  for (const streamId of [1, 2]) {
    fixture.create(streamId, 'k');
    fixture.create(streamId, 'j', { range_end: FROM_KEY });
  }
  for (let main = 2; main <= 9; main += 1) {
    fixture.put(['k', LARGE_VALUE]);
    fixture.hub.deliver();
    fixture.take(2);
    fixture.settle();
  }
  assert.equal(recorder.of('2/0'), '2 3 4 5 6 7 8 9');
  assert.equal(recorder.of('2/1'), '2 3 4 5 6 7 8 9');
  // 256 KiB are two responses and a part of the third one.
  assert.equal(recorder.of('1/0'), '2 3');
  assert.equal(recorder.of('1/1'), '2');
  assert.ok(fixture.outstanding.get(1)! < STREAM_CREDIT_BYTES + LARGE_VALUE.length + 1000);
  assert.ok(!fixture.hub.step(0, 100), 'a stream without credit must cause no work');
  recorder.notices.length = 0;
  fixture.progress(1);
  fixture.progress(2);
  fixture.create(1, 'k', { start_revision: 3 });
  fixture.cancel(1, 2n);
  assert.deepEqual(recorder.notices, ['2/-1@9', '1/2@9 created', '1/2@9 canceled']);
  while ((fixture.outstanding.get(1) ?? 0) > 50_000) {
    fixture.take(1);
    fixture.settle();
  }
  fixture.put(['k', 'last']);
  fixture.hub.deliver();
  for (const watcher of ['1/0', '1/1', '2/0', '2/1']) assert.equal(recorder.of(watcher), '2 3 4 5 6 7 8 9 10');
  fixture.progress(1);
  assert.equal(recorder.notices.at(-1), '1/-1@10');
});

test('a watcher compacted while its stream has no credit is canceled when credit returns', () => {
  const recorder = new EventRecorder();
  const fixture = new WatchFixture({ observe: recorder.record });
  fixture.open(1);
  fixture.create(1, 'k');
  for (let main = 2; main <= 8; main += 1) {
    fixture.put(['k', LARGE_VALUE]);
    fixture.hub.deliver();
  }
  assert.equal(recorder.of('1/0'), '2 3 4');
  fixture.compact(6);
  fixture.settle();
  recorder.notices.length = 0;
  fixture.take(1);
  fixture.settle();
  fixture.put(['k', 'more']);
  fixture.hub.deliver();
  assert.deepEqual(recorder.notices, ['1/0@0 canceled compact=6']);
  assert.equal(recorder.of('1/0'), '2 3 4');
});

test('a watcher whose next revision is the compact revision is not canceled', () => {
  const recorder = new EventRecorder();
  const fixture = new WatchFixture({ observe: recorder.record });
  fixture.open(1);
  fixture.create(1, 'k');
  for (let main = 2; main <= 6; main += 1) {
    fixture.put(['k', LARGE_VALUE]);
    fixture.hub.deliver();
  }
  fixture.compact(5);
  fixture.take(1);
  fixture.settle();
  assert.equal(recorder.of('1/0'), '2 3 4 5 6');
});

test('a large history is sent in responses of about half the limit, without splitting revisions', () => {
  const sizes: number[][] = [];
  const fixture = new WatchFixture({
    responseBytesMax: 400_000,
    observe: (_streamId, { events }) => {
      if (events.length > 0) sizes.push(events.map(({ kv }) => Number(kv?.mod_revision)));
      fixture.take(1);
    },
  });
  fixture.open(1);
  for (let main = 2; main <= 6; main += 1) fixture.put(['a', LARGE_VALUE], ['b', LARGE_VALUE]);
  fixture.put(['a', 'small']);
  fixture.put(['a', 'small']);
  fixture.create(1, 'a', { range_end: FROM_KEY, start_revision: 1 });
  fixture.settle(1_000);
  const each = [2, 3, 4, 5, 6].map(main => [main, main]);
  assert.deepEqual(sizes, [...each, [7, 8]]);
  sizes.length = 0;
  fixture.create(1, 'a', { start_revision: 1 });
  fixture.settle(1_000);
  assert.deepEqual(sizes.flat(), [2, 3, 4, 5, 6, 7, 8]);
  assert.ok(sizes.length > 2 && sizes.length < 7);
});

test('large values are batched into one response until the total overdraft is too high', () => {
  const counts: string[] = [];
  const fixture = new WatchFixture({
    observe: (streamId, { events }) => {
      if (events.length > 0) counts.push(`${streamId}: ${events.length}`);
    },
  });
  for (let main = 2; main <= 11; main += 1) fixture.put(['k', 'v'.repeat(1 << 20)]);
  const streams = [1, 2, 3, 4, 5, 6, 7, 8, 9];
  fixture.open(...streams);
  for (const stream of streams) {
    fixture.create(stream, 'k', { start_revision: 1, ...(stream % 2 === 0 && { range_end: FROM_KEY }) });
    fixture.settle(1_000);
  }
  // No client reads, so 70 MiB are buffered, and the last streams get small responses.
  const batched = [1, 2, 3, 4, 5, 6, 7].map(stream => `${stream}: 10`);
  assert.deepEqual(counts.splice(0), [...batched, '8: 1', '9: 1']);
  fixture.hub.close(1);
  fixture.take(9);
  fixture.settle(1_000);
  assert.deepEqual(counts, ['9: 9'], 'closing a stream must release its overdraft');
});

test('a watch response contains at most 1000 revisions', () => {
  const counts: number[] = [];
  const fixture = new WatchFixture({ observe: (_streamId, { events }) => counts.push(events.length) });
  fixture.open(1);
  for (let main = 2; main <= 2_501; main += 1) fixture.put(['k', '']);
  fixture.create(1, 'k', { start_revision: 1 });
  fixture.create(1, 'k', { start_revision: 1, range_end: FROM_KEY });
  fixture.settle(100_000);
  assert.deepEqual(counts.sort(), [0, 0, 1000, 1000, 1000, 1000, 500, 500].sort());
});

test('a large response is fragmented on request, and the last fragment has fragment=false', () => {
  const fragments: string[] = [];
  const fixture = new WatchFixture({
    responseBytesMax: 250_000,
    observe: (_streamId, response) => {
      if (response.events.length === 0) return;
      fragments.push(
        `${response.watch_id}: ${response.events.map(({ kv }) => kv?.key).join(' ')} ${response.fragment}`,
      );
      fixture.take(1);
    },
  });
  fixture.open(1);
  fixture.create(1, 'a', { range_end: FROM_KEY, fragment: true });
  fixture.create(1, 'a', { range_end: FROM_KEY });
  fixture.put(['a', LARGE_VALUE], ['b', LARGE_VALUE], ['c', LARGE_VALUE.repeat(3)], ['d', 's'], ['e', 's']);
  fixture.hub.deliver();
  const [a, b, c, d, e] = [97, 98, 99, 100, 101];
  assert.deepEqual(fragments, [
    `0: ${a} ${b} true`,
    `0: ${c} true`,
    `0: ${d} ${e} false`,
    `1: ${a} ${b} ${c} ${d} ${e} false`,
  ]);
  fragments.length = 0;
  fixture.create(1, 'a', { range_end: FROM_KEY, fragment: true, start_revision: 1 });
  fixture.put(['c', LARGE_VALUE.repeat(3)]);
  fixture.settle();
  const expected = [`2: ${a} ${b} true`, `2: ${c} true`, `2: ${d} ${e} false`, `2: ${c} false`];
  assert.deepEqual(
    fragments.filter(fragment => fragment.startsWith('2')),
    expected,
  );
});

test('unsynced watchers at the same revision share one store scan', () => {
  const recorder = new EventRecorder();
  const fixture = new WatchFixture({ observe: recorder.record });
  const watchers = 2_000;
  for (let main = 2; main <= 50; main += 1) fixture.put([`k${main % 10}`, 'v']);
  let scans = 0;
  const { scanRecords } = fixture.store;
  fixture.store.scanRecords = (from, visit) => {
    scans += 1;
    scanRecords.call(fixture.store, from, visit);
  };
  for (let at = 0; at < watchers; at += 1) {
    fixture.open(at);
    fixture.create(at, `k${at % 10}`, { range_end: bytesOf(`k${at % 10}\0`), start_revision: 2 });
  }
  fixture.settle(10);
  assert.equal(scans, 5, 'each record is read once');
  for (let at = 0; at < watchers; at += 1) {
    const expected = Array.from({ length: 49 }, (_, index) => index + 2).filter(main => main % 10 === at % 10);
    assert.equal(recorder.of(`${at}/0`), expected.join(' '));
  }
});

test('watchers resume where they were after the store is replaced', () => {
  const fixture = new WatchFixture();
  fixture.open(1);
  fixture.create(1, 'k');
  fixture.create(1, 'k', { start_revision: 6, range_end: FROM_KEY });
  fixture.put(['k', '2']);
  fixture.hub.deliver();
  assert.deepEqual(fixture.lines(1), ['0@1 created', '1@1 created', '0@2 k=2:2']);
  fixture.put(['k', '3']);
  fixture.replace(() => fixture.put(['k', '4']));
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1), []);
  fixture.settle();
  assert.deepEqual(fixture.lines(1), ['0@4 k=3:3 k=4:4']);
  fixture.replace();
  fixture.settle();
  fixture.put(['k', '5']);
  fixture.put(['k', '6']);
  fixture.hub.deliver();
  fixture.progress(1);
  assert.deepEqual(fixture.lines(1).sort(), ['-1@6', '0@6 k=5:5 k=6:6', '1@6 k=6:6']);
});

test('a watcher is canceled if the replacement store is compacted past it', () => {
  const fixture = new WatchFixture();
  fixture.open(1);
  fixture.create(1, 'k');
  fixture.put(['k', '2']);
  fixture.hub.deliver();
  fixture.replace(() => {
    for (let main = 3; main <= 6; main += 1) fixture.put(['k', `${main}`]);
    fixture.compact(5);
  });
  fixture.settle();
  assert.deepEqual(fixture.lines(1), ['0@1 created', '0@2 k=2:2', '0@0 canceled compact=5']);
});
