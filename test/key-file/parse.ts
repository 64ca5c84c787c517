/** Parses key files for tests. */
import assert from 'node:assert/strict';
import { parseKeyFile } from '../../src/key-file/format/parse.js';

/** The result of reading a file that is named `f`. */
interface Outcome {
  /** The keys with their values as text, unless the file was rejected. */
  readonly keys?: Record<string, string>;
  readonly warnings: readonly string[];
  readonly error?: string;
}

/** Returns the keys of a file with their values as text. */
export async function parse(contents: string | Buffer): Promise<Record<string, string>> {
  return toRecord((await parseKeyFile(Buffer.from(contents), 'f')).entries);
}

/** Returns the keys and warnings of a file, or the message with which it is rejected. */
export async function tryParse(contents: string | Buffer): Promise<Outcome> {
  try {
    const { entries, warnings } = await parseKeyFile(Buffer.from(contents), 'f');
    return { keys: toRecord(entries), warnings };
  } catch (error) {
    const { code, message, stack } = error as NodeJS.ErrnoException;
    assert.equal(code, 'KVORUM_INVALID_KEY_FILE', stack);
    assert.match(message, /^f(:\d+)?: \P{Cc}+$/u);
    return { warnings: [], error: message };
  }
}

function toRecord(entries: readonly { key: Uint8Array; value: Uint8Array }[]): Record<string, string> {
  return Object.fromEntries(
    entries.map(({ key, value }) => [Buffer.from(key).toString(), Buffer.from(value).toString()]),
  );
}
