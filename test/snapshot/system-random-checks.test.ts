/** `snapshot check` against a member's start, on files with one changed key or value. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { checkTableKeys } from '../../src/member/table-keys.js';
import { checkSnapshot } from '../../src/snapshot/check.js';
import { KvSubject } from '../support/kv-subject.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { buildDatabase, MemorySource, readContent } from './bbolt/support.js';
import { exportStore, importStore } from './conversion.js';
import { openDatabase, randomStore } from './random-store.js';

const fromHex = (hex: string): Buffer => Buffer.from(hex, 'hex');

/** Flips a bit, or appends the mark of a tombstone or an unknown field. */
function mutate(prng: Prng, hex: string): string {
  if (hex === '' || prng.nextBelow(4) === 0) return hex + ['74', '7801'][prng.nextBelow(2)];
  const bytes = fromHex(hex);
  bytes[prng.nextBelow(bytes.length)]! ^= 1 << prng.nextBelow(8);
  return bytes.toString('hex');
}

function mutateFile(prng: Prng, file: Uint8Array): Uint8Array {
  const content = readContent(file);
  const buckets = content.map(([, entries]) => entries).filter(entries => entries.length > 0);
  const bucket = buckets[prng.nextBelow(buckets.length)]!;
  const entry = bucket[prng.nextBelow(bucket.length)]!;
  const part = prng.nextBelow(2);
  entry[part] = mutate(prng, entry[part]!);
  return buildDatabase(writer => {
    for (const [name, entries] of content) {
      writer.bucket(fromHex(name));
      for (const [key, value] of [...new Map(entries)].sort()) writer.put(fromHex(key), fromHex(value));
    }
  });
}

for (const seed of seeds(2, 10)) {
  test(`a member starts from every file that passes the check (SEEDS=${seed})`, t => {
    const events = requireEvents(t, ['accepted', 'rejected']);
    const prng = new Prng(seed);
    const intact = buildDatabase(writer => exportStore(randomStore(seed), writer));
    const files = Array.from({ length: 150 }, () => mutateFile(prng, intact));
    const accepted = files.filter(file => checkSnapshot(new MemorySource(file)).problems.length === 0);
    events.count('accepted', accepted.length);
    events.count('rejected', files.length - accepted.length);
    for (const file of accepted) {
      const { store, result } = importStore(openDatabase(file), { keepAlarms: true });
      store.commit();
      checkTableKeys(store);
      assert.equal(new KvSubject(store).applier.currentRevision, result.revision);
    }
  });
}
