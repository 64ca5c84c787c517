/** Decides whether a new snapshot may replace the file at a path. */
import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { checkOutputPath } from './files.js';

const SECTOR_BYTES = 512;
const DIGEST_BYTES = 32;
const CHUNK_BYTES = 1024 * 1024;

/**
 * Rejects with `KVORUM_FILE_EXISTS` if `path` has a file other than an intact snapshot, or with the signal's reason.
 * The database in a data directory of etcd has no digest, and is therefore rejected.
 */
export function checkSnapshotPath(path: string, signal?: AbortSignal): Promise<void> {
  const remedy = 'move or delete it, or save the snapshot under another name';
  return checkOutputPath(path, () => endsWithDigest(path, signal), { remedy });
}

/** Reads asynchronously, because the calling thread may be serving clients. */
async function endsWithDigest(path: string, signal: AbortSignal | undefined): Promise<boolean> {
  const file = await open(path);
  try {
    const length = (await file.stat()).size - DIGEST_BYTES;
    if (length <= 0 || length % SECTOR_BYTES !== 0) return false;
    const hash = createHash('sha256');
    const chunk = Buffer.alloc(CHUNK_BYTES);
    for (let position = 0; position < length; ) {
      signal?.throwIfAborted();
      const { bytesRead } = await file.read(chunk, 0, Math.min(CHUNK_BYTES, length - position), position);
      if (bytesRead === 0) return false;
      hash.update(chunk.subarray(0, bytesRead));
      position += bytesRead;
    }
    await file.read(chunk, 0, DIGEST_BYTES, length);
    return hash.digest().equals(chunk.subarray(0, DIGEST_BYTES));
  } finally {
    await file.close();
  }
}
