/**
 * The wait queue of locks and elections. Its keys are compatible with those of etcd's clients and servers.
 *
 *   name/<lease in hex>     one key per participant, attached to its lease; the lowest create revision is the owner
 *
 *   enter: create the key unless it exists
 *   wait:  watch for the deletion of the next older key, until there is none
 *   leave: delete the key if its create revision is unchanged
 *
 * Each participant watches only its predecessor, so a release wakes one waiter and ownership passes in FIFO order. A
 * waiter's lease may expire during the wait, so it checks that its key still exists before it becomes the owner.
 * Responses keep their wire format and headers here, because the server-side Lock and Election services forward them.
 */
import { concatBytes, EMPTY_BYTES, utf8Encode } from '../base/bytes.js';
import { EtcdErrorCode } from '../wire/errors.js';
import { Method } from '../wire/methods.js';
import { decode, encode, enums, type Message, type MessageInput } from '../wire/schema.js';
import type { Channel } from './channel.js';
import { CompactedError, errorFromCode } from './errors.js';
import type { RangeOptions } from './kv-requests.js';
import type { Lease, LeaseOptions } from './lease.js';
import { parseRange, type Range } from './ranges.js';
import type { RangeResult } from './results.js';
import type { Watch, WatchOptions } from './watch.js';

/** The part of EtcdClient that the queue needs. */
export interface QueueClient {
  readonly channel: Channel;
  getAll(range: Range, options?: RangeOptions): Promise<RangeResult>;
  lease(options: LeaseOptions): Promise<Lease>;
  watch(range: Range, options?: WatchOptions): Watch;
}

export type WireHeader = Message<'etcdserverpb.ResponseHeader'>;
export type WireKeyValue = Message<'mvccpb.KeyValue'>;

/** A participant's key and its create revision. */
export interface QueueEntry {
  readonly key: Uint8Array;
  readonly revision: number;
  readonly lease: bigint;
  /** The header of the response that last confirmed the key. */
  readonly header: WireHeader;
}

interface EnterResult extends QueueEntry {
  /** The key-value pair, if the key already existed. */
  readonly existing: WireKeyValue | undefined;
  /** True if no participant is ahead of this one. Undefined if the owner was not requested. */
  readonly isOwner: boolean | undefined;
}

type Op = MessageInput<'etcdserverpb.RequestOp'>;

const { CREATE } = enums['etcdserverpb.RangeRequest.SortTarget'];
const { ASCEND } = enums['etcdserverpb.RangeRequest.SortOrder'];

/** Timeout of a step that must not be aborted. The server's request timeout is shorter. */
const STEP_TIMEOUT_MS = 10_000;
const UNINTERRUPTIBLE = { timeoutMs: STEP_TIMEOUT_MS } as const;

/** Returns the prefix of all participants' keys. */
export function queuePrefix(name: Uint8Array): Uint8Array {
  return concatBytes(name, utf8Encode('/'));
}

/** Enters the queue of a lock and resolves on becoming its owner. If aborted, removes the key and rejects. */
export async function acquire(
  client: QueueClient,
  name: Uint8Array,
  lease: bigint,
  signal: AbortSignal,
): Promise<QueueEntry> {
  signal.throwIfAborted();
  // Not abortable: an aborted caller must know whether it has a key to remove.
  const entry = await enter(client.channel, name, lease, EMPTY_BYTES, true);
  try {
    signal.throwIfAborted();
    if (entry.isOwner === true) return entry;
    await waitForPredecessors(client, name, entry, signal);
    const found = await checkEntry(client.channel, entry);
    signal.throwIfAborted();
    if (found === undefined) throw errorFromCode(EtcdErrorCode.SessionExpired);
    return { ...entry, header: found };
  } catch (error) {
    await leaveQuietly(client.channel, entry);
    throw error;
  }
}

/** Like `acquire`, but stores `value` in the key. If the key already exists, its value is replaced. */
export async function campaign(
  client: QueueClient,
  name: Uint8Array,
  lease: bigint,
  value: Uint8Array,
  signal: AbortSignal,
): Promise<QueueEntry> {
  signal.throwIfAborted();
  const entered = await enter(client.channel, name, lease, value, false);
  let entry: QueueEntry = entered;
  try {
    if (entered.existing !== undefined && !bytesEqual(entered.existing.value, value)) {
      entry = { ...entry, header: await proclaim(client.channel, entry, value) };
    }
    signal.throwIfAborted();
    const waited = await waitForPredecessors(client, name, entry, signal);
    if (waited && (await checkEntry(client.channel, entry)) === undefined) throw notLeaderError();
    signal.throwIfAborted();
    return entry;
  } catch (error) {
    await leaveQuietly(client.channel, entry);
    throw error;
  }
}

/** Replaces the leader's value. Rejects with `election: not leader` if the key was deleted or created again. */
export async function proclaim(
  channel: Channel,
  { key, revision, lease }: Pick<QueueEntry, 'key' | 'revision' | 'lease'>,
  value: Uint8Array,
  signal?: AbortSignal,
): Promise<WireHeader> {
  const success = [{ request_put: { key, value, lease } }];
  const { succeeded, header } = await txn(channel, key, revision, success, [], signal);
  if (!succeeded) throw notLeaderError();
  return header;
}

/** Deletes the participant's key if its create revision is unchanged. */
export async function leave(
  channel: Channel,
  { key, revision }: Pick<QueueEntry, 'key' | 'revision'>,
  signal?: AbortSignal,
): Promise<WireHeader> {
  return (await txn(channel, key, revision, [{ request_delete_range: { key } }], [], signal)).header;
}

