/** The rate-limited log for events that clients trigger. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { pino } from 'pino';
import { ThrottledLog } from '../../src/runtime/throttled-log.js';

test('the throttled log writes one record per second, with the number of suppressed records', () => {
  const lines: unknown[] = [];
  const base = { base: null, timestamp: false };
  let nowMs = 0;
  const log = new ThrottledLog(pino(base, { write: line => lines.push(JSON.parse(line)) }), () => nowMs);
  for (const atMs of [0, 1, 500, 999, 1_000, 1_001, 2_500, 4_000]) {
    nowMs = atMs;
    log.warn({ atMs }, 'knock');
  }
  const knock = { level: 40, msg: 'knock' };
  assert.deepEqual(lines, [
    { ...knock, atMs: 0 },
    { ...knock, atMs: 1_000, unlogged: 3 },
    { ...knock, atMs: 2_500, unlogged: 1 },
    { ...knock, atMs: 4_000 },
  ]);
});
