/** Compares a key file with a cluster. Nothing is written. */
import { compareBytes, equalBytes, utf8Decode } from '../base/bytes.js';
import { crc32c } from '../base/crc32c.js';
import { breaksJson } from '../base/json-text.js';
import type { Bytes, EtcdClient } from '../client/client.js';
import { forEachBatch, readBatch, type StepOptions } from './batches.js';
import type { KeyEntry, KeyFile } from './format/entries.js';

const PREVIOUS_BYTES_MAX = 128;

/** One write of an import. */
export interface KeyChange {
  readonly kind: 'create' | 'update' | 'delete';
  readonly key: Uint8Array;
  /** The new value. It is empty for a deletion. */
  readonly value: Uint8Array;
  /** For an update, the first bytes of the current value, to show to the user. */
  readonly previousStart?: Uint8Array;
  /** Present for an update that replaces valid JSON with anything else. */
  readonly breaksJson?: true;
  /** The key's `modRevision` when the plan was made; 0 if the key did not exist. */
  readonly modRevision: number;
  /** The checksum of the current value. A restore reuses revisions, so `modRevision` alone does not identify it. */
  readonly previousChecksum?: number;
  /** The line of the key in the file. */
  readonly line?: number | undefined;
}

/** The writes that make a cluster agree with a key file. */
export interface ImportPlan {
  /** The name of the file, for messages. */
  readonly name: string;
  /** The puts in key order, then the deletions in key order. */
  readonly changes: readonly KeyChange[];
  /** The number of keys that already have the file's value. */
  readonly unchanged: number;
  /** The keys of the file that have a lease in the cluster. They are not written, because a running program owns them. */
  readonly leased: readonly Uint8Array[];
}

interface PlanOptions extends StepOptions {
  /** Also deletes the unleased keys with this prefix that the file lacks. The empty prefix matches every key. */
  readonly replacePrefix?: Bytes | undefined;
  /** Also writes the keys of the file that have a lease, which detaches them from it. */
  readonly writesLeased?: boolean;
}

/** Returns the changes that an import of `file` would make. Rejects with the errors of the client. */
export async function planImport(client: EtcdClient, file: KeyFile, options: PlanOptions = {}): Promise<ImportPlan> {
  const { replacePrefix, writesLeased = false, signal, onProgress } = options;
  const changes: KeyChange[] = [];
  const leased: Uint8Array[] = [];
  let unchanged = 0;
  const compare = async (batch: readonly KeyEntry[]): Promise<void> => {
    const stored = await readBatch(client, batch, signal);
    for (const [at, entry] of batch.entries()) {
      const kv = stored[at];
      if (kv === undefined) changes.push({ kind: 'create', ...entry, modRevision: 0 });
      else if (kv.lease !== 0n && !writesLeased) leased.push(entry.key);
      else if (kv.lease === 0n && equalBytes(kv.valueBytes, entry.value)) unchanged++;
      else {
        const previousStart = Buffer.from(kv.valueBytes.subarray(0, PREVIOUS_BYTES_MAX));
        const warning = breaksJson(utf8Decode(kv.valueBytes), utf8Decode(entry.value)) && { breaksJson: true as const };
        const previousChecksum = crc32c(kv.valueBytes);
        changes.push({
          kind: 'update',
          ...entry,
          previousStart,
          previousChecksum,
          ...warning,
          modRevision: kv.modRevision,
        });
      }
    }
  };
  await forEachBatch(file.entries, ({ key, value }) => key.length + value.length, compare, onProgress);
  const deletions = replacePrefix === undefined ? [] : await planDeletions(client, file.entries, replacePrefix, signal);
  return { name: file.name, changes: changes.concat(deletions), unchanged, leased };
}

async function planDeletions(
  client: EtcdClient,
  entries: readonly KeyEntry[],
  prefix: Bytes,
  signal: AbortSignal | undefined,
): Promise<KeyChange[]> {
  const deletions: KeyChange[] = [];
  const value = new Uint8Array(0);
  let at = 0;
  const compareWithEntry = (key: Uint8Array): number =>
    at < entries.length ? compareBytes((entries[at] as KeyEntry).key, key) : 1;
  // Not `keysOnly`, which omits the leases.
  for await (const { keyBytes: key, valueBytes, modRevision, lease } of client.stream(
    { prefix },
    signal && { signal },
  )) {
    while (compareWithEntry(key) < 0) at++;
    if (lease !== 0n || compareWithEntry(key) === 0) continue;
    // The copy lets go of the response, with its values.
    deletions.push({ kind: 'delete', key: Buffer.from(key), value, modRevision, previousChecksum: crc32c(valueBytes) });
  }
  return deletions;
}
