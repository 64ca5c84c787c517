/** Tests for lease expiry on the primary: due times, rate limits and leader changes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AssertionError } from '../../../src/base/assert.js';
import { Lessor } from '../../../src/member/lease/lessor.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { decodeLeaseRecord } from '../../../src/wire/lease-record.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';

const EXTEND_MS = 1_000;

function createLessor(storage = new MemoryStateStore(), checkpointPersist = true): Lessor {
  return new Lessor({ storage, minimumTtlSeconds: 2, checkpointPersist });
}

/** Returns a lessor without leases that was promoted at 0 ms. */
function createPrimary(): Lessor {
  const lessor = createLessor();
  lessor.promote(EXTEND_MS);
  return lessor;
}

function grantAll(lessor: Lessor, count: number, ttlOf: (number: number) => number): void {
  for (let number = 1; number <= count; number += 1) lessor.grant(BigInt(number), BigInt(ttlOf(number)));
}

function dueAt(lessor: Lessor, nowMs: number): bigint[] {
  lessor.advance(nowMs);
  lessor.confirmExpiries(nowMs);
  const due = lessor.dueRevocations();
  lessor.check();
  return due;
}

test('a lease is due for revocation once its TTL has passed, and again every 3 s until it is removed', () => {
  const lessor = createPrimary();
  lessor.advance(100.25);
  lessor.grant(5n, 10n);
  for (const nowMs of [100.25, 5_000, 10_100, 10_100.2]) assert.deepEqual(dueAt(lessor, nowMs), []);
  assert.deepEqual(dueAt(lessor, 10_100.25), [5n]);
  for (const nowMs of [10_600, 11_100, 13_100]) assert.deepEqual(dueAt(lessor, nowMs), []);
  assert.deepEqual(dueAt(lessor, 13_101), [5n]);
  assert.deepEqual(dueAt(lessor, 16_102), [5n]);
  lessor.remove(5n);
  assert.deepEqual(dueAt(lessor, 1e9), []);
  assert.throws(() => lessor.remove(5n), AssertionError);
});

test('dueRevocations returns at most 500 leases per scan, earliest first, with 500 ms between scans', () => {
  const lessor = createPrimary();
  grantAll(lessor, 1_200, number => 3_000 - number);
  lessor.advance(1e7);
  const scans: bigint[][] = [];
  for (let nowMs = 1e7; nowMs < 1e7 + 2_900; nowMs += 100) {
    const due = dueAt(lessor, nowMs);
    if (due.length > 0) scans.push([BigInt(nowMs - 1e7), due[0]!, due.at(-1)!, BigInt(due.length)]);
  }
  assert.deepEqual(scans, [
    [0n, 1_200n, 701n, 500n],
    [500n, 700n, 201n, 500n],
    [1_000n, 200n, 1n, 200n],
  ]);
});

test('renew resets the full TTL unless the lease has expired', () => {
  const lessor = createPrimary();
  lessor.grant(5n, 10n);
  lessor.grant(6n, 1n);
  assert.equal(lessor.renew(7n), 'unknown');
  lessor.advance(1_999);
  assert.deepEqual(lessor.renew(6n), { ttlSeconds: 2, clearsCheckpoint: false });
  lessor.advance(3_998);
  assert.deepEqual(lessor.timeToLive(6n)?.remainingSeconds, 0);
  assert.deepEqual(dueAt(lessor, 3_998.9), []);
  lessor.advance(3_999);
  assert.equal(lessor.renew(6n), 'expired');
  assert.equal(lessor.has(6n), true);
  assert.deepEqual(dueAt(lessor, 3_999), [6n]);
  assert.equal(lessor.renew(6n), 'expired', 'being revoked');
  lessor.remove(6n);
  assert.equal(lessor.renew(6n), 'unknown');
  lessor.advance(9_999.5);
  assert.deepEqual(lessor.renew(5n), { ttlSeconds: 10, clearsCheckpoint: false });
  assert.deepEqual(dueAt(lessor, 19_999), []);
  assert.deepEqual(dueAt(lessor, 19_999.5), [5n]);
});

test('timeToLive rounds down, and returns -1 from one second after the expiry', () => {
  const lessor = createPrimary();
  lessor.grant(5n, 10n);
  lessor.attachments.attach(40, 5n);
  const cases = [
    [0, 10],
    [1, 9],
    [9_001, 0],
    [10_000, 0],
    [10_999, 0],
    [11_000, -1],
    [60_000, -1],
  ] as const;
  for (const [nowMs, remainingSeconds] of cases) {
    lessor.advance(nowMs);
    lessor.confirmExpiries(nowMs);
    assert.deepEqual(lessor.timeToLive(5n), { remainingSeconds, grantedSeconds: 10, slots: [40] });
  }
  assert.equal(lessor.timeToLive(6n), undefined);
});

