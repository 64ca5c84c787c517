/** Puts of very different sizes into one page, which LMDB alone may split into halves that do not fit. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { SAFE_KEY_BYTES_MAX } from '../../../src/member/store/page-split.js';
import { smallKey } from '../../../src/member/store/tables.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

/** Returns a group of small entries and then one of large entries, which sort before or after the small ones. */
function generateEntries(prng: Prng, pageBytes: number): [key: Buffer, value: Buffer][] {
  const large = pageBytes / 16 - prng.nextBelow(pageBytes / 32);
  // A value of a whole page is stored elsewhere, so that only its key counts.
  const [keyBytes, valueBytes] = prng.nextBelow(4) === 0 ? [SAFE_KEY_BYTES_MAX, pageBytes] : [4, large - 14];
  const prefix = prng.nextBelow(2) === 0 ? 'a' : 'z';
  const generateGroup = (count: number, name: (at: number) => string, length: number): [Buffer, Buffer][] =>
    Array.from({ length: count }, (_, at) => [Buffer.from(name(at)), Buffer.alloc(length, at)]);
  return [
    ...generateGroup(16 + prng.nextBelow(30), at => `m${at}`, 4),
    ...generateGroup(40, at => `${prefix}${at}`.padEnd(keyBytes, '.'), valueBytes),
  ];
}

for (const pageBytes of [4096, 16_384]) {
  test(`small and large entries can share a page of ${pageBytes} bytes`, async t => {
    const parent = temporaryDirectory(t);
    const events = requireEvents(t, ['commits that split a page', 'commits with overflow pages']);
    for (const seed of seeds(40, 1_000)) {
      const entries = generateEntries(new Prng(seed), pageBytes);
      const directory = join(parent, String(seed));
      const environment = lmdbDiskUnsynced.open({ what: 'state', directory, mapSizeBytes: 2 ** 30, pageBytes });
      try {
        const commit = () =>
          environment.commit(0, writer => {
            for (const [key, value] of entries) writer.put(key, value);
          });
        assert.doesNotThrow(commit, `seed ${seed}`);
        for (const [key, value] of entries) assert.ok(value.equals(environment.get(key)!), `seed ${seed}: ${key}`);
        const sizes = entries.map(([key, value]) => key.length + value.length);
        if (Math.max(...sizes) > pageBytes) events.count('commits with overflow pages');
        else if (sizes.reduce((sum, size) => sum + size) > pageBytes) events.count('commits that split a page');
      } finally {
        environment.discard();
      }
    }
  });

  test(`short and long names can share a branch page of ${pageBytes} bytes`, t => {
    const parent = temporaryDirectory(t);
    for (const seed of seeds(20, 300)) {
      const prng = new Prng(seed);
      const nameBytes = [128, 129, 242, 900][seed % 4]!;
      const short = Array.from({ length: 34 + prng.nextBelow(30) }, (_, at) => `z${at}`);
      const long = Array.from({ length: 300 }, (_, at) => `a${1000 + at}`.padEnd(nameBytes, '.'));
      const keys = [...short, ...long].map(name => smallKey('authRoles', Buffer.from(name)));
      // Two values fill a leaf, so that many of the keys are in branch pages.
      const value = new Uint8Array(pageBytes * 0.375);
      const directory = join(parent, String(seed));
      const environment = lmdbDiskUnsynced.open({ what: 'state', directory, mapSizeBytes: 2 ** 30, pageBytes });
      try {
        environment.commit(0, writer => {
          for (const key of keys) writer.put(key, value);
          while (keys.length > 100) writer.remove(keys.splice(prng.nextBelow(keys.length), 1)[0]!);
        });
        for (const key of keys) assert.equal(environment.get(key)?.length, value.length, `seed ${seed}`);
      } finally {
        environment.discard();
      }
    }
  });
}
