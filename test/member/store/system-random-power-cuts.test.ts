/** A real LMDB file opens at a whole commit after any power cut, and each step of its sync is needed for that. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { type Edit, importWithMutant } from '../../simulator/mutant-loader.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import type * as PowerCuts from './lmdb-power-cuts.js';
import { POWER_CUT_EVENTS, runPowerCuts } from './lmdb-power-cuts.js';

const MUTANTS: Readonly<Record<string, Edit>> = {
  "a start trusts LMDB's newest meta page": {
    file: 'store/durable-meta',
    from: 'return findNewest(this.readCopies());',
    to: '',
  },
  'the durable commit is not pinned': {
    file: 'store/commit-sync',
    from: 'meta: this.#pages.readLast(), unpin: this.#pin()',
    to: 'meta: this.#pages.readLast(), unpin: () => {}',
  },
  'a copy is written before the pages are on disk': {
    file: 'store/commit-sync',
    from: '!syncing.hasEnded()',
    to: 'syncing.hasCopy && !syncing.hasEnded()',
  },
  'a commit counts as durable before its copy is on disk': {
    file: 'store/commit-sync',
    from: '!syncing.hasEnded()',
    to: '!syncing.hasCopy && !syncing.hasEnded()',
  },
  'a start relies on a copy that is only in the page cache': {
    file: 'store/commit-sync',
    from: 'second !== undefined && compareBytes(first, second) === 0',
    to: 'true',
  },
  'the first commit precedes the first durable meta': {
    file: 'store/commit-sync',
    from: '!this.#hasDurableMeta',
    to: 'false',
  },
};

test('an LMDB file whose unsynced sectors are reverted at random loses no durable commit', async t => {
  const events = requireEvents(t, POWER_CUT_EVENTS);
  const base = temporaryDirectory(t);
  for (const seed of seeds(60, 600)) events.countAll(await runPowerCuts(seed, join(base, `${seed}`)));
});

for (const [name, edit] of Object.entries(MUTANTS)) {
  test(`power cuts under an LMDB file find the mutant: ${name}`, async t => {
    const mutant = await importWithMutant<typeof PowerCuts>(new URL('./lmdb-power-cuts.js', import.meta.url), edit);
    const base = temporaryDirectory(t);
    const search = async (): Promise<void> => {
      for (let seed = 1; seed <= 1_000; seed += 1) await mutant.runPowerCuts(seed, join(base, `${seed}`));
    };
    await assert.rejects(search, ({ kind, code }) => kind === 'corrupt' || code === 'ERR_ASSERTION');
  });
}
