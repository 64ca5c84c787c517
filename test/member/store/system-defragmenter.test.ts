/**
 * Tests that defragmentation keeps the content and reduces the size, despite concurrent commits, and that a crash at
 * any step leaves either the old or the new state.
 */
import assert from 'node:assert/strict';
import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import { describe, test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { mapSizeFor } from '../../../src/member/store/sizes.js';
import { stateDirectory } from '../../../src/member/store/state-directory.js';
import { StorageError } from '../../../src/member/store/storage-error.js';
import { temporaryDirectory } from '../../support/directory.js';
import { watchedDisk } from '../../support/watched-disk.js';
import { contentOf, createDefragmenter, createFragmentedStore, openStore } from './defragmenter-support.js';

describe('defragmentation', () => {
  test('keeps a small page size, because the values may need more space in large pages', async context => {
    const directory = temporaryDirectory(context);
    const store = createFragmentedStore(directory, 500, 17_000);
    const inUseBefore = store.sizeInUseBytes();
    const defragmenter = createDefragmenter(store, directory, { mapSizeBytes: mapSizeFor(2 ** 31) });
    while (defragmenter.step());
    await store.adopt(defragmenter.finish()).close();
    assert.ok(store.sizeInUseBytes() <= inUseBefore, `${store.sizeInUseBytes()} of ${inUseBefore} bytes`);
    await store.close();
  });

  test('preserves the content and shrinks the file', async context => {
    const directory = temporaryDirectory(context);
    const store = createFragmentedStore(directory, 20_000);
    const before = contentOf(store);
    const [sizeBefore, inUseBefore] = [store.sizeBytes(), store.sizeInUseBytes()];
    const defragmenter = createDefragmenter(store, directory);
    let steps = 1;
    while (defragmenter.step()) steps += 1;
    const previous = store.adopt(defragmenter.finish());
    await previous.close();
    assert.ok(steps > 1, 'in slices');
    assert.deepEqual(contentOf(store), before);
    assert.ok(store.sizeBytes() < sizeBefore / 3, `${store.sizeBytes()} of ${sizeBefore} bytes`);
    assert.ok(store.sizeInUseBytes() <= inUseBefore);
    assert.ok(store.sizeInUseBytes() > store.sizeBytes() / 2, 'most of what is allocated is used');
    const file = await fs.stat(path.join(stateDirectory(directory, 2), 'data.mdb'));
    assert.ok(file.size <= store.sizeBytes() + 65_536, `a file of ${file.size} bytes`);
    store.putRecord(30_000, 0, false, new Uint8Array(10));
    store.setApplied(30_000, 1);
    store.commit();
    const expected = contentOf(store);
    await store.close();
    const reopened = openStore(directory, 2);
    assert.deepEqual(contentOf(reopened), expected);
    await reopened.close();
  });

  for (const seed of [1, 2, 3, 4]) {
    test(`includes concurrent writes, deletions and compactions (${seed})`, async context => {
      const directory = temporaryDirectory(context);
      const prng = new Prng(seed);
      const store = createFragmentedStore(directory, 8_000);
      const kept = Array.from({ length: 1_600 }, (_, at) => (at + 1) * 5);
      let main = 8_000;
      const change = (): void => {
        for (let times = prng.nextBelow(200); times > 0; times -= 1) {
          main += 1;
          store.putRecord(main, 0, false, new Uint8Array(prng.nextBelow(5_000)).fill(main));
          store.setApplied(main, 1);
          if (prng.nextBelow(2) === 0) kept.push(main);
        }
        for (let times = prng.nextBelow(40); times > 0; times -= 1) {
          const name = Buffer.from(`lease ${prng.nextBelow(400)}`);
          if (prng.nextBelow(2) === 0) store.delete('lease', name);
          else store.put('lease', name, new Uint8Array(prng.nextBelow(90)));
          const [deleted] = kept.splice(prng.nextBelow(kept.length), 1);
          if (deleted !== undefined) store.deleteRecord(deleted, 0, deleted <= 8_000 && deleted % 9 === 0);
        }
        if (prng.nextBelow(3) > 0) store.commit();
      };
      const defragmenter = createDefragmenter(store, directory);
      for (let more = true; more; ) {
        change();
        more = defragmenter.step();
      }
      change();
      store.commit();
      const expected = contentOf(store);
      await store.adopt(defragmenter.finish()).close();
      assert.deepEqual(contentOf(store), expected);
      await store.close();
      const reopened = openStore(directory, 2);
      assert.deepEqual(contentOf(reopened), expected);
      await reopened.close();
    });
  }

  test('a disk error leaves the store unchanged', async context => {
    const directory = temporaryDirectory(context);
    const store = createFragmentedStore(directory, 4_000);
    const before = contentOf(store);
    const disk = watchedDisk(lmdbDiskUnsynced, () => {
      throw Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });
    });
    const defragmenter = createDefragmenter(store, directory, { disk });
    assert.throws(() => defragmenter.step(), StorageError);
    defragmenter.abandon();
    assert.deepEqual(await fs.readdir(directory), ['state-1']);
    store.putRecord(9_000, 0, false, new Uint8Array(1));
    store.setApplied(9_000, 1);
    store.commit();
    store.deleteRecord(9_000, 0, false);
    assert.deepEqual((contentOf(store) as { records: unknown }).records, (before as { records: unknown }).records);
    await store.close();
  });

  test('a view of the previous file stays valid, and the file is closed after it', async context => {
    const directory = temporaryDirectory(context);
    const store = createFragmentedStore(directory, 4_000);
    const view = store.holdView();
    const defragmenter = createDefragmenter(store, directory);
    const previous = store.adopt(defragmenter.finish());
    let isClosed = false;
    const closed = previous.close().then(() => {
      isClosed = true;
    });
    await new Promise(resolve => setImmediate(resolve));
    let seen = 0;
    view.scan(new Uint8Array([0x80]), new Uint8Array([0xff]), () => {
      seen += 1;
      return true;
    });
    assert.equal(seen, 800);
    assert.equal(isClosed, false);
    view.done();
    await closed;
    await store.close();
  });
});
