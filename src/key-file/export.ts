/** Reads keys from a cluster into a key file. */

import { utf8Encode } from '../base/bytes.js';
import { KvorumError } from '../base/errors.js';
import type { Bytes, EtcdClient } from '../client/client.js';
import { createRetryPolicy } from './batches.js';
import { KEY_FILE_BYTES_MAX, KEY_FILE_KEYS_MAX, KEY_FILE_LIMITS, type KeyEntry } from './format/entries.js';
import { formatKeyFile, type KeyFileFormat } from './format/write.js';

interface ExportOptions {
  /** Exports only the keys with this prefix. The file has the whole keys. */
  readonly prefix?: Bytes | undefined;
  /** @default 'yaml' */
  readonly format?: KeyFileFormat | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Called with the number of keys that have been read. */
  readonly onProgress?: ((done: number) => void) | undefined;
  /** Returns the file for the entries. By default it is formatted on this thread. */
  readonly encode?: (entries: readonly KeyEntry[], format: KeyFileFormat) => Promise<Uint8Array>;
}

interface ExportResult {
  /** The key file, in UTF-8. */
  readonly contents: Uint8Array;
  /** The number of keys in the file. */
  readonly exported: number;
  /** The number of keys that were left out because they have a lease. */
  readonly leased: number;
}

/**
 * Reads the unleased keys at one revision. The result is complete or absent, because a part of a YAML file is valid too.
 *
 * @throws `KVORUM_KEY_FILE_TOO_LARGE` if an import would reject the file, and the errors of the client.
 */
export async function exportKeys(client: EtcdClient, options: ExportOptions = {}): Promise<ExportResult> {
  const { prefix = '', format = 'yaml', signal, onProgress, encode } = options;
  const entries: KeyEntry[] = [];
  let [leased, bytes] = [0, 0];
  const pairs = client.streamWithRetries({ prefix }, createRetryPolicy(signal));
  for await (const { keyBytes: key, valueBytes: value, lease } of pairs) {
    if (lease === 0n) {
      bytes += key.length + value.length;
      if (entries.push({ key, value }) > KEY_FILE_KEYS_MAX || bytes > KEY_FILE_BYTES_MAX) throw tooLarge();
    } else leased++;
    onProgress?.(entries.length + leased);
  }
  const contents = encode ? await encode(entries, format) : utf8Encode(formatKeyFile(entries, format));
  if (contents.length > KEY_FILE_BYTES_MAX) throw tooLarge();
  return { contents, exported: entries.length, leased };
}

function tooLarge(): KvorumError {
  return new KvorumError(
    'KVORUM_KEY_FILE_TOO_LARGE',
    `cannot export: a key file is limited to ${KEY_FILE_LIMITS}; export one prefix at a time, or save a snapshot`,
  );
}