test('only a primary tracks expiries, and each promotion resets them', () => {
  const lessor = createLessor();
  lessor.grant(5n, 10n);
  lessor.grant(6n, 3n);
  assert.equal(lessor.isPrimary, false);
  assert.deepEqual(dueAt(lessor, 1e6), []);
  assert.throws(() => lessor.renew(5n), AssertionError);
  assert.throws(() => lessor.timeToLive(5n), AssertionError);
  assert.deepEqual(lessor.list(), [5n, 6n]);
  lessor.promote(EXTEND_MS);
  assert.equal(lessor.isPrimary, true);
  assert.deepEqual(lessor.list(), [6n, 5n]);
  assert.deepEqual(dueAt(lessor, 1e6 + 3_999), []);
  assert.deepEqual(dueAt(lessor, 1e6 + 4_000), [6n]);
  lessor.demote();
  assert.deepEqual(dueAt(lessor, 2e6), []);
  lessor.grant(7n, 2n);
  lessor.promote(EXTEND_MS);
  assert.deepEqual(dueAt(lessor, 2e6 + 2_999), []);
  assert.deepEqual(dueAt(lessor, 2e6 + 3_000), [7n]);
  lessor.promote(EXTEND_MS);
  assert.equal(typeof lessor.renew(7n), 'object', 'a promotion must reset a lease that was due');
});

test('Lessor.advance ignores an earlier time', () => {
  const lessor = createPrimary();
  lessor.advance(5_000);
  lessor.advance(10);
  lessor.grant(5n, 2n);
  assert.deepEqual(dueAt(lessor, 6_999), []);
  assert.deepEqual(dueAt(lessor, 7_000), [5n]);
});

test('promote spreads 1000 or more leases to at most 750 expiries per second, none of them early', () => {
  for (const [count, ttlOf] of [
    [999, () => 10],
    [1_000, () => 10],
    [4_000, () => 10],
    [4_000, (number: number) => 10 + (number % 3)],
    [4_000, (number: number) => 10 + Math.floor(number / 500)],
  ] as const) {
    const lessor = createLessor();
    grantAll(lessor, count, ttlOf);
    lessor.promote(EXTEND_MS);
    const dueMs: number[] = [];
    const longestTtl = Math.max(...lessor.list().map(id => ttlOf(Number(id))));
    for (let nowMs = 0; dueMs.length < count; nowMs += 500) {
      for (const id of dueAt(lessor, nowMs)) {
        assert.ok(nowMs >= ttlOf(Number(id)) * 1_000 + EXTEND_MS, 'no lease may expire early');
        dueMs.push(nowMs);
        lessor.remove(id);
      }
    }
    const spans = dueMs.slice(750).map((ms, at) => ms - dueMs[at]!);
    if (count < 1_000) assert.deepEqual(new Set(dueMs), new Set([11_000, 11_500]));
    else assert.ok(Math.min(...spans) >= 1_000, `${Math.min(...spans)} ms`);
    const secondsAtLeast = Math.ceil(count / 750) - 1;
    assert.ok(dueMs.at(-1)! <= (longestTtl + secondsAtLeast + 1) * 1_000 + EXTEND_MS, 'delay must be minimal');
  }
});

test('leases with over five minutes left are checkpointed once per interval, unless just renewed', () => {
  const intervalMs = 300_000;
  const lessor = createPrimary();
  lessor.grant(5n, 301n);
  lessor.grant(6n, 300n);
  lessor.grant(7n, 3_600n);
  lessor.grant(8n, 3_600n);
  const at = (nowMs: number): [bigint, number][] => {
    lessor.advance(nowMs);
    return lessor.dueCheckpoints(intervalMs).map(({ id, remainingTtlSeconds }) => [id, remainingTtlSeconds]);
  };
  assert.deepEqual(at(299_999), []);
  lessor.renew(8n);
  assert.deepEqual(at(300_000.5), [
    [5n, 1],
    [7n, 3_300],
  ]);
  assert.deepEqual(at(300_001), []);
  lessor.checkpoint(7n, 3_300);
  assert.deepEqual(lessor.renew(7n), { ttlSeconds: 3_600, clearsCheckpoint: true });
  assert.equal(lessor.timeToLive(7n)?.remainingSeconds, 3_600);
  lessor.checkpoint(7n, 0);
  assert.deepEqual(lessor.renew(7n), { ttlSeconds: 3_600, clearsCheckpoint: false });
  assert.deepEqual(at(600_000), []);
  assert.deepEqual(at(600_001), [
    [7n, 3_300],
    [8n, 3_300],
  ]);
  lessor.remove(7n);
  assert.deepEqual(at(900_002), [[8n, 3_000]]);
  lessor.demote();
  assert.deepEqual(at(9e6), []);
});

