/** Reads a key file from a path or a stream, and never more than its limit. */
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
export function readKeyFile(path: string): Promise<KeyFile> {
  return readKeyStream(readChunks(path), path);
}

/** Like {@link readKeyFile}, for a stream such as stdin. `name` is for messages. */
export async function readKeyStream(stream: AsyncIterable<Uint8Array>, name: string): Promise<KeyFile> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of stream) {
      bytes += chunk.length;
      if (bytes > KEY_FILE_BYTES_MAX) throw keyFileTooLarge(name);
      chunks.push(chunk);
    }
  } catch (cause) {
    if (cause instanceof KvorumError) throw cause;
    const { code = String(cause) } = cause as NodeJS.ErrnoException;
    const message = `cannot read the key file ${name}: ${PROBLEMS[code] ?? `${code}; check the path`}`;
    throw new KvorumError('KVORUM_FILE_ACCESS', escapeLine(message), { cause });
  }
  return await parseKeyFile(Buffer.concat(chunks.splice(0)), name);
}

/** Not a read stream, which would stall under a test's fake timers. */
async function* readChunks(path: string): AsyncGenerator<Uint8Array, void> {
  const file = await open(path);
  try {
    if ((await file.stat()).size > KEY_FILE_BYTES_MAX) throw keyFileTooLarge(path);
    for (const buffer = new Uint8Array(CHUNK_BYTES); ; ) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
      if (bytesRead === 0) return;
      yield buffer.slice(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}
