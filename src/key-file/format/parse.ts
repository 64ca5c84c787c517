/**
 * Parses a key file: a YAML or JSON mapping from key to value, which docs/data.md specifies.
 */
import { KEY_FILE_BYTES_MAX, type KeyFile, KeyFileBuilder, keyFileTooLarge, type WrittenEntry } from './entries.js';
import {
  IDENTIFYING_ENTRIES,
  isRangeResponse,
  readRangeResponse,
  rejectKeyList,
  rejectOtherOutput,
} from './etcdctl-output.js';
import { isJson, readJson } from './json-reader.js';
import { decodeKeyFile } from './text.js';

/**
 * Parses and validates a whole key file. The YAML library is loaded by the first file that is not JSON.
 *
 * @param bytes - The contents, in UTF-8 or UTF-16.
 * @param name - The name of the file, for messages.
 * @throws `KVORUM_INVALID_KEY_FILE`, whose message begins with `name:line:`.
 */
export async function parseKeyFile(bytes: Uint8Array, name: string): Promise<KeyFile> {
  if (bytes.length > KEY_FILE_BYTES_MAX) throw keyFileTooLarge(name);
  const text = decodeKeyFile(bytes, name);
  const file = new KeyFileBuilder(name);
  const read = isJson(text) ? readJson : (await import('./yaml-reader.js')).readYaml;
  const entries = read(text, file);
  const first: WrittenEntry[] = [];
  for (let next = entries.next(); !next.done; next = entries.next()) {
    if (first.push(next.value) === IDENTIFYING_ENTRIES) break;
  }
  if (read === readJson && isRangeResponse(first)) {
    readRangeResponse(first, file);
    return file.finish();
  }
  rejectOtherOutput(first, file);
  const add = (entry: WrittenEntry): void => {
    rejectKeyList(entry, file);
    file.add(entry.key, entry.value, entry.line);
  };
  // Empties the list, because these values may be large.
  first.splice(0).forEach(add);
  for (const entry of entries) add(entry);
  return file.finish();
}
