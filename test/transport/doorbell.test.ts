import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createDoorbell, Doorbell } from '../../src/transport/doorbell.js';

/** Longer than any test may run, so a lost wakeup fails the test with a timeout. */
const FOREVER_MS = 10 * 60_000;

/** Pending waits do not keep a thread alive, by design. */
const keepAlive = setInterval(() => {}, 1000);
test.after(() => clearInterval(keepAlive));

test('wait returns undefined once after earlier rings', async () => {
  const bell = new Doorbell(createDoorbell());
  bell.ring();
  bell.ring();
  assert.equal(bell.wait(FOREVER_MS), undefined);
  const sleep = bell.wait(FOREVER_MS);
  assert.ok(sleep !== undefined);
  bell.ring();
  await sleep;
  bell.close();
});

test('a ring through any view of the doorbell wakes the owner', async () => {
  const buffer = createDoorbell();
  const bell = new Doorbell(buffer);
  const other = new Doorbell(buffer);
  for (let i = 0; i < 100; i++) {
    const sleep = bell.wait(FOREVER_MS);
    assert.ok(sleep !== undefined);
    other.ring();
    await sleep;
  }
  bell.close();
});

test('wait times out without a ring, and the next wait reuses its waiter', async () => {
  const bell = new Doorbell(createDoorbell());
  for (let i = 0; i < 5; i++) await bell.wait(1);
  const sleep = bell.wait(FOREVER_MS);
  bell.ring();
  await sleep;
  // A shorter timeout replaces a longer one.
  await bell.wait(1);
  await bell.wait(0);
  bell.close();
});

test('a ring that comes after a timeout is not lost', async () => {
  const bell = new Doorbell(createDoorbell());
  for (let i = 0; i < 50; i++) {
    await bell.wait(0);
    bell.ring();
    assert.equal(bell.wait(FOREVER_MS), undefined);
    const sleep = bell.wait(FOREVER_MS);
    bell.ring();
    await sleep;
  }
  bell.close();
});

test('the owner can wake itself without losing a later ring', async () => {
  const bell = new Doorbell(createDoorbell());
  bell.wake(); // No wait is pending, so this has no effect.
  const sleep = bell.wait(FOREVER_MS);
  bell.wake();
  await sleep;
  bell.ring();
  assert.equal(bell.wait(FOREVER_MS), undefined);
  bell.close();
});

test('a new owner recovers from a doorbell that its predecessor left armed', async () => {
  const buffer = createDoorbell();
  void new Doorbell(buffer).wait(FOREVER_MS); // Simulates a thread that dies while waiting.
  const bell = new Doorbell(buffer);
  assert.equal(bell.wait(FOREVER_MS), undefined, 'one spurious wakeup');
  const sleep = bell.wait(FOREVER_MS);
  assert.ok(sleep !== undefined);
  new Doorbell(buffer).ring();
  await sleep;
  bell.close();
});

test('close releases the waiter', async () => {
  const buffer = createDoorbell();
  const bell = new Doorbell(buffer);
  await bell.wait(0);
  bell.close();
  assert.equal(Atomics.notify(new Int32Array(buffer.memory), 0), 0);
});

test('wait rejects an invalid timeout and concurrent waits', () => {
  const bell = new Doorbell(createDoorbell());
  assert.throws(() => bell.wait(-1), /timeout/);
  assert.throws(() => bell.wait(Number.POSITIVE_INFINITY), /timeout/);
  void bell.wait(FOREVER_MS);
  assert.throws(() => bell.wait(FOREVER_MS), /already pending/);
  bell.close();
});

test('block sees each earlier ring once', () => {
  const bell = new Doorbell(createDoorbell());
  assert.equal(bell.block(1), false);
  bell.ring();
  assert.equal(bell.block(FOREVER_MS), true);
  assert.equal(bell.block(0), false);
});
