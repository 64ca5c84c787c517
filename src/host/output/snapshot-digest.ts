/** Checks the SHA-256 digest at the end of a snapshot file, in a thread that may be serving clients. */
import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';

const SECTOR_BYTES = 512;
export const DIGEST_BYTES = 32;
/** Hashing this much blocks the thread for about 0.3 ms. */
const CHUNK_BYTES = 256 * 1024;

/** Compares the file with its digest. Rejects with a system error, or with the signal's reason. */
export async function compareDigest(path: string, signal?: AbortSignal): Promise<'absent' | 'equal' | 'different'> {
  const file = await open(path);
  try {
    const length = (await file.stat()).size - DIGEST_BYTES;
    if (length <= 0 || length % SECTOR_BYTES !== 0) return 'absent';
    const hash = createHash('sha256');
    const chunk = Buffer.alloc(CHUNK_BYTES);
    for (let position = 0; position < length; ) {
      signal?.throwIfAborted();
      const { bytesRead } = await file.read(chunk, 0, Math.min(CHUNK_BYTES, length - position), position);
      if (bytesRead === 0) return 'different';
      hash.update(chunk.subarray(0, bytesRead));
      position += bytesRead;
    }
    await file.read(chunk, 0, DIGEST_BYTES, length);
    return hash.digest().equals(chunk.subarray(0, DIGEST_BYTES)) ? 'equal' : 'different';
  } finally {
    await file.close();
  }
}
