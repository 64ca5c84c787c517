/** Each rule for slow disks is needed: without it, writes wait longer. mutants.ts has the bugs that break a guarantee. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SLOW_LOADS } from './fsync-waits.js';
import { type Edit, importWithMutant } from './mutant-loader.js';
import type * as SlowDisk from './slow-disk.js';

/** The load or the scenario that fails with a mutant. */
type Check = { readonly load: keyof typeof SLOW_LOADS } | { readonly scenario: keyof typeof SlowDisk.SCENARIOS };

const MUTANTS: Readonly<Record<string, Edit & Check>> = {
  'the leader does not wait for the commit of its last write': {
    file: 'batching/group-commit-delay',
    from: 'DELAY_SYNCS = 4',
    to: 'DELAY_SYNCS = 0',
    load: 'all members',
  },
  'a follower acknowledges before it forwards': {
    file: 'server/ready',
    from: 'this.batcher.tryHoldAcks(ready)',
    to: 'false',
    load: 'all members',
  },
  'a follower sleeps with a held acknowledgement': {
    file: 'batching/batcher',
    from: 'this.#heldAcks.length > 0',
    to: 'false',
    load: 'the leader',
  },
  'a follower outside the quorum syncs every batch': {
    file: 'batching/deferred-append',
    from: 'DEFER_SYNCS = 6',
    to: 'DEFER_SYNCS = 0',
    load: 'all members, which share a drive',
  },
  'a large buffer is committed every 100 ms': {
    file: 'server/storage-maintenance',
    from: 'syncTimer.isSlow || pendingBytes',
    to: 'pendingBytes',
    load: 'all members',
  },
  'Status commits the store': {
    file: 'calls/maintenance',
    from: '!syncTimer.isSlow',
    to: 'true',
    load: 'all members, with Status requests',
  },
  'the target of a transfer defers its writes': {
    file: 'batching/standby',
    from: '&& !isAwaited',
    to: '',
    scenario: 'a leadership transfer does not wait for deferred writes',
  },
  'each member commits at its own index': {
    file: 'server/storage-maintenance',
    from: 'this.#isAlignedCommitDue()',
    to: 'false',
    scenario: 'members whose last commits differ commit at the same index again',
  },
  'background work keeps its small steps': {
    file: 'log/sync-timer',
    from: 'STEP_SCALE_MAX = 8',
    to: 'STEP_SCALE_MAX = 1',
    scenario: 'an idle member moves its log to LMDB in larger steps',
  },
};

for (const [name, mutant] of Object.entries(MUTANTS)) {
  test(`a test on a slow disk finds the mutant: ${name}`, async () => {
    const entry = new URL('./slow-disk.js', import.meta.url);
    const { checkWaits, SCENARIOS } = await importWithMutant<typeof SlowDisk>(entry, mutant);
    const check = 'load' in mutant ? () => checkWaits(mutant.load) : SCENARIOS[mutant.scenario];
    assert.throws(check, { code: 'ERR_ASSERTION' });
  });
}
