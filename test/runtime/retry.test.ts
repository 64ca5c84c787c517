import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Clock } from '../../src/runtime/clock.js';
import { realClock } from '../../src/runtime/real-clock.js';
import { poll, retry, withTimeout } from '../../src/runtime/retry.js';

/** Returns a clock whose timers fire at once and advance its time, and the delays of those timers. */
function createSkippingClock(): { clock: Clock; delays: number[] } {
  const delays: number[] = [];
  const clock: Clock = {
    ...realClock,
    nowMs: () => delays.reduce((sum, delayMs) => sum + delayMs, 0),
    setTimeout(callback, delayMs) {
      delays.push(delayMs);
      return realClock.setTimeout(callback, 0);
    },
  };
  return { clock, delays };
}

const failure = Object.assign(new Error('failed'), { code: 'FAILED' });

test('retry pauses after each failure, and resolves with the first result', async () => {
  const { clock, delays } = createSkippingClock();
  const operation = (attempt: number) => (attempt < 3 ? Promise.reject(failure) : Promise.resolve(attempt));
  assert.equal(await retry(clock, operation, { delayMs: attempt => 10 * attempt }), 3);
  assert.deepEqual(delays, [10, 20]);
});

test('retry rejects without a pause when shouldRetry returns false', async () => {
  const { clock, delays } = createSkippingClock();
  const options = { delayMs: 10, shouldRetry: (_: unknown, attempt: number) => attempt < 2 };
  await assert.rejects(
    retry(clock, () => Promise.reject(failure), options),
    { code: 'FAILED' },
  );
  assert.deepEqual(delays, [10]);
});

test('retry and poll reject with the reason of an aborted signal', async () => {
  const options = { delayMs: 10, signal: AbortSignal.abort(failure) };
  await assert.rejects(
    retry(realClock, () => Promise.reject(new Error('other')), options),
    { code: 'FAILED' },
  );
  await assert.rejects(
    poll(realClock, () => false, options),
    { code: 'FAILED' },
  );
});

test('poll checks once more after its timeout, and then resolves with undefined', async () => {
  for (const [readyAtMs, expected] of [
    [30, 'ready'],
    [31, undefined],
  ] as const) {
    const { clock, delays } = createSkippingClock();
    const check = () => clock.nowMs() >= readyAtMs && 'ready';
    assert.equal(await poll(clock, check, { delayMs: 10, timeoutMs: 25 }), expected);
    assert.deepEqual(delays, [10, 10, 10]);
  }
});

test('poll takes its deadline as a time of the clock', async () => {
  const { clock, delays } = createSkippingClock();
  delays.push(100);
  assert.equal(await poll(clock, () => delays.length > 5, { delayMs: 10, deadlineMs: 115 }), undefined);
  assert.deepEqual(delays, [100, 10, 10]);
});

test('poll rejects with the error of a check', async () => {
  await assert.rejects(
    poll(realClock, () => Promise.reject(failure), { delayMs: 10 }),
    { code: 'FAILED' },
  );
});

test('withTimeout aborts the signal of its work, after a result and after the timeout', async () => {
  const { clock } = createSkippingClock();
  const signals: AbortSignal[] = [];
  const run = (work: Promise<string>) => {
    const start = (signal: AbortSignal): Promise<string> => {
      signals.push(signal);
      return work;
    };
    return withTimeout(clock, start, 10, () => failure);
  };
  assert.equal(await run(Promise.resolve('done')), 'done');
  await assert.rejects(run(new Promise(() => {})), { code: 'FAILED' });
  assert.deepEqual(
    signals.map(({ aborted }) => aborted),
    [true, true],
  );
});
