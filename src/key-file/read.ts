/** Reads a key file from a path, which may be a pipe or a device, and never more than its limit. */
import { open } from 'node:fs/promises';
import { KvorumError } from '../base/errors.js';
import { escapeLine } from '../base/escape.js';
import { KEY_FILE_BYTES_MAX, type KeyFile, keyFileTooLarge } from './format/entries.js';
import { parseKeyFile } from './format/parse.js';

const CHUNK_BYTES = 256 * 1024;
const PROBLEMS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file; check the path',
  EISDIR: 'it is a directory; name a YAML or JSON file',
  EACCES: 'permission denied; give this user access to it',
};

/** Reads and validates the key file at `path`. Rejects with `KVORUM_FILE_ACCESS` or `KVORUM_INVALID_KEY_FILE`. */
export async function readKeyFile(path: string): Promise<KeyFile> {
  const bytes = await readUpToLimit(path).catch(cause => {
    const { code } = cause as NodeJS.ErrnoException;
    const message = `cannot read the key file ${path}: ${PROBLEMS[code ?? ''] ?? `${code}; check the path`}`;
    throw new KvorumError('KVORUM_FILE_ACCESS', escapeLine(message), { cause });
  });
  if (bytes === undefined) throw keyFileTooLarge(path);
  return await parseKeyFile(bytes, path);
}

/** Returns undefined for a larger file. A read stream would stall under a test's fake timers. */
async function readUpToLimit(path: string): Promise<Uint8Array | undefined> {
  const file = await open(path);
  try {
    if ((await file.stat()).size > KEY_FILE_BYTES_MAX) return undefined;
    const chunks: Uint8Array[] = [];
    const buffer = new Uint8Array(CHUNK_BYTES);
    for (let total = 0; total <= KEY_FILE_BYTES_MAX; ) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
      if (bytesRead === 0) return Buffer.concat(chunks);
      chunks.push(buffer.slice(0, bytesRead));
      total += bytesRead;
    }
    return undefined;
  } finally {
    await file.close();
  }
}
