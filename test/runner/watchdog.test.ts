import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NO_PROGRESS_TIMEOUT_MS } from '../support/timeouts.js';
import { startWatchdog } from './watchdog.js';

test('the watchdog accepts a slow file, and reports a file without progress once', t => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const advance = (ms: number): void => {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += 1_000) t.mock.timers.tick(1_000);
  };
  let progress = 0;
  const onHang = t.mock.fn();
  t.after(startWatchdog(() => progress, onHang));
  for (; progress < 5; progress++) advance(NO_PROGRESS_TIMEOUT_MS / 2);
  assert.equal(onHang.mock.callCount(), 0);
  advance(NO_PROGRESS_TIMEOUT_MS + 1_000);
  assert.equal(onHang.mock.callCount(), 1);
  advance(NO_PROGRESS_TIMEOUT_MS);
  assert.equal(onHang.mock.callCount(), 1);
});
