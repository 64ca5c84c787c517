/**
 * Writes the changes of a plan, in as many transactions as the server's limits need.
 *
 * A change applies only if its key is as the plan saw it. An import therefore overwrites nothing that its user has not
 * confirmed, and a transaction whose outcome is unknown can be sent again.
 */
import { equalBytes } from '../base/bytes.js';
import { quoteKey } from '../base/escape.js';
import type { CallOptions } from '../client/channel.js';
import type { EtcdClient, KeyValue, Operation } from '../client/client.js';
import { forEachBatch, isTooLarge, readBatch, retryCall, type StepOptions } from './batches.js';
import { invalidKeyFile, type KeyEntry, type KeyFile } from './format/entries.js';
import type { ImportPlan, KeyChange } from './plan.js';

/** What an import has done. */
export interface ImportResult {
  readonly created: number;
  readonly updated: number;
  readonly deleted: number;
  /** The keys that another client has changed since the plan was made. They keep that client's change. */
  readonly conflicts: readonly Uint8Array[];
}

interface ApplyOptions extends StepOptions {
  /** Called with the error of each failed attempt to write, also if the attempt is repeated. */
  readonly onWriteError?: (error: unknown) => void;
}

/** Every server accepts a change of this size. */
const SMALL_CHANGE_BYTES = 1_024;

/**
 * Applies a plan. After a failure, the transactions until then remain; a new plan has the rest.
 *
 * @throws `KVORUM_INVALID_KEY_FILE`, before any write, if a value is too large for the server; the errors of the client.
 */
export async function applyImport(
  client: EtcdClient,
  plan: ImportPlan,
  options: ApplyOptions = {},
): Promise<ImportResult> {
  const { signal, onProgress } = options;
  const conflicts = new Set<KeyChange>();
  const write = async (batch: readonly KeyChange[]): Promise<void> => {
    let pending = batch;
    while (pending.length > 0 && !(await writeIfUnchanged(client, pending, options))) {
      const stored = await readBatch(client, pending, signal);
      pending = pending.filter((change, at) => {
        if (isUnchanged(change, stored[at])) return true;
        if (!isApplied(change, stored[at])) conflicts.add(change);
        return false;
      });
    }
  };
  const writeOrExplain = (batch: readonly KeyChange[]): Promise<void> =>
    write(batch).catch(error => {
      throw batch.length === 1 && isTooLarge(error) ? entryTooLarge(plan.name, batch[0] as KeyChange) : error;
    });
  await forEachBatch(withLargestFirst(plan.changes), sizeOf, writeOrExplain, onProgress);
  const counts = { create: 0, update: 0, delete: 0 };
  for (const change of plan.changes) if (!conflicts.has(change)) counts[change.kind]++;
  const keys = Array.from(conflicts, ({ key }) => key);
  return { created: counts.create, updated: counts.update, deleted: counts.delete, conflicts: keys };
}

/** Throws `KVORUM_INVALID_KEY_FILE` for an entry that cannot fit a request, where the server's limit is known. */
export function checkEntrySizes({ name, entries }: Pick<KeyFile, 'name' | 'entries'>, requestBytesMax: number): void {
  const entry = entries.find(each => sizeOf(each) > requestBytesMax);
  if (entry !== undefined) throw entryTooLarge(name, entry);
}

function entryTooLarge(name: string, entry: KeyEntry): Error {
  const problem = `key ${quoteKey(entry.key)} and its value (${sizeOf(entry)} bytes) exceed the server's limit`;
  return invalidKeyFile(name, entry.line, `${problem}; shorten the value, or raise --max-request-bytes`);
}

function sizeOf({ key, value }: KeyEntry): number {
  return key.length + value.length;
}

/** Moves the largest put to the front. If the server rejects any change for its size, it then rejects the first. */
function withLargestFirst(changes: readonly KeyChange[]): readonly KeyChange[] {
  let largest: KeyChange | undefined;
  for (const change of changes) {
    if (change.kind !== 'delete' && sizeOf(change) > (largest ? sizeOf(largest) : SMALL_CHANGE_BYTES)) largest = change;
  }
  return largest ? [largest].concat(changes.filter(change => change !== largest)) : changes;
}

/** Returns false, and writes nothing, if one of the keys has changed. */
async function writeIfUnchanged(
  client: EtcdClient,
  changes: readonly KeyChange[],
  { signal, onWriteError }: ApplyOptions,
): Promise<boolean> {
  const retryWrite = (write: (options: CallOptions) => Promise<boolean>): Promise<boolean> =>
    retryCall(client, signal, options =>
      write(options).catch(error => {
        onWriteError?.(error);
        throw error;
      }),
    );
  const compare = changes.map(({ key, modRevision }) => ({ key, modRevision }));
  const success = changes.map(
    ({ kind, key, value }): Operation => (kind === 'delete' ? { delete: key } : { put: key, value }),
  );
  try {
    return await retryWrite(async options => (await client.txn({ compare, success }, options)).succeeded);
  } catch (error) {
    if (changes.length > 1 || !isTooLarge(error)) throw error;
  }
  // A value just below the server's limit fits a put but no transaction, so its check is a separate request.
  const change = changes[0] as KeyChange;
  return await retryWrite(async options => {
    if (!isUnchanged(change, await client.get(change.key, options))) return false;
    await (change.kind === 'delete'
      ? client.delete(change.key, options)
      : client.put(change.key, change.value, options));
    return true;
  });
}

function isUnchanged({ modRevision }: KeyChange, stored: KeyValue | undefined): boolean {
  return (stored?.modRevision ?? 0) === modRevision;
}

function isApplied({ kind, value }: KeyChange, stored: KeyValue | undefined): boolean {
  if (stored === undefined) return kind === 'delete';
  return kind !== 'delete' && stored.lease === 0n && equalBytes(stored.valueBytes, value);
}
