import assert from 'node:assert/strict';
import { test } from 'node:test';
import { eventually, eventuallyResolves, withDeadline } from './wait.js';

const SHORT = { timeoutMs: 20 };
const never = new Promise<never>(() => {});

test('eventually resolves with the first wanted value, also under fake timers', async t => {
  t.mock.timers.enable();
  let reads = 0;
  assert.equal(
    await eventually(
      () => ++reads,
      count => count >= 3,
    ),
    3,
  );
});

test('eventually rejects at the deadline with the last value, or says that no read has returned', async () => {
  const waiting = eventually(
    () => ({ leases: 4 }),
    ({ leases }) => leases === 2,
    SHORT,
  );
  await assert.rejects(waiting, /leases === 2.*last value: \{ leases: 4 \}/s);
  await assert.rejects(
    eventually(() => never, Boolean, SHORT),
    /the first read has not returned/,
  );
});

test('eventually rejects at once if the read does, and eventuallyResolves repeats it', async () => {
  let attempts = 0;
  const failTwice = async (): Promise<number> => (++attempts <= 2 ? assert.fail('unavailable') : attempts);
  await assert.rejects(eventually(failTwice), { message: 'unavailable' });
  assert.equal(await eventuallyResolves(failTwice), 3);
});

test('withDeadline rejects with the awaited event', async () => {
  await assert.rejects(withDeadline(never, 'a leader', SHORT), {
    message: 'timed out after 20 ms waiting for a leader',
  });
});
