/** Divides work into transactions that the server accepts. A server does not tell its limits, but rejects a request. */

import { type CallOptions, clockOf, EtcdError } from '../client/channel.js';
import type { EtcdClient, KeyValue } from '../client/client.js';
import { hasEtcdMessage } from '../client/errors.js';
import { type RetryPolicy, retryLimits, retryTransient } from '../client/retry/steps.js';
import { EtcdErrorCode, GrpcCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';

/** The default of etcd's `--max-txn-ops`. */
const OPERATIONS_MAX = 128;
/** Below the default of etcd's `--max-request-bytes`, 1.5 MiB. */
const BYTES_MAX = 1024 * 1024;

/** The options of the steps of an import. */
export interface StepOptions {
  readonly signal?: AbortSignal | undefined;
  /** Called after each transaction, with the number of keys that are done and the number of all keys. */
  readonly onProgress?: ((done: number, total: number) => void) | undefined;
}

/** Calls `send` for consecutive batches of `items`. A batch that exceeds a limit of the server is sent again in halves. */
export async function forEachBatch<Item>(
  items: readonly Item[],
  sizeOf: (item: Item) => number,
  send: (batch: readonly Item[]) => Promise<void>,
  onProgress: StepOptions['onProgress'],
): Promise<void> {
  let [operationsMax, bytesMax] = [OPERATIONS_MAX, BYTES_MAX];
  for (let done = 0; done < items.length; ) {
    const batch: Item[] = [];
    let bytes = 0;
    for (const item of items.slice(done, done + operationsMax)) {
      if (batch.length > 0 && bytes + sizeOf(item) > bytesMax) break;
      batch.push(item);
      bytes += sizeOf(item);
    }
    try {
      await send(batch);
      done += batch.length;
      onProgress?.(done, items.length);
    } catch (error) {
      if (batch.length === 1) throw error;
      if (hasEtcdMessage(error, EtcdErrorCode.TooManyOps)) operationsMax = batch.length >> 1;
      else if (isTooLarge(error)) bytesMax = bytes / 2;
      else throw error;
    }
  }
}

/** Returns whether a message was too large. Beyond `--max-request-bytes` etcd rejects it; 512 KiB further, gRPC does. */
export function isTooLarge(error: unknown): boolean {
  if (hasEtcdMessage(error, EtcdErrorCode.RequestTooLarge)) return true;
  return (
    error instanceof EtcdError && error.code === GrpcCode.ResourceExhausted && /larger than max/.test(error.message)
  );
}

/** Returns the policy of imports and exports, which retry for some seconds during an election or outage. */
export function createRetryPolicy(signal: AbortSignal = new AbortController().signal): RetryPolicy {
  return { ...retryLimits(undefined), signal };
}

/** Runs and retries a call that is safe to repeat. */
export function retryCall<Result>(
  client: EtcdClient,
  signal: AbortSignal | undefined,
  call: (options: CallOptions) => Promise<Result>,
): Promise<Result> {
  return retryTransient(clockOf(client.channel), Method.KvTxn, createRetryPolicy(signal), call);
}

/** Reads the keys of a batch one by one, in one transaction. Unlike a range, that needs no permission for other keys. */
export async function readBatch(
  client: EtcdClient,
  batch: readonly { readonly key: Uint8Array }[],
  signal: AbortSignal | undefined,
): Promise<(KeyValue | undefined)[]> {
  const success = batch.map(({ key }) => ({ get: key }));
  const { responses } = await retryCall(client, signal, options => client.txn({ success }, options));
  return responses.map(response => (response.kind === 'get' ? response.kvs[0] : undefined));
}
