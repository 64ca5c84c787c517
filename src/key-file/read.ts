/** Reads a key file from a path, which may be a pipe or a device, and never more than its limit. */
import { open } from 'node:fs/promises';
import { KvorumError } from '../base/errors.js';
import { escapeLine } from '../base/escape.js';
import { type InputLimit, readBoundedStream } from '../runtime/bounded-input.js';
import { KEY_FILE_BYTES_MAX, type KeyFile, keyFileTooLarge } from './format/entries.js';
import { parseKeyFile } from './format/parse.js';

/** The limit for the size of a key file. */
export const KEY_FILE: InputLimit = { bytesMax: KEY_FILE_BYTES_MAX, tooLarge: keyFileTooLarge };

const CHUNK_BYTES = 256 * 1024;
const PROBLEMS: Readonly<Record<string, readonly [problem: string, remedy: string]>> = {
  ENOENT: ['there is no such file', 'check the path'],
  EISDIR: ['it is a directory', 'name a YAML or JSON file'],
  EACCES: ['permission denied', 'give this user access to it'],
};

/** Reads and validates the key file at `path`. Rejects with `KVORUM_FILE_ACCESS` or `KVORUM_INVALID_KEY_FILE`. */
export async function readKeyFile(path: string): Promise<KeyFile> {
  const bytes = await readBoundedStream(readChunks(path), path, KEY_FILE).catch(cause => {
    if (cause instanceof KvorumError) throw cause;
    const { code } = cause as NodeJS.ErrnoException;
    const [problem, remedy] = PROBLEMS[code ?? ''] ?? [code, 'check the path'];
    const message = escapeLine(`cannot read the key file ${path}: ${problem}`);
    throw new KvorumError('KVORUM_FILE_ACCESS', message, { cause, remedy });
  });
  return await parseKeyFile(bytes, path);
}

/** A read stream would stall under a test's fake timers, and a synchronous read of a pipe would block the process. */
async function* readChunks(path: string): AsyncGenerator<Uint8Array> {
  const file = await open(path);
  try {
    const buffer = new Uint8Array(CHUNK_BYTES);
    for (;;) {
      const { bytesRead } = await file.read(buffer, 0, buffer.length, null);
      if (bytesRead === 0) return;
      yield buffer.slice(0, bytesRead);
    }
  } finally {
    await file.close();
  }
}
