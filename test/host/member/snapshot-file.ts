/** Reads snapshot files. */
import assert from 'node:assert/strict';
import { Database } from '../../../src/snapshot/bbolt/database.js';
import { checkSnapshot } from '../../../src/snapshot/check.js';
import { SnapshotFile } from '../../../src/snapshot/file.js';
import { decodeKeyValue } from '../../../src/wire/kv.js';

/** Returns the values of all puts in a snapshot file, by revision. */
export function readPuts(path: string): Map<number, string> {
  const file = SnapshotFile.open(path);
  try {
    assert.deepEqual(checkSnapshot(file).problems, []);
    assert.equal(file.verifyDigest(), true);
    const puts = new Map<number, string>();
    for (const bucket of Database.open(file).buckets()) {
      if (Buffer.from(bucket.name).toString() !== 'key') continue;
      for (const [key, value] of bucket.entries()) {
        if (key.length === 17)
          puts.set(decodeKeyValue(value).modRevision, Buffer.from(decodeKeyValue(value).value).toString());
      }
    }
    return puts;
  } finally {
    file.close();
  }
}
