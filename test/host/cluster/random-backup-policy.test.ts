/** The schedule and the retention of backups, on a machine that sleeps, restarts and has a wrong clock. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import {
  advanceSchedule,
  applyRetention,
  CHECK_INTERVAL_MS,
  delayOf,
  RETRY_MS,
  scheduleAfter,
  startSchedule,
} from '../../../src/host/cluster/backup-policy.js';
import { type EventCounts, requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

const DAY_MS = 24 * 3_600_000;
const STEPS = 3_000;

interface Backup {
  readonly wallMs: number;
  readonly realMs: number;
  isPresent: boolean;
}

function runLaptop(seed: number, events: EventCounts): void {
  const prng = new Prng(seed);
  const intervalMs = [1_000, 45_000, 600_000, DAY_MS][prng.nextBelow(4)] as number;
  const retention = 1 + prng.nextBelow(4);
  const hasWrongClock = prng.nextBelow(2) === 0;
  const time = { realMs: 0, monotonicMs: 0, offsetMs: 1.8e12 };
  const read = () => ({ monotonicMs: time.monotonicMs, wallMs: time.realMs + time.offsetMs });
  let listed: Backup[] = [];
  let schedule = startSchedule(intervalMs, undefined, read());
  // The real time at which the next attempt is due. A wrong clock may only bring it forward.
  let dueMs = 0;

  const attempt = (): void => {
    const isSaved = prng.nextBelow(5) > 0;
    schedule = scheduleAfter(intervalMs, isSaved, read());
    dueMs = time.realMs + (isSaved ? intervalMs : Math.min(intervalMs, RETRY_MS));
    if (!isSaved) return events.count('failure');
    const saved = { wallMs: read().wallMs, realMs: time.realMs, isPresent: true };
    const present = [...listed, saved].filter(({ isPresent }) => isPresent);
    const { expired, forgotten } = applyRetention([...listed, saved], ({ isPresent }) => isPresent, retention);
    listed = [...listed, saved].filter(backup => !expired.includes(backup) && !forgotten.includes(backup));
    assert.equal(listed.at(-1), saved, `seed ${seed}: the new backup is kept`);
    assert.deepEqual(
      listed.filter(({ isPresent }) => isPresent),
      present.slice(-retention),
      `seed ${seed}`,
    );
    assert.ok(listed.length <= 2 * retention, `seed ${seed}: the list is bounded`);
    if (expired.some(({ wallMs }) => wallMs > saved.wallMs)) events.count('removal of a backup from the future');
    if (forgotten.length > 0) events.count('forgotten backup');
  };
  const restart = (): void => {
    time.realMs += prng.nextBelow(intervalMs);
    time.monotonicMs = prng.nextBelow(1_000);
    const last = listed.findLast(({ isPresent }) => isPresent);
    schedule = startSchedule(intervalMs, last?.wallMs, read());
    const isFromFuture = last !== undefined && last.wallMs > read().wallMs;
    if (isFromFuture) events.count('start with a backup from the future');
    if (last === undefined || isFromFuture) dueMs = time.realMs;
    else dueMs = (hasWrongClock ? time.realMs : last.realMs) + intervalMs;
  };

  for (let step = 0; step < STEPS; step += 1) {
    schedule = advanceSchedule(schedule, read());
    const delayMs = delayOf(schedule);
    if (delayMs === 0) {
      assert.ok(hasWrongClock || time.realMs >= dueMs, `seed ${seed}: a backup is early`);
      attempt();
      continue;
    }
    assert.ok(time.realMs + delayMs <= dueMs, `seed ${seed}: a backup is late`);
    assert.ok(delayMs <= CHECK_INTERVAL_MS, `seed ${seed}: a sleep would go unnoticed`);
    time.realMs += delayMs;
    time.monotonicMs += delayMs;
    const event = prng.nextBelow(40);
    if (event < 2) time.realMs += prng.nextBelow(2 * intervalMs);
    if (event < 2 && time.realMs > dueMs) events.count('sleep past a backup');
    if (event === 2 && hasWrongClock)
      time.offsetMs += (prng.nextBelow(800) - 400) * (prng.nextBelow(2) ? DAY_MS : 1_000);
    if (event === 3) restart();
    if (event === 4) for (const backup of listed) backup.isPresent = false;
  }
}

test('backups are neither late nor early, and the latest are kept, through sleep, restarts and wrong clocks', t => {
  const events = requireEvents(t, [
    'failure',
    'sleep past a backup',
    'start with a backup from the future',
    'removal of a backup from the future',
    'forgotten backup',
  ]);
  for (const seed of seeds(40, 400)) runLaptop(seed, events);
});
