import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WatchFixture } from './support.js';

/** Advances the clock by `untilMs` in steps of 10 ms. Returns the offsets at which notifications were sent. */
function collectNotificationTimes(fixture: WatchFixture, untilMs: number): number[] {
  const start = fixture.nowMs;
  const found: number[] = [];
  while (fixture.nowMs < start + untilMs) {
    fixture.nowMs += 10;
    fixture.settle();
    if (fixture.lines().length > 0) found.push(fixture.nowMs - start);
  }
  return found;
}

test('an idle watcher gets a progress notification every interval, with up to 10% jitter', () => {
  const fixture = new WatchFixture({ progressNotifyIntervalMs: 10_000 });
  fixture.open(1, 2);
  fixture.create(1, 'k', { progress_notify: true });
  fixture.create(2, 'k');
  fixture.lines();
  const times = collectNotificationTimes(fixture, 100_000);
  assert.ok(times.length === 9, `${times}`);
  times.forEach((at, index) => {
    const pauseMs = at - (times[index - 1] ?? 0);
    assert.ok(pauseMs >= 10_000 && pauseMs <= 11_000, `${pauseMs} ms`);
  });
});

test('a progress notification has the current revision and skips watchers that had an event since the last one', () => {
  const fixture = new WatchFixture({ progressNotifyIntervalMs: 1_000 });
  fixture.open(1);
  fixture.create(1, 'a', { progress_notify: true });
  fixture.create(1, 'b', { progress_notify: true });
  fixture.create(1, 'b', { progress_notify: true, start_revision: 9 });
  fixture.put(['a', 'v']);
  fixture.settle();
  fixture.lines();
  fixture.nowMs += 1_100;
  fixture.settle();
  assert.deepEqual(fixture.lines(1), ['1@2']);
  fixture.put(['c', 'v']);
  fixture.nowMs += 1_100;
  fixture.settle();
  assert.deepEqual(fixture.lines(1), ['0@3', '1@3']);
  fixture.cancel(1, 0n);
  fixture.cancel(1, 1n);
  for (let main = 4; main <= 9; main += 1) fixture.put(['c', 'v']);
  fixture.nowMs += 1_100;
  fixture.settle();
  assert.deepEqual(fixture.lines(1), ['0@3 canceled', '1@3 canceled', '2@9']);
});

test('no progress notification after a cancel or a close, and only one after a long pause', () => {
  const fixture = new WatchFixture({ progressNotifyIntervalMs: 1_000 });
  fixture.open(1, 2, 3);
  for (const streamId of [1, 2, 3]) fixture.create(streamId, 'k', { progress_notify: true });
  fixture.cancel(1, 0n);
  fixture.hub.close(2);
  fixture.lines();
  fixture.nowMs += 50_000;
  fixture.settle();
  assert.deepEqual(fixture.lines(), ['3/0@1']);
  fixture.nowMs += 900;
  fixture.settle();
  assert.deepEqual(fixture.lines(), []);
  fixture.nowMs += 200;
  fixture.settle();
  assert.deepEqual(fixture.lines(), ['3/0@1']);
});

test('progress notifications for many streams are spread over several steps', () => {
  const fixture = new WatchFixture({ progressNotifyIntervalMs: 1_000 });
  for (let streamId = 0; streamId < 1_000; streamId += 1) {
    fixture.open(streamId);
    fixture.create(streamId, 'k', { progress_notify: true });
  }
  fixture.lines();
  fixture.nowMs += 1_200;
  assert.ok(fixture.hub.step(fixture.nowMs, 10));
  const first = fixture.lines().length;
  assert.ok(first > 0 && first < 1_000);
  fixture.settle();
  assert.equal(first + fixture.lines().length, 1_000);
});
