/** The limits of a script for `kvorum bench --script`, just below and above their values. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Driver } from '../../../src/load/driver.js';
import { Iterations } from '../../../src/load/script/iterations.js';
import type { MeasuredChannel } from '../../../src/load/script/measured-channel.js';
import { Steps } from '../../../src/load/script/steps.js';

test('a phase ends with an error if more than 200,000 calls are pending', async () => {
  const run = (pendingCalls: number) => {
    const driver = new Driver(1);
    const channel = { pendingCalls, responses: 0 } as MeasuredChannel;
    return driver.run(new Iterations(driver, channel, async () => {}), { requests: 1 });
  };
  assert.equal((await run(200_000)).requests, 1);
  await assert.rejects(run(200_001));
});

test('a script may use 100 names of steps, each of 1 to 100 characters', async () => {
  let misuses = 0;
  const { step } = new Steps(() => misuses++);
  for (const name of ['', 'a'.repeat(101), 7])
    await assert.rejects(
      step(name as string, () => {}),
      TypeError,
    );
  await assert.rejects(step('a', Promise.resolve() as never), TypeError);
  for (let length = 1; length <= 100; length++) assert.equal(await step('a'.repeat(length), () => length), length);
  await assert.rejects(
    step('b', () => {}),
    TypeError,
  );
  assert.equal(misuses, 5);
});
