/** The timer queue of a simulation. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { VirtualTime } from '../../src/simulator/time.js';

test('actions run by due time and then in order of creation, unless they are canceled', () => {
  const prng = new Prng(1);
  const time = new VirtualTime(1);
  const ran: number[] = [];
  const timers = Array.from({ length: 2_000 }, (_, id) => {
    const delayMs = prng.nextBelow(20);
    return { id, delayMs, isCanceled: prng.nextBelow(4) === 0, cancel: time.after(delayMs, () => ran.push(id)) };
  });
  for (const { isCanceled, cancel } of timers) if (isCanceled) cancel();
  while (time.dueMs < Number.POSITIVE_INFINITY) time.next();
  const expected = timers.filter(({ isCanceled }) => !isCanceled).sort((a, b) => a.delayMs - b.delayMs);
  assert.deepEqual(
    ran,
    expected.map(({ id }) => id),
  );
});
