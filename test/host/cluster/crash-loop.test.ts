/** Which deaths keep a member down. long-crash-loop.test.ts has real members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CrashLoopDetector } from '../../../src/host/cluster/crash-loop.js';

/** Returns the number of the death that keeps the member down; undefined if none of 20 does. */
function findLastDeath(message: (death: number) => string, runMs = 1, getsReady = true): number | undefined {
  const detector = new CrashLoopDetector();
  for (let death = 1; death <= 20; death += 1) {
    if (getsReady) detector.recordReady((death - 1) * runMs);
    if (detector.recordDeath(message(death), death * runMs)) return death;
  }
  return undefined;
}

test('CrashLoopDetector stops at the fifth death for one reason, whatever its numbers and the deaths between', () => {
  assert.equal(
    findLastDeath(death => `commit failed term=${death}`),
    5,
  );
  assert.equal(
    findLastDeath(death => (death % 2 === 1 ? 'one' : 'another')),
    9,
  );
});

test('CrashLoopDetector starts over after a minute of service, but not after a long replay', () => {
  assert.equal(
    findLastDeath(() => 'bug', 61_000),
    undefined,
  );
  assert.equal(
    findLastDeath(() => 'bug', 61_000, false),
    5,
  );
});

test('CrashLoopDetector ignores a full disk and a lack of descriptors', () => {
  for (const message of ['no space left on the disk of m1', 'ENOSPC: no space left on device, write', 'EMFILE: open']) {
    assert.equal(
      findLastDeath(() => message),
      undefined,
      message,
    );
  }
});
