import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import { HANG_TIMEOUT_MS } from './timeouts.js';

const POLL_INTERVAL_MS = 1_000;

/**
 * Reads a value until `isWanted` accepts it, and resolves with that value. After a hang, rejects with the last one.
 * Unlike `until`, it suits reads that are expensive or change only with a scrape.
 */
export async function poll<Value>(
  read: () => Promise<Value>,
  isWanted: (value: Value) => boolean = Boolean,
): Promise<Value> {
  for (const untilMs = performance.now() + HANG_TIMEOUT_MS; ; await delay(POLL_INTERVAL_MS)) {
    const value = await read();
    if (isWanted(value)) return value;
    assert.ok(performance.now() < untilMs, `${isWanted} does not hold for ${JSON.stringify(value)}, from ${read}`);
  }
}
