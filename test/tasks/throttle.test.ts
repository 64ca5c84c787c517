/**
 * Tests the throttling of bcrypt with a fake clock: it sleeps as long as it works, and only when requested. Importing
 * the passwords module lowers the priority of this test's thread, as it does for a task thread.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { hashSync } from 'bcryptjs';
import { comparePassword, hashPassword } from '../../src/tasks/passwords.js';
import { runThrottled, type ThrottleClock } from '../../src/tasks/throttle.js';

/** A clock that advances by 0.25 ms each time it is read. */
class FakeClock implements ThrottleClock {
  reads = 0;
  readonly sleeps: number[] = [];
  #ms = 0;

  nowMs = (): number => {
    this.reads += 1;
    this.#ms += 0.25;
    return this.#ms;
  };

  sleep = (durationMs: number): void => {
    this.sleeps.push(durationMs);
    this.#ms += durationMs;
  };
}

test('a throttled job sleeps 1 ms after each 1 ms of work', () => {
  const fakeClock = new FakeClock();
  runThrottled(() => Array.from({ length: 20 }, () => Date.now()), fakeClock);
  assert.deepEqual(fakeClock.sleeps, [1, 1, 1, 1, 1]);
});

/** Replaces `Date.now` with a stub for the duration of a test. */
function stubDateNow(context: TestContext): () => number {
  const clock = Date.now;
  context.after(() => {
    Date.now = clock;
  });
  Date.now = () => 42;
  return Date.now;
}

test('Date.now returns the real time inside a throttled job and is restored afterwards', context => {
  const clock = stubDateNow(context);
  const fakeClock = new FakeClock();
  const times = runThrottled(() => {
    assert.notEqual(Date.now, clock);
    return Array.from({ length: 20 }, () => Date.now());
  }, fakeClock);
  assert.deepEqual(times, new Array(20).fill(42));
  assert.ok(fakeClock.sleeps.length > 0);
  assert.equal(Date.now, clock);
});

test('Date.now is restored if the job or the sleep throws', context => {
  const clock = stubDateNow(context);
  const fakeClock = new FakeClock();
  assert.throws(() => runThrottled(() => assert.fail('the job'), fakeClock), /the job/);
  assert.equal(Date.now, clock);
  const sleep = (): void => assert.fail('the sleep');
  const job = (): number[] => Array.from({ length: 20 }, () => Date.now());
  assert.throws(() => runThrottled(job, { nowMs: fakeClock.nowMs, sleep }), /the sleep/);
  assert.equal(Date.now, clock);
});

test('throttled bcrypt sleeps between rounds and gives the same results', context => {
  const cost = 6;
  const hash = hashSync('secret', cost);
  const clock = stubDateNow(context);
  for (const isThrottled of [true, false]) {
    const counted = <Value>(job: (fakeClock: FakeClock) => Value): Value => {
      const fakeClock = new FakeClock();
      const value = job(fakeClock);
      assert.equal(
        fakeClock.sleeps.length >= 2 ** cost / 5,
        isThrottled,
        `${fakeClock.sleeps.length} sleeps, ${fakeClock.reads} clock reads`,
      );
      assert.equal(fakeClock.sleeps.length > 0, isThrottled);
      assert.equal(Date.now, clock);
      return value;
    };
    const right = counted(fakeClock => comparePassword({ password: 'secret', hash, isThrottled }, fakeClock));
    const wrong = counted(fakeClock => comparePassword({ password: 'Secret', hash, isThrottled }, fakeClock));
    assert.deepEqual([right, wrong], [true, false]);
    const made = counted(fakeClock => hashPassword({ password: 'ß', cost, isThrottled }, fakeClock));
    assert.match(made, /^\$2a\$06\$/);
    assert.equal(comparePassword({ password: 'ß', hash: made, isThrottled }), true, 'with the real clock');
  }
  assert.equal(comparePassword({ password: 'secret', hash: `$2x${hash.slice(3)}`, isThrottled: true }), false);
  assert.equal(Date.now, clock);
});