test('renew also clears a checkpoint that is proposed but not yet applied', () => {
  const lessor = createPrimary();
  lessor.grant(7n, 600n);
  lessor.advance(250_000);
  assert.deepEqual(lessor.dueCheckpoints(200_000), [{ id: 7n, remainingTtlSeconds: 350 }]);
  assert.deepEqual(lessor.renew(7n), { ttlSeconds: 600, clearsCheckpoint: true }, 'proposed, not applied');
  lessor.checkpoint(7n, 350);
  assert.deepEqual(lessor.renew(7n), { ttlSeconds: 600, clearsCheckpoint: true });
  lessor.checkpoint(7n, 0);
  assert.deepEqual(lessor.renew(7n), { ttlSeconds: 600, clearsCheckpoint: false });
});

test('a checkpoint that is cleared after the promotion does not shorten the lease (L2)', () => {
  const lessor = createLessor();
  for (const id of [7n, 8n]) {
    lessor.grant(id, 600n);
    lessor.checkpoint(id, 20);
  }
  lessor.promote(EXTEND_MS);
  lessor.checkpoint(7n, 0);
  assert.equal(lessor.timeToLive(7n)?.remainingSeconds, 600);
  lessor.advance(21_000);
  lessor.checkpoint(8n, 0);
  assert.equal(lessor.renew(8n), 'expired', 'an expired lease must stay expired');
  assert.deepEqual(dueAt(lessor, 21_000), [8n]);
});

test('a lease that is past its expiry is neither due nor reported as expired until that is confirmed', () => {
  const lessor = createPrimary();
  lessor.grant(5n, 2n);
  lessor.grant(6n, 4n);
  lessor.advance(9_000);
  assert.deepEqual([lessor.dueRevocations(), lessor.timeToLive(5n)?.remainingSeconds], [[], 0]);
  lessor.confirmExpiries(3_999);
  assert.deepEqual([lessor.dueRevocations(), lessor.timeToLive(5n)?.remainingSeconds], [[5n], -1]);
});

test('a waiting renewal keeps a lease only if it was sent before the expiry, and only while it waits', () => {
  const lessor = createPrimary();
  grantAll(lessor, 4, () => 2);
  lessor.advance(9_000);
  const sentMs = [1_999, 1_999, 2_000].map((atMs, at) => [BigInt(at + 1), atMs] as const);
  lessor.confirmExpiries(9_000, new Map(sentMs));
  assert.deepEqual(lessor.dueRevocations().sort(), [3n, 4n]);
  assert.equal(lessor.timeToLive(1n)?.remainingSeconds, 0);
  assert.deepEqual(lessor.renew(1n), { ttlSeconds: 2, clearsCheckpoint: false });
  assert.deepEqual(dueAt(lessor, 9_500), [2n]);
  assert.deepEqual([dueAt(lessor, 10_999), dueAt(lessor, 11_000)], [[], [1n]]);
});

test('a waiting renewal does not keep a lease whose revocation may be in the log (L6)', () => {
  const lessor = createPrimary();
  lessor.grant(5n, 2n);
  assert.deepEqual(dueAt(lessor, 2_000), [5n]);
  lessor.confirmExpiries(2_000, new Map([[5n, 0]]));
  assert.equal(lessor.renew(5n), 'expired');
  assert.deepEqual(dueAt(lessor, 5_000), [5n], 'revocation must be retried on schedule');
});

test('dueCheckpoints returns at most 1000 checkpoints per call', () => {
  const lessor = createPrimary();
  grantAll(lessor, 2_500, () => 10_000);
  lessor.advance(1_000);
  const lengths = [1, 2, 3, 4].map(() => lessor.dueCheckpoints(1_000).length);
  assert.deepEqual(lengths, [1_000, 1_000, 500, 0]);
});

test('a restarted lessor loads leases and persisted checkpoints, and applies a higher minimum TTL', () => {
  for (const persist of [true, false]) {
    const storage = new MemoryStateStore();
    const lessor = createLessor(storage, persist);
    lessor.grant(5n, 600n);
    lessor.grant(-6n, 3n);
    lessor.checkpoint(5n, 20);
    lessor.checkpoint(99n, 20);
    assert.deepEqual(
      storage.list('lease').map(([, value]) => decodeLeaseRecord(value)),
      [
        { id: 5n, ttlSeconds: 600, remainingSeconds: persist ? 20 : 0 },
        { id: -6n, ttlSeconds: 3, remainingSeconds: 0 },
      ],
    );
    const restarted = new Lessor({ storage, minimumTtlSeconds: 4, checkpointPersist: persist });
    restarted.promote(EXTEND_MS);
    assert.equal(restarted.timeToLive(5n)?.remainingSeconds, persist ? 21 : 601);
    assert.deepEqual(restarted.timeToLive(-6n), { remainingSeconds: 5, grantedSeconds: 4, slots: [] });
    assert.equal(restarted.grant(5n, 9n), EtcdErrorCode.LeaseExist);
  }
});

