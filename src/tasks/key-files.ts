/** Parses and formats key files for the lab. A megabyte of YAML takes about a second. */
import { utf8Encode } from '../base/bytes.js';
import { KvorumError } from '../base/errors.js';
import {
  type FormatKeyFileTask,
  type PackedKeyFile,
  type ParseKeyFileTask,
  packEntries,
  unpackEntries,
} from '../key-file/format/packed.js';
import { parseKeyFile } from '../key-file/format/parse.js';
import { formatKeyFile } from '../key-file/format/write.js';
import type { TaskOutcome } from '../transport/tasks.js';

/** An invalid file is returned as a failure. */
export async function parseContents({ contents, name }: ParseKeyFileTask): Promise<TaskOutcome<PackedKeyFile>> {
  try {
    const file = await parseKeyFile(contents, name);
    return { value: { ...file, entries: packEntries(file.entries) } };
  } catch (error) {
    if (!(error instanceof KvorumError) || error.code !== 'KVORUM_INVALID_KEY_FILE') throw error;
    return { failure: { kind: 'other', message: error.message } };
  }
}

export function formatEntries({ entries, format }: FormatKeyFileTask): Uint8Array {
  return utf8Encode(formatKeyFile([...unpackEntries(entries)], format));
}
