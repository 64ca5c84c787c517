/** Each rule for slow disks is needed: without it, writes wait longer. mutants.ts has the bugs that break a guarantee. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { SLOW_LOADS } from './fsync-waits.js';
import { type Edit, importWithMutant } from './mutant-loader.js';
import type * as SlowDisk from './slow-disk.js';

/** The load, the row of the table or the scenario that fails with a mutant. */
type Check =
  | { readonly load: keyof typeof SLOW_LOADS }
  | { readonly row: Parameters<typeof SlowDisk.checkRow> }
  | { readonly scenario: keyof typeof SlowDisk.SCENARIOS };

const MUTANTS: Readonly<Record<string, Edit & Check>> = {
  'the leader does not wait for the commit of its last write': {
    file: 'batching/group-commit-delay',
    from: 'DELAY_SYNCS = 4',
    to: 'DELAY_SYNCS = 0',
    load: 'all members',
  },
  'the leader does not linger after a commit': {
    file: 'batching/linger',
    from: 'LINGER_ROUNDS = 0.5',
    to: 'LINGER_ROUNDS = 0',
    row: ['3 clients', 'separate'],
  },
  'the leader lingers although its clients are back': {
    file: 'batching/linger',
    from: 'missing > 0 &&',
    to: '',
    row: ['1 client', 'separate'],
  },
  'the leader keeps lingering in an open loop': {
    file: 'batching/linger',
    from: 'BACKOFF_COMMITS_MAX = 64',
    to: 'BACKOFF_COMMITS_MAX = 0',
    row: ['1,000 puts/s', 'separate'],
  },
  'one missing write makes the leader back off': {
    file: 'batching/linger',
    from: 'MISSING_SHARE_MAX = 0.25',
    to: 'MISSING_SHARE_MAX = 0',
    row: ['12 clients and 50 puts/s', 'separate'],
  },
  'the leader lingers with a full batch': {
    file: 'batching/group-commit-delay',
    from: '>= PROPOSED_WEIGHT_PER_TURN',
    to: '< 0',
    scenario: 'the leader does not linger when the queued writes fill a batch',
  },
  'watch events wait for the next fsync': {
    file: 'server/ready',
    from: 'watches.deliver();',
    to: '',
    row: ['watch events of 200 puts/s', 'separate'],
  },
  'confirmed reads wait for the next fsync': {
    file: 'server/ready',
    from: 'reads.serveKeyReads(',
    to: 'void (',
    row: ['reads beside 200 puts/s', 'separate'],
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
    from: 'PAUSE_SYNCS = 6',
    to: 'PAUSE_SYNCS = 0',
    load: 'all members, which share a drive',
  },
  'a follower defers its write although the commit is overdue': {
    file: 'batching/deferred-append',
    from: 'overdueMs(this.#deferMs)',
    to: 'overdueMs(Infinity)',
    scenario: 'the first put after a follower has lost power waits for at most 2.6 fsyncs',
  },
  'a follower outside the quorum is not woken for new entries': {
    file: 'batching/standby',
    from: '|| this.#syncTimer.isSlow',
    to: '',
    scenario: 'a follower whose fsyncs take twice as long leaves the quorum',
  },
  'a follower goes on standby': {
    file: 'batching/standby',
    from: '&& !this.#syncTimer.isSlow',
    to: '',
    row: ['1 client', 'shared'],
  },
  'one late commit becomes the usual commit time': {
    file: 'batching/commit-timer',
    from: 'RISE_MS_MAX = 10',
    to: 'RISE_MS_MAX = Infinity',
    row: ['1,000 puts/s', 'shared'],
  },
  'one batch that is read late shortens the usual commit time': {
    file: 'batching/commit-timer',
    from: 'FALL_MS_MAX = 2',
    to: 'FALL_MS_MAX = Infinity',
    scenario: 'clients at all members share one fsync of 100 ms',
  },
  'the followers never sync the same batch': {
    file: 'batching/commit-timer',
    from: 'BATCHES_PER_RACE = 32',
    to: 'BATCHES_PER_RACE = Infinity',
    scenario: 'a follower whose fsyncs take twice as long leaves the quorum',
  },
  'the state is synced after each commit': {
    file: 'server/storage-maintenance',
    from: 'commitSync.isSyncing || !mayWait',
    to: 'true',
    load: 'all members',
  },
  'a commit of the state ends the deferral of a follower': {
    file: 'server/storage-maintenance',
    from: 'log.hasDeferred ||',
    to: '',
    load: 'all members, which share a drive',
  },
  'the target of a transfer defers its writes': {
    file: 'batching/standby',
    from: '&& !isAwaited',
    to: '',
    scenario: 'a leadership transfer does not wait for deferred writes',
  },
  'the WAL grows in small steps': {
    file: 'log/sync-timer',
    from: 'STEP_SCALE_MAX = 8',
    to: 'STEP_SCALE_MAX = 1',
    scenario: 'clients at all members share one fsync of 100 ms',
  },
  'a turn waits for the sync of the state': {
    file: 'server/storage-maintenance',
    from: 'commitSync.advance();',
    to: 'commitSync.sync();',
    scenario: 'no turn waits for the sync of a store',
  },
};

for (const [name, mutant] of Object.entries(MUTANTS)) {
  test(`a test on a slow disk finds the mutant: ${name}`, async () => {
    const entry = new URL('./slow-disk.js', import.meta.url);
    const { checkRow, checkWaits, SCENARIOS } = await importWithMutant<typeof SlowDisk>(entry, mutant);
    const check = (): unknown => {
      if ('load' in mutant) return checkWaits(mutant.load);
      return 'row' in mutant ? checkRow(...mutant.row) : SCENARIOS[mutant.scenario]();
    };
    assert.throws(check, { code: 'ERR_ASSERTION' });
  });
}
