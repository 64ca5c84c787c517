/** The remote client keeps its guarantees in seeded runs with faults (run.ts). */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import { FAULT_EVENTS } from './faults.js';
import { runClients } from './run.js';

const REQUIRED_EVENTS = [
  'a checkpoint was restored',
  'a lease was lost',
  'a mirror was synced',
  'a range was streamed',
  'a read timed out next to a put',
  'a slow reader began to read',
  'a transaction committed',
  'a transaction ended as unknown',
  'an ownership began',
  'client with expiring tokens',
  'the store was compacted',
  'tryLock found a holder',
  ...FAULT_EVENTS,
];

test('remote clients keep their leases, locks and watches under faults', async t => {
  const events = requireEvents(t, [], REQUIRED_EVENTS);
  for (const seed of seeds(4, 60)) {
    await t.test(`SEEDS=${seed}`, async () => events.countAll((await runClients(seed)).counts));
  }
});

test('a run of the remote clients is determined by its seed', async () => {
  assert.deepEqual(await runClients(1), await runClients(1));
});
