/** The reads and compare-and-swap writes of the Keys view, through etcd's JSON gateway. */
import { equalBytes, utf8Decode, utf8Encode } from '../../base/bytes.js';
import type { KeyName } from '../../lab/responses.js';
import { decodeBase64, encodeBase64 } from '../format/bytes.js';
import { toGatewayKey } from '../format/names.js';
import { ApiError, request } from '../lab/api.js';
import { recordWrite } from '../lab/recorder.js';

/** The state of a key. */
export interface StoredKey {
  /** The mod revision, or 0 if the key does not exist. */
  readonly revision: number;
  readonly value: Uint8Array;
}

/** The gateway sends numbers as strings, and omits zero, false and empty fields. */
interface RangeResponse {
  readonly header: { readonly revision: string };
  readonly kvs?: readonly { readonly mod_revision: string; readonly value?: string }[];
  readonly count?: string;
}

interface TxnResponse {
  readonly header?: object;
  readonly succeeded?: boolean;
  readonly responses?: readonly {
    readonly response_range?: RangeResponse;
    readonly response_delete_range?: { readonly deleted?: string };
  }[];
}

/** A transaction with values of this size in total is below etcd's default limit for a request, 1.5 MiB. */
const VALUE_BYTES_MAX = 1024 * 1024;

/** Compares the values too, because a restored checkpoint or a new cluster uses the same revisions again. */
export const isSameState = (left: StoredKey, right: StoredKey): boolean =>
  left.revision === right.revision && equalBytes(left.value, right.value);

/** Returns the current state of a key. */
export async function readKey(name: KeyName): Promise<StoredKey> {
  return toStoredKey(await request<RangeResponse>('/v3/kv/range', { key: toGatewayKey(name) }));
}

/**
 * Puts `text`, or deletes the key if `text` is undefined. If the key's state is not `seen`, writes nothing and
 * returns that state.
 */
export async function writeKey(
  name: KeyName,
  seen: StoredKey,
  text: string | undefined,
): Promise<StoredKey | undefined> {
  const { revision } = seen;
  const key = toGatewayKey(name);
  const write =
    text === undefined
      ? { request_delete_range: { key } }
      : { request_put: { key, value: encodeBase64(text), ...(revision === 0 ? {} : { ignore_lease: true }) } };
  const compare: object[] = [{ key, target: 'MOD', result: 'EQUAL', mod_revision: String(revision) }];
  if (seen.value.length + utf8Encode(text ?? '').length > VALUE_BYTES_MAX) {
    // The request may have no room for both values.
    const current = await readKey(name);
    if (!isSameState(current, seen)) return current;
  } else if (revision !== 0) compare.push({ key, target: 'VALUE', result: 'EQUAL', value: encodeBase64(seen.value) });
  const { succeeded, responses } = await transact(compare, write, [{ request_range: { key } }]);
  if (succeeded !== true) return toStoredKey(responses?.[0]?.response_range);
  recordWrite(name.key, text === undefined ? {} : { value: text });
  return undefined;
}

/** Returns the number of keys in a folder, and the revision at which they were counted. */
export async function countKeys(folder: Uint8Array): Promise<{ count: number; revision: number }> {
  const { header, count = 0 } = await request<RangeResponse>('/v3/kv/range', { ...toRange(folder), count_only: true });
  return { count: Number(count), revision: Number(header.revision) };
}

/** Deletes a folder and returns the number of its keys. Returns undefined if a key was written after `revision`. */
export async function deleteFolder(folder: Uint8Array, revision: number): Promise<number | undefined> {
  const range = toRange(folder);
  const comparison = { ...range, target: 'MOD', result: 'LESS', mod_revision: String(revision + 1) };
  const { succeeded, responses } = await transact([comparison], { request_delete_range: range });
  if (succeeded !== true) return undefined;
  recordWrite(utf8Decode(folder), { isPrefix: true });
  return Number(responses?.[0]?.response_delete_range?.deleted ?? 0);
}

async function transact(
  compare: readonly object[],
  write: object,
  failure: readonly object[] = [],
): Promise<TxnResponse> {
  const send = (branches: object): Promise<TxnResponse> => request('/v3/kv/txn', { compare, ...branches });
  const response = await send({ success: [write], failure }).catch(async (error: ApiError) => {
    // etcd may apply the write that exceeds its quota, but does so before it responds.
    const isUnwritten = error.status === 429 && (await send({}).catch(() => undefined))?.succeeded === true;
    throw isUnwritten ? new ApiError(error.status, 'exhausted', error.message) : error;
  });
  // A truncated response must not pass for a failed comparison.
  if (response.header === undefined) throw new ApiError(0, undefined, 'the response is incomplete');
  return response;
}

/** "0" follows the slash that ends a folder. */
const toRange = (folder: Uint8Array) => ({ key: encodeBase64(folder), range_end: encodeBase64(folder.with(-1, 0x30)) });

function toStoredKey(response: RangeResponse | undefined): StoredKey {
  const kv = response?.kvs?.[0];
  return { revision: Number(kv?.mod_revision ?? 0), value: decodeBase64(kv?.value ?? '') };
}