test('Lessor.remove throws for a lease that still has keys', () => {
  const lessor = createPrimary();
  lessor.grant(5n, 10n);
  lessor.attachments.attach(8, 5n);
  assert.throws(() => lessor.remove(5n), AssertionError);
  lessor.attachments.attach(8, 0n);
  lessor.remove(5n);
  lessor.check();
});

test('a time jump ends when the next lease is due, even with a fractional clock', () => {
  for (let step = 1; step <= 200; step += 1) {
    const lessor = createPrimary();
    lessor.advance(step / 7);
    lessor.grant(5n, 60n);
    const [nowMs, aheadMs] = [1_000 + step / 3, step / 11];
    lessor.advance(nowMs + aheadMs);
    const { passMs } = lessor.planTimeJump(600_000, new Set());
    // The member adds the jump to its offset from real time.
    assert.deepEqual(dueAt(lessor, nowMs + (aheadMs + passMs)), [5n], `step ${step}`);
  }
});

test('a time jump reports the leases that expire between its steps, and none after its last step', () => {
  const lessor = createPrimary();
  for (const id of [1n, 2n, 3n]) lessor.grant(id, 10n * id);
  const expire = (nowMs: number): void => {
    for (const id of dueAt(lessor, nowMs)) lessor.remove(id);
  };
  lessor.advance(1_000);
  lessor.planTimeJump(25_000, new Set());
  expire(10_000);
  assert.deepEqual(lessor.takeExpired(true), [1n]);
  expire(20_000);
  lessor.planTimeJump(5_000, new Set());
  assert.deepEqual(lessor.takeExpired(false), [2n]);
  expire(30_000);
  assert.deepEqual([lessor.size, lessor.takeExpired(false)], [0, []]);
});

test('a backdated lease expires with its TTL, without the extension of a promotion or a wait for its client', () => {
  const lessor = createPrimary();
  lessor.grant(5n, 600n);
  lessor.demote();
  lessor.promote(50_000);
  assert.deepEqual(lessor.listExpiringWithin(600_000), []);
  lessor.backdate(5n, 0);
  assert.deepEqual(lessor.listExpiringWithin(600_000), [5n]);
  assert.equal(lessor.planTimeJump(600_000, new Set()).waitMs, 0);
  lessor.check();
});

test('a deferred lease ages in a time jump, keeps its real time, and is due in the next jump that decides it', () => {
  const lessor = createPrimary();
  for (const id of [1n, 2n]) lessor.grant(id, 60n);
  assert.equal(lessor.planTimeJump(50_000, new Set(), new Set([1n, 2n])).passMs, 50_000);
  lessor.advance(50_000);
  assert.equal(lessor.timeToLive(1n)?.remainingSeconds, 10);
  assert.deepEqual(lessor.listExpiringWithin(10_000), [1n, 2n]);
  assert.deepEqual(dueAt(lessor, 80_000), []);
  assert.deepEqual(lessor.renew(2n), { ttlSeconds: 60, clearsCheckpoint: false });
  assert.deepEqual(lessor.listExpiringWithin(10_000), [1n]);
  const { passMs } = lessor.planTimeJump(10_000, new Set());
  assert.deepEqual(dueAt(lessor, 80_000 + passMs), [1n]);
  lessor.check();
});

test('a time jump reports a lease that expires while it waits for the client of another', () => {
  const lessor = createPrimary();
  lessor.grant(1n, 10n);
  lessor.advance(9_990);
  lessor.grant(2n, 60n);
  assert.ok(lessor.planTimeJump(600_000, new Set()).waitMs > 10);
  for (const id of dueAt(lessor, 10_000)) lessor.remove(id);
  assert.deepEqual(lessor.takeExpired(true), [1n]);
});

test('a time jump after a promotion waits about a second for clients, however long the election timeout is', () => {
  const lessor = createPrimary();
  lessor.grant(5n, 600n);
  lessor.advance(10_000);
  lessor.demote();
  lessor.promote(50_000);
  assert.deepEqual(lessor.planTimeJump(700_000, new Set()), { passMs: 0, waitMs: 1_050 });
  lessor.advance(11_050);
  assert.deepEqual(lessor.planTimeJump(700_000, new Set()), { passMs: 648_950, waitMs: 0 });
});
