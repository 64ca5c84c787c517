/**
 * Runs all slow attacks at once against a dedicated server. A timeout closes each, every call of a concurrent
 * well-behaved client succeeds, and nothing leaks.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SLOW_ATTACKS } from './attacks.js';
import { AbuseFixture, GoodClient } from './fixture.js';

const LEFT_BYTES_MAX = 48 * 1024 * 1024;

test('slow and silent connections are closed by timeouts', async () => {
  const fixture = await AbuseFixture.start();
  try {
    const good = await GoodClient.startPaced(fixture.endpoint, 200);
    await good.served(20);
    const atStart = await fixture.usage();
    const outcomes = await Promise.all(SLOW_ATTACKS.map(({ run }) => run(fixture.endpoint, fixture.tlsEndpoint)));
    assert.deepEqual(
      outcomes,
      SLOW_ATTACKS.map(({ ends }) => ends),
    );
    await good.served(20);
    assert.deepEqual(good.failures, []);
    const { memoryBytes } = await fixture.usageWithin(atStart.sockets, atStart.memoryBytes + LEFT_BYTES_MAX);
    assert.ok(
      memoryBytes - atStart.memoryBytes <= LEFT_BYTES_MAX,
      `${memoryBytes - atStart.memoryBytes} bytes are left`,
    );
    await good.stop();
  } finally {
    await fixture.end();
  }
});
