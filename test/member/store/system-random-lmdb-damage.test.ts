/**
 * The validation of LMDB files against real LMDB: it accepts every intact file, and no damage gets past it unnoticed.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { Prng } from '../../../src/base/prng.js';
import { dataFileIn, type View } from '../../../src/member/store/disk.js';
import { checkLmdbFile } from '../../../src/member/store/lmdb-check.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { SAFE_KEY_BYTES_MAX } from '../../../src/member/store/page-split.js';
import { runCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEvents } from '../../support/required-events.js';
import { fewOrMany, seeds } from '../../support/seeds.js';

const CHILD = fileURLToPath(new URL('damage-child.js', import.meta.url));

for (const seed of seeds(1, 3)) {
  for (const kind of ['state', 'log']) {
    test(`a damaged ${kind} file is rejected or read correctly, without a signal (SEEDS=${seed})`, async t => {
      const args = [CHILD, temporaryDirectory(t), kind, String(seed), String(fewOrMany(40, 600))];
      const { code, signal, stdout, stderr } = await runCommand(process.execPath, args);
      const lastLine = stdout.trimEnd().split('\n').at(-1) ?? '';
      assert.deepEqual({ code, signal, stderr }, { code: 0, signal: null, stderr: '' }, `${lastLine}\n${stderr}`);
      requireEvents(t, ['rejectedAtOpen', 'harmless']).countAll(Object.entries(JSON.parse(lastLine)));
    });
  }
}

for (const seed of seeds(1, 8)) {
  test(`an intact file passes after every commit of random puts, removals and views (SEEDS=${seed})`, async t => {
    const prng = new Prng(seed);
    const directory = temporaryDirectory(t);
    const pageBytes = seed % 2 === 0 ? 16_384 : 4096;
    const open = () => lmdbDiskUnsynced.open({ what: 'state', directory, mapSizeBytes: 2 ** 32, pageBytes });
    let environment = open();
    let view: View | undefined;
    const keys: Buffer[] = [];
    const value = new Uint8Array(5 * pageBytes);
    const randomValue = () => value.subarray(0, prng.nextBelow([60, 600, pageBytes, value.length][prng.nextBelow(4)]!));
    let appended = 0;
    const events = requireEvents(t, ['removals'], ['commits during a view']);
    for (let commit = 0; commit < fewOrMany(30, 150); commit += 1) {
      const removals =
        prng.nextBelow(8) === 0 ? prng.nextBelow(keys.length + 1) : Math.min(keys.length, prng.nextBelow(20));
      environment.commit(0, writer => {
        writer.put(Buffer.from([1]), randomValue());
        for (let count = prng.nextBelow(8) === 0 ? 1000 : prng.nextBelow(40); count > 0; count -= 1) {
          const isAppend = prng.nextBelow(4) > 0;
          const key = isAppend
            ? `z${String(++appended).padStart(8, '0')}`
            : 'k'.repeat(1 + prng.nextBelow(SAFE_KEY_BYTES_MAX - 4)) + count;
          keys.push(Buffer.from(key));
          writer[isAppend ? 'append' : 'put'](keys.at(-1)!, randomValue());
        }
        for (let count = 0; count < removals; count += 1)
          writer.remove(keys.splice(prng.nextBelow(keys.length), 1)[0]!);
      });
      checkLmdbFile(dataFileIn(directory));
      events.count('removals', removals);
      if (view !== undefined) events.count('commits during a view');
      const choice = prng.nextBelow(12);
      if (choice > 2) continue;
      view?.done();
      view = choice === 0 ? environment.holdView() : undefined;
      if (choice !== 1) continue;
      await environment.close();
      environment = open();
    }
    view?.done();
    await environment.close();
  });
}
