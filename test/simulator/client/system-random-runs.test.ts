/** The remote client keeps its guarantees in seeded runs with faults (run.ts). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { seeds } from '../../support/seeds.js';
import { runClients } from './run.js';

for (const seed of seeds(4, 60)) {
  test(`remote clients keep their leases, locks and watches under faults, SEEDS=${seed}`, async () => {
    await assert.doesNotReject(runClients(seed));
  });
}

test('a run of the remote clients is determined by its seed', async () => {
  assert.deepEqual(await runClients(1), await runClients(1));
});
