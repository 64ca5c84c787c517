/** Watches of revisions whose events are about as large as a message. */
import '../../support/small-messages.js';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BODY_BYTES_MAX } from '../../../src/transport/layout.js';
import { bytesOf, FROM_KEY, WatchFixture } from './support.js';

/** Returns a fixture with `keys` keys, and the number of events that each stream has received or 'canceled'. */
function setUp(keys: number, valueBytes: number) {
  const received: (number | 'canceled')[] = [];
  const fixture = new WatchFixture({
    observe: (streamId, { events, canceled }) => {
      received[streamId] = canceled ? 'canceled' : Number(received[streamId] ?? 0) + events.length;
    },
  });
  fixture.put(...Array.from({ length: keys }, (_, at) => [`k${at}`, 'v'.repeat(valueBytes)] as const));
  return { fixture, received };
}

for (const [valueBytes, expected] of [
  [BODY_BYTES_MAX / 8 - 64, 8],
  [BODY_BYTES_MAX / 8, 'canceled'],
] as const) {
  test(`a revision just ${expected === 8 ? 'below the limit is sent' : 'above the limit cancels only its watcher'}`, () => {
    const { fixture, received } = setUp(8, valueBytes);
    fixture.open(0, 1, 2);
    fixture.create(0, 'k', { range_end: FROM_KEY });
    fixture.create(1, 'k', { range_end: FROM_KEY, prev_kv: true });
    fixture.create(2, 'k', { range_end: FROM_KEY, prev_kv: true, fragment: true });
    fixture.remove('k', null);
    fixture.settle();
    assert.deepEqual(received, [8, expected, 8]);
  });
}

test('revisions that exceed the limit only together are all sent', () => {
  const { fixture, received } = setUp(8, BODY_BYTES_MAX / 4);
  fixture.open(0);
  fixture.create(0, 'k', { range_end: FROM_KEY, prev_kv: true });
  for (let at = 0; at < 8; at += 1) fixture.remove(`k${at}`);
  for (let round = 0; round < 8; round += 1) {
    fixture.settle();
    fixture.take(0);
  }
  assert.deepEqual(received, [8]);
});

test('oversized responses wait until clients have read or dropped earlier ones, and small ones do not', () => {
  const { fixture, received } = setUp(6, BODY_BYTES_MAX / 8);
  fixture.open(0, 1, 2, 3, 4, 5);
  for (const streamId of [0, 1, 2, 3, 4]) fixture.create(streamId, 'k', { range_end: FROM_KEY, start_revision: 1n });
  fixture.create(5, 'k0', { start_revision: 1n });
  fixture.settle();
  assert.deepEqual(received, [6, 6, 6, 0, 0, 1]);
  fixture.take(0);
  fixture.settle();
  assert.deepEqual(received, [6, 6, 6, 6, 0, 1]);
  fixture.hub.close(1);
  fixture.settle();
  assert.deepEqual(received, [6, 6, 6, 6, 6, 1]);
});

test('many overlapping ranges get a deletion of many keys in several steps, each event once', () => {
  const { fixture, received } = setUp(500, 1);
  for (let streamId = 0; streamId < 40; streamId += 1) {
    fixture.open(streamId);
    fixture.create(streamId, 'k', { range_end: bytesOf(`l${streamId}`) });
  }
  fixture.remove('k', null);
  assert.ok(fixture.settle() > 1);
  assert.deepEqual(received, Array(40).fill(500));
});
