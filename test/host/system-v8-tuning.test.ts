import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cachedDataVersionTag } from 'node:v8';
import { endV8Tuning, growingPercent } from '../../src/host/v8-tuning.js';
import { startCluster } from '../../src/index.js';
import { realClock } from '../../src/runtime/real-clock.js';

test('growingPercent lets a small heap grow with the traffic, and limits a large heap', () => {
  const percent = (megabytesPerSecond: number, heapMegabytes: number) =>
    growingPercent(megabytesPerSecond * 1e6, heapMegabytes * 1e6);
  assert.deepEqual([percent(8, 10), percent(25, 10), percent(200, 10), percent(200, 500)], [200, 500, 900, 200]);
});

for (const [options, changes] of [
  [{}, false],
  [{ tuneV8: true }, true],
] as const) {
  test(`a cluster under load ${changes ? 'changes' : 'keeps'} the V8 flags with ${JSON.stringify(options)}`, async t => {
    await using cluster = await startCluster({ members: 1, logLevel: 'silent', ...options });
    t.after(endV8Tuning);
    // The tag includes a hash of all flags.
    const before = cachedDataVersionTag();
    // The clock advances with the writes, so the traffic is 20 MB/s on any machine.
    let nowMs = realClock.nowMs();
    const clock = t.mock.method(realClock, 'nowMs', () => nowMs);
    let hasChanged = false;
    for (let count = 0; count < 24; count += 1) {
      nowMs += 25;
      await cluster.client().put('large', new Uint8Array(500_000));
      hasChanged ||= cachedDataVersionTag() !== before;
    }
    clock.mock.restore();
    assert.equal(hasChanged, changes);
  });
}
