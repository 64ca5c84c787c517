/**
 * Parses a key file: a YAML or JSON mapping from key to value, which docs/data.md specifies.
 */
import { KEY_FILE_BYTES_MAX, type KeyFile, KeyFileBuilder, keyFileTooLarge } from './entries.js';
import { isJson, readJson } from './json-reader.js';
import { decodeText } from './text.js';

/**
 * Parses and validates a whole key file. The YAML library is loaded by the first file that is not JSON.
 *
 * @param bytes - The contents, in UTF-8 or UTF-16.
 * @param name - The name of the file, for messages.
 * @throws `KVORUM_INVALID_KEY_FILE`, whose message begins with `name:line:`.
 */
export async function parseKeyFile(bytes: Uint8Array, name: string): Promise<KeyFile> {
  if (bytes.length > KEY_FILE_BYTES_MAX) throw keyFileTooLarge(name);
  const text = decodeText(bytes, name);
  const file = new KeyFileBuilder(name);
  if (isJson(text)) readJson(text, file);
  else (await import('./yaml-reader.js')).readYaml(text, file);
  return file.finish();
}
