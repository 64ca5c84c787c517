/** As in etcd, the responses of a watcher that catches up can exceed the default limit of a gRPC client. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { encode } from '../../../src/wire/schema.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import { FROM_KEY, WatchFixture } from './support.js';

const CLIENT_BYTES_MAX = 4 * 1024 * 1024;
const BATCH_BYTES_MAX = 12 * 1024 * 1024 + 1024;
const PUTS = 40;

test('a watcher that starts in the past or falls behind gets all events, in responses of up to 12 MiB', t => {
  const events = requireEvents(t, [], ['history above 4 MiB']);
  for (const seed of seeds(2, 10)) {
    const prng = new Prng(seed);
    const createdAt: number[] = [];
    const received: number[] = [];
    const fixture = new WatchFixture({
      observe: (stream, response) => {
        received[stream] = (received[stream] ?? 0) + response.events.length;
        const isLive = response.events.some(({ kv }) => Number(kv?.mod_revision) > createdAt[stream]!);
        const { length } = encode('etcdserverpb.WatchResponse', response);
        assert.ok(length <= BATCH_BYTES_MAX, `SEEDS=${seed}`);
        if (length > CLIENT_BYTES_MAX && !isLive) events.count('history above 4 MiB');
      },
    });
    const read = (): void => {
      for (const stream of createdAt.keys()) fixture.take(stream);
      fixture.settle();
    };
    for (let put = 0; put < PUTS; put += 1) {
      if (put === 0 || prng.nextBelow(16) === 0) {
        const stream = createdAt.push(fixture.mvcc.currentRevision) - 1;
        const range = prng.nextBelow(2) === 0 && { range_end: FROM_KEY };
        fixture.open(stream);
        fixture.create(stream, 'k', { ...range, start_revision: 2, prev_kv: prng.nextBelow(2) === 0 });
      }
      fixture.put(['k', 'v'.repeat(prng.nextBelow(800_000))]);
      if (prng.nextBelow(16) === 0) read();
    }
    for (let round = 0; round < PUTS; round += 1) read();
    assert.deepEqual(new Set(received), new Set([PUTS]), `SEEDS=${seed}`);
  }
});

test('a watcher gets the first 128 revisions that it has missed in small responses, and later ones in large ones', () => {
  for (const range of [{}, { range_end: FROM_KEY }]) {
    const firstLarge: number[] = [];
    const fixture = new WatchFixture({
      observe: (_stream, response) => {
        const isLarge = encode('etcdserverpb.WatchResponse', response).length > CLIENT_BYTES_MAX;
        if (isLarge) firstLarge.push(Number(response.events[0]?.kv?.mod_revision));
      },
    });
    fixture.open(0);
    fixture.create(0, 'k', range);
    // The first response uses up the stream's credit.
    const missed = fixture.put(['k', 'v'.repeat(300_000)]) + 1;
    fixture.settle();
    for (let put = 0; put < 228; put += 1) fixture.put(['k', 'v'.repeat(100_000)]);
    for (let round = 0; round < 40; round += 1) {
      fixture.settle();
      fixture.take(0);
    }
    assert.equal(firstLarge.length, 1);
    assert.ok(firstLarge[0]! >= missed + 128, `a large response begins at revision ${firstLarge[0]}`);
  }
});
