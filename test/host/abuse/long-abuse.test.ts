/**
 * Runs every quick attack against a three-member server while a well-behaved client uses it. The attack has its
 * expected outcome, every call of that client succeeds, and the server's resource usage returns to its baseline.
 *
 * Attacks that a timeout stops are in long-slow.test.ts.
 */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import { QUICK_ATTACKS } from './attacks.js';
import { AbuseFixture, GoodClient } from './fixture.js';
import type { ResourceUsage } from './server.js';

const MIB = 1024 * 1024;
/** Allowance for pools, compiled code and caches. A leak from an attack would be larger. */
const LEFT_BYTES_MAX = 48 * MIB;

let fixture: AbuseFixture;
let good: GoodClient;
let atStart: ResourceUsage;

before(async () => {
  fixture = await AbuseFixture.start();
  good = await GoodClient.startPaced(fixture.endpoint, 20);
  await good.served(200);
  atStart = await fixture.usage();
});

after(async () => {
  await good.stop();
  await fixture.end();
});

for (const { name, ends, growthBytesMax = 128 * MIB, run } of QUICK_ATTACKS) {
  it(name, async () => {
    const before = await fixture.usage();
    assert.equal(await run(fixture.endpoint, fixture.tlsEndpoint), ends);
    await good.served(20);
    assert.deepEqual(good.failures, []);
    const { memoryBytes, peakBytes } = await fixture.usageWithin(atStart.sockets, atStart.memoryBytes + LEFT_BYTES_MAX);
    const grown = Math.round((peakBytes - before.memoryBytes) / MIB);
    assert.ok(grown <= growthBytesMax / MIB, `it grew by ${grown} MiB`);
    const left = Math.round((memoryBytes - atStart.memoryBytes) / MIB);
    assert.ok(left <= LEFT_BYTES_MAX / MIB, `${left} MiB are left over`);
  });
}