/** Reads the owner, which is the participant with the lowest create revision, at `revision` (0 for the current one). */
export async function readOwner(
  channel: Channel,
  name: Uint8Array,
  signal?: AbortSignal,
  revision = 0,
): Promise<{ header: WireHeader; kv: WireKeyValue | undefined }> {
  const request = encode('etcdserverpb.RangeRequest', { ...ownerRange(name), revision });
  const response = await channel.unary(Method.KvRange, request, signal === undefined ? UNINTERRUPTIBLE : { signal });
  const { header = EMPTY_HEADER, kvs } = decode('etcdserverpb.RangeResponse', response);
  return { header, kv: kvs[0] };
}

/**
 * Waits for the deletion of a key that existed at `revision`. Returns false if the history has been compacted; the
 * caller must then read the key again. With `inBackground`, the wait does not keep the process alive (`Watch.unref`).
 */
export async function waitForDeletion(
  client: QueueClient,
  key: Uint8Array,
  revision: number,
  signal: AbortSignal,
  inBackground = false,
): Promise<boolean> {
  try {
    const watch = client.watch(key, { startRevision: revision + 1, filter: 'noPut', signal });
    for await (const event of inBackground ? watch.unref() : watch) {
      if (event.type === 'delete') return true;
    }
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
  }
  return false;
}

/** Reads the participant's key. Returns the response header if the key still exists, otherwise undefined. */
export async function checkEntry(
  channel: Channel,
  { key, revision }: Pick<QueueEntry, 'key' | 'revision'>,
): Promise<WireHeader | undefined> {
  const response = await channel.unary(Method.KvRange, encode('etcdserverpb.RangeRequest', { key }), UNINTERRUPTIBLE);
  const { header = EMPTY_HEADER, kvs } = decode('etcdserverpb.RangeResponse', response);
  return kvs[0] !== undefined && Number(kvs[0].create_revision) === revision ? header : undefined;
}

/** Creates the participant's key unless it exists. With `withOwner`, reads the owner in the same transaction. */
async function enter(
  channel: Channel,
  name: Uint8Array,
  lease: bigint,
  value: Uint8Array,
  withOwner: boolean,
): Promise<EnterResult> {
  const key = concatBytes(queuePrefix(name), utf8Encode(lease.toString(16)));
  const owner: Op[] = withOwner ? [{ request_range: ownerRange(name) }] : [];
  const put: Op = { request_put: { key, value, lease } };
  const get: Op = { request_range: { key } };
  const { succeeded, header, responses } = await txn(channel, key, 0, [put, ...owner], [get, ...owner]);
  const existing = succeeded ? undefined : responses[0]?.response_range?.kvs[0];
  const revision = Number(existing?.create_revision ?? header.revision);
  const first = responses[1]?.response_range?.kvs[0];
  const isOwner = withOwner ? first === undefined || Number(first.create_revision) === revision : undefined;
  return { key, revision, lease, header, existing, isOwner };
}

/** Waits until no participant is ahead of the given one. Returns true if it had to wait. */
async function waitForPredecessors(
  client: QueueClient,
  name: Uint8Array,
  { revision }: QueueEntry,
  signal: AbortSignal,
): Promise<boolean> {
  const range = { prefix: queuePrefix(name) };
  const settings = { limit: 1, sortBy: 'createRevision', descending: true, maxCreateRevision: revision - 1 } as const;
  for (let waited = false; ; waited = true) {
    const found = await client.getAll(range, { ...settings, signal });
    const predecessor = found.kvs[0];
    if (predecessor === undefined) return waited;
    await waitForDeletion(client, predecessor.keyBytes, found.revision, signal);
  }
}

/** Leaves the queue and ignores errors. A key that remains is deleted with its lease. */
async function leaveQuietly(channel: Channel, entry: QueueEntry): Promise<void> {
  await leave(channel, entry).catch(() => {});
}

/** Runs a transaction on the condition that `key` was created at `createRevision` (0: the key does not exist). */
async function txn(
  channel: Channel,
  key: Uint8Array,
  createRevision: number,
  success: readonly Op[],
  failure: readonly Op[],
  signal?: AbortSignal,
) {
  const compare = [{ result: EQUAL, target: TARGET_CREATE, key, create_revision: createRevision }];
  const request = encode('etcdserverpb.TxnRequest', { compare, success, failure });
  const response = await channel.unary(Method.KvTxn, request, signal === undefined ? UNINTERRUPTIBLE : { signal });
  const { header = EMPTY_HEADER, succeeded, responses } = decode('etcdserverpb.TxnResponse', response);
  return { header, succeeded, responses };
}

const { EQUAL } = enums['etcdserverpb.Compare.CompareResult'];
const { CREATE: TARGET_CREATE } = enums['etcdserverpb.Compare.CompareTarget'];
const EMPTY_HEADER: WireHeader = { cluster_id: 0n, member_id: 0n, revision: 0n, raft_term: 0n };

function ownerRange(name: Uint8Array) {
  const { key, rangeEnd } = parseRange({ prefix: queuePrefix(name) });
  return { key, range_end: rangeEnd, limit: 1, sort_order: ASCEND, sort_target: CREATE };
}

function notLeaderError() {
  return errorFromCode(EtcdErrorCode.ElectionNotLeader);
}

function bytesEqual(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, at) => byte === right[at]);
}
