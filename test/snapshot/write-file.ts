import type { DatabaseWriter } from '../../src/snapshot/bbolt/writer.js';
import { AtomicFile, DIGEST_BYTES, SnapshotFileWriter } from '../../src/snapshot/file.js';

/**
 * Writes a snapshot file with its digest and returns its length. `fill` adds the buckets and entries. On failure, no
 * partial file remains, and an existing file at `path` is unchanged.
 */
export function writeSnapshotFile(path: string, fill: (writer: DatabaseWriter) => void): number {
  const file = new AtomicFile(path);
  try {
    const snapshot = new SnapshotFileWriter(file.descriptor);
    fill(snapshot.writer);
    const length = snapshot.finish();
    snapshot.appendDigest();
    file.commit();
    return length + DIGEST_BYTES;
  } catch (error) {
    file.abandon();
    throw error;
  }
}
