import assert from 'node:assert/strict';
import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import { test } from 'node:test';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import type { StateStore } from '../../../src/member/store/state-store.js';
import { StorageError } from '../../../src/member/store/storage-error.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { watchedDisk } from '../../support/watched-disk.js';
import { entries, hardState, openLog } from '../log/support.js';
import { contentOf, createDefragmenter, createFragmentedStore, openStore } from './defragmenter-support.js';

test(
  'R3: a crash at any step leaves the old state or the new one, intact (etcd #14685)',
  needsPosix('removes a file that is open'),
  async context => {
    const base = temporaryDirectory(context);
    let switched = 0;
    let steps = 0;
    for (let step = 0; ; step += 1) {
      const directory = path.join(base, `step-${step}`);
      const log = openLog(directory);
      log.append(entries(1, 4_000, 1), hardState(1, 4_000), true);
      const store = createFragmentedStore(directory, 4_000, 3_000);
      const expected = contentOf(store);
      const crashed = crashAt(step, directory, log, store);
      await Promise.all([log.abandon(), store.close()]);
      const logAgain = openLog(directory);
      const storeAgain = openStore(directory, logAgain.stateGeneration);
      const left = (await fs.readdir(directory)).filter(name => name.startsWith('state-'));
      assert.deepEqual(left, [`state-${logAgain.stateGeneration}`], `step ${step}`);
      assert.deepEqual(contentOf(storeAgain), expected, `step ${step}`);
      logAgain.reconcile(storeAgain.appliedIndex, storeAgain.appliedTerm);
      if (logAgain.stateGeneration === 2) switched += 1;
      await Promise.all([logAgain.close(), storeAgain.close()]);
      steps = step;
      if (!crashed) break;
    }
    assert.ok(steps > 6, `${steps} steps`);
    assert.equal(switched, 2, 'one crash after the switch, and one complete run');
  },
);

class Crash extends Error {}

/** Runs a defragmentation and crashes it at step number `step`. Returns false if it finished before that. */
function crashAt(step: number, directory: string, log: ReturnType<typeof openLog>, store: StateStore): boolean {
  let left = step;
  const point = (): void => {
    left -= 1;
    if (left < 0) throw new Crash();
  };
  let environment: { close(): Promise<void> } | undefined;
  try {
    const defragmenter = createDefragmenter(store, directory, { disk: watchedDisk(lmdbDiskUnsynced, point) });
    point();
    while (defragmenter.step()) point();
    const finished = defragmenter.finish();
    environment = finished;
    point();
    log.switchState(2);
    point();
    environment = store.adopt(finished);
  } catch (error) {
    if (!(error instanceof Crash || (error instanceof StorageError && error.cause instanceof Crash))) throw error;
    void environment?.close();
    return true;
  }
  void environment.close();
  return false;
}
