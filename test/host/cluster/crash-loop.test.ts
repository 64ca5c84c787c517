/** Which deaths keep a member down. long-crash-loop.test.ts has real members. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CrashLoopDetector } from '../../../src/host/cluster/crash-loop.js';
import type { FailureKind } from '../../../src/transport/failure.js';

/** Returns the number of the death that keeps the member down; undefined if none of 20 does. */
function findLastDeath(
  message: (death: number) => string,
  runMs = 1,
  getsReady = true,
  kind: FailureKind = 'other',
): number | undefined {
  const detector = new CrashLoopDetector();
  for (let death = 1; death <= 20; death += 1) {
    if (getsReady) detector.recordReady((death - 1) * runMs);
    if (detector.recordDeath({ kind, message: message(death) }, death * runMs)) return death;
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

test('CrashLoopDetector ignores a full disk and a lack of descriptors by their kind, not by their message', () => {
  const findFor = (kind: FailureKind, message: string) => findLastDeath(() => message, 1, true, kind);
  assert.equal(findFor('noSpace', 'commit failed'), undefined);
  assert.equal(findFor('shortage', 'open failed'), undefined);
  assert.equal(findFor('system', "EIO: i/o error, open '/no space left/EMFILE/m1'"), 5);
});
