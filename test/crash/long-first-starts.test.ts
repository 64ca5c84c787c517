/**
 * Regression test for etcd #16596, where a power cut in the first half second left a server unable to start. The power
 * is cut at every few changes of a first start, and the next start must still bootstrap the member.
 */
import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { test } from 'node:test';
import { EntryType } from '../../src/member/raft/types.js';
import { runCommand } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEvents } from '../support/required-events.js';
import { singleSeed } from '../support/seeds.js';
import { buildFaultyDisk, EXIT_POWER_CUT, faultyDiskArguments, requireFaultyDisk } from './faulty-disk.js';
import { start } from './first-start.js';

const program = join(import.meta.dirname, 'first-start.js');
/** Keeps the test short. The first cut depends on the seed, so the soak covers every change. */
const CHANGES_BETWEEN_CUTS = 5;

/** Returns whether the power was cut before the start completed. */
async function cutFirstStart(root: string, seed: number, cutAt: number): Promise<boolean> {
  const disk = join(root, 'disk');
  await mkdir(disk, { recursive: true });
  const command = [process.execPath, program, join(disk, 'data')];
  const args = faultyDiskArguments(disk, join(root, 'report'), { seed, cutAt }, command);
  const { code, stderr } = await runCommand(await buildFaultyDisk(), args);
  assert.ok(code === EXIT_POWER_CUT || code === 0, `${code} ${stderr}`);
  return code === EXIT_POWER_CUT;
}

/** Starts the member and commits one entry. Returns the applied index. */
async function startAndAppend(path: string): Promise<number> {
  const { directory, member } = start(path);
  const { raft, log, state } = member;
  const work = () => {
    while (raft.hasReady()) {
      const ready = raft.ready();
      log.append(ready.entries, ready.hardState, ready.mustSync);
      for (const entry of ready.committedEntries) state.applier.applyEmpty(entry);
      raft.advance(ready);
    }
  };
  work();
  raft.campaign();
  work();
  raft.propose([{ type: EntryType.Normal, data: Buffer.from('x') }]);
  work();
  const applied = state.store.appliedIndex;
  state.store.commit();
  await Promise.all([state.store.close(), log.close()]);
  directory.close();
  return applied;
}

test('a member starts after a power cut at any change of its first start (etcd #16596)', async t => {
  if (!(await requireFaultyDisk(t))) return;
  const seed = singleSeed(t);
  const root = temporaryDirectory(t);
  const events = requireEvents(t, { 'power cuts': 6 });
  for (let cutAt = 1 + (seed % CHANGES_BETWEEN_CUTS); ; cutAt += CHANGES_BETWEEN_CUTS) {
    const own = join(root, `${cutAt}`);
    const isCut = await cutFirstStart(own, seed + cutAt, cutAt);
    try {
      // The bootstrap entry, an election and a proposal; then another election and proposal.
      assert.deepEqual(
        [await startAndAppend(join(own, 'disk/data')), await startAndAppend(join(own, 'disk/data'))],
        [3, 5],
      );
    } catch (error) {
      throw new Error(`cut at ${cutAt}, seed ${seed}: ${error}`, { cause: error });
    }
    if (!isCut) break;
    events.count('power cuts');
  }
});
