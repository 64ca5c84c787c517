/**
 * gzip for single messages. It is synchronous and bounded, because few clients compress; etcd's own never do.
 */
import { gunzipSync, gzipSync } from 'node:zlib';

/** Larger messages are sent uncompressed, because compressing them would block the main thread for too long. */
const GZIP_BYTES_MAX = 1024 * 1024;

/** Decompresses a message. Returns `too-large` if the result would have more than `bytesMax` bytes. */
export function decompress(bytes: Uint8Array, bytesMax: number): Uint8Array | 'too-large' | { readonly error: string } {
  try {
    return gunzipSync(bytes, { maxOutputLength: Math.max(1, bytesMax) });
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    return code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : { error: message };
  }
}

/** Compresses a message. Returns undefined if it should be sent as it is. */
export function compress(bytes: Uint8Array): Uint8Array | undefined {
  return bytes.length === 0 || bytes.length > GZIP_BYTES_MAX ? undefined : gzipSync(bytes);
}
