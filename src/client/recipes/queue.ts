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
 * Every request is idempotent. Keys are those of the store, without regard to a namespace.
 * Responses keep their wire format and headers here, because the server-side Lock and Election services forward them.
 */

import { concatBytes, EMPTY_BYTES, equalBytes, utf8Encode } from '../../base/bytes.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { Method } from '../../wire/methods.js';
import { decode, encode, enums, type Message, type MessageInput } from '../../wire/schema.js';
import { sendTracked } from '../call.js';
import { type Channel, clockOf } from '../channel.js';
import { CompactedError, errorFromCode } from '../errors.js';
import { parseRange } from '../kv/ranges.js';
import { type RetryPolicy, retryTransient } from '../retry/steps.js';
import { Watch } from '../watch/watch.js';

/** The way in which the queue reaches the store. */
export interface QueueStore {
  readonly channel: Channel;
  /** Ends the waits. */
  readonly signal: AbortSignal;
  /** Lets the process exit during a wait. */
  readonly inBackground?: boolean | undefined;
  /** `lockName` is the name of the lock or election that the request releases. */
  request(method: Method, request: Uint8Array, lockName?: Uint8Array): Promise<Uint8Array>;
}

export type WireHeader = Message<'etcdserverpb.ResponseHeader'>;
export type WireKeyValue = Message<'mvccpb.KeyValue'>;

/** A participant's key and its create revision. */
export interface QueueKey {
  readonly key: Uint8Array;
  readonly revision: number;
}

/** A participant in the queue. */
export interface QueueEntry extends QueueKey {
  readonly lease: bigint;
  readonly modRevision: number;
  /** The header of the response that last confirmed the key. */
  readonly header: WireHeader;
  /** True if no participant was ahead of this one then. */
  readonly isOwner: boolean;
}

/** The result of a read of at most one key. */
interface FoundKey {
  readonly header: WireHeader;
  readonly kv: WireKeyValue | undefined;
}

type Op = MessageInput<'etcdserverpb.RequestOp'>;
type Compare = MessageInput<'etcdserverpb.Compare'>;
type RangeRequest = MessageInput<'etcdserverpb.RangeRequest'>;

const { CREATE: BY_CREATION } = enums['etcdserverpb.RangeRequest.SortTarget'];
const { ASCEND, DESCEND } = enums['etcdserverpb.RangeRequest.SortOrder'];
const { EQUAL } = enums['etcdserverpb.Compare.CompareResult'];
const { CREATE, MOD } = enums['etcdserverpb.Compare.CompareTarget'];
const SLASH = 0x2f;
const EMPTY_HEADER: WireHeader = { cluster_id: 0n, member_id: 0n, revision: 0n, raft_term: 0n };

interface StoreOptions {
  readonly onUnknownOutcome?: () => void;
  /** Lets a request in flight outlast the signal, so that an aborted caller learns whether it has a key to remove. */
  readonly finishesAttempts?: boolean;
}

/** Returns a store that retries its requests. */
export function retryingStore(
  channel: Channel,
  policy: RetryPolicy,
  { finishesAttempts, onUnknownOutcome }: StoreOptions = {},
): QueueStore {
  const { signal, inBackground } = policy;
  return {
    channel,
    signal,
    inBackground,
    request: (method, request, lockName) =>
      retryTransient(clockOf(channel), method, policy, ({ timeoutMs }) => {
        const options = { timeoutMs, lockName, ...(finishesAttempts !== true && { signal }) };
        return sendTracked(channel, method, request, options, onUnknownOutcome);
      }),
  };
}

/** Returns the prefix of all participants' keys. */
export function queuePrefix(name: Uint8Array): Uint8Array {
  return concatBytes(name, utf8Encode('/'));
}

/** Returns the key of the participant with `lease`. */
export function participantKey(name: Uint8Array, lease: bigint): Uint8Array {
  return concatBytes(queuePrefix(name), utf8Encode(lease.toString(16)));
}

/** Creates the participant's key unless it exists. If `value` is given, an existing key gets that value too. */
export async function enter(
  store: QueueStore,
  name: Uint8Array,
  lease: bigint,
  value?: Uint8Array,
): Promise<QueueEntry> {
  const key = participantKey(name, lease);
  const readOwner: Op = { request_range: ownerRange(name) };
  const put: Op = { request_put: { key, value: value ?? EMPTY_BYTES, lease } };
  const get: Op = { request_range: { key } };
  const { header, found } = await txn(store, [isCreatedAt(key, 0)], [put, readOwner], [get, readOwner]);
  const [existing, owner] = found;
  const entry = toEntry(key, lease, header, existing, owner);
  if (value === undefined || existing === undefined || equalBytes(existing.value, value)) return entry;
  return { ...entry, ...(await proclaim(store, entry, value)) };
}

/** Creates the participant's key only if the queue is empty. Returns undefined unless the participant is the owner. */
export async function enterIfEmpty(
  store: QueueStore,
  name: Uint8Array,
  lease: bigint,
): Promise<QueueEntry | undefined> {
  const key = participantKey(name, lease);
  const range = ownerRange(name);
  const isEmpty = { ...isCreatedAt(range.key, 0), range_end: range.range_end };
  const { header, found } = await txn(store, [isEmpty], [{ request_put: { key, lease } }], [{ request_range: range }]);
  const [owner] = found;
  return owner === undefined || equalBytes(owner.key, key) ? toEntry(key, lease, header, owner, owner) : undefined;
}

/** Waits until no participant is ahead of the given one. Returns undefined if its own key is gone by then. */
export async function waitForOwnership(
  store: QueueStore,
  name: Uint8Array,
  entry: QueueEntry,
): Promise<QueueEntry | undefined> {
  if (entry.isOwner) return entry;
  const predecessor = { ...ownerRange(name), sort_order: DESCEND, max_create_revision: entry.revision - 1 };
  for (;;) {
    const { header, kv } = await readFirst(store, predecessor);
    if (kv === undefined) break;
    await waitForEvent(store, kv.key, 'delete', Number(header.revision));
  }
  const header = await checkEntry(store, entry);
  return header && { ...entry, header, isOwner: true };
}

/**
 * Replaces the leader's value. Rejects with `election: not leader` if the key was deleted or created again. With the
 * key's `modRevision`, a request that arrives late cannot overwrite a later value.
 */
export async function proclaim(
  store: QueueStore,
  leader: QueueKey & { readonly lease: bigint; readonly modRevision?: number },
  value: Uint8Array,
): Promise<Pick<QueueEntry, 'header' | 'modRevision'>> {
  const { key, revision, lease } = leader;
  const [put, get]: [Op, Op] = [{ request_put: { key, value, lease } }, { request_range: { key } }];
  for (let { modRevision } = leader; ; ) {
    const isUnchanged =
      modRevision === undefined ? [] : [{ result: EQUAL, target: MOD, key, mod_revision: modRevision }];
    const { succeeded, header, found } = await txn(store, [isCreatedAt(key, revision), ...isUnchanged], [put], [get]);
    if (succeeded) return { header, modRevision: Number(header.revision) };
    const [kv] = found;
    if (kv === undefined || Number(kv.create_revision) !== revision)
      throw errorFromCode(EtcdErrorCode.ElectionNotLeader);
    modRevision = Number(kv.mod_revision);
    // An earlier attempt has been applied.
    if (equalBytes(kv.value, value)) return { header, modRevision };
  }
}

/** Deletes the participant's key if its create revision is unchanged. */
export async function leave(store: QueueStore, { key, revision }: QueueKey): Promise<WireHeader> {
  const name = key.subarray(0, Math.max(key.lastIndexOf(SLASH), 0));
  return (await txn(store, [isCreatedAt(key, revision)], [{ request_delete_range: { key } }], [], name)).header;
}

/** Reads the owner, which is the participant with the lowest create revision, at `revision` (0 for the current one). */
export function readOwner(store: QueueStore, name: Uint8Array, revision = 0): Promise<FoundKey> {
  return readFirst(store, { ...ownerRange(name), revision });
}

/** Reads the participant's key. Returns the response header if the key still exists, otherwise undefined. */
export async function checkEntry(store: QueueStore, { key, revision }: QueueKey): Promise<WireHeader | undefined> {
  const { header, kv } = await readFirst(store, { key });
  return kv !== undefined && Number(kv.create_revision) === revision ? header : undefined;
}

export async function readFirst(store: QueueStore, range: RangeRequest): Promise<FoundKey> {
  const response = await store.request(Method.KvRange, encode('etcdserverpb.RangeRequest', range));
  const { header = EMPTY_HEADER, kvs } = decode('etcdserverpb.RangeResponse', response);
  return { header, kv: kvs[0] };
}

/**
 * Waits for a put or delete of a key after `revision`. Returns false if the history has been compacted; the caller must
 * then read the key again.
 */
export async function waitForEvent(
  store: QueueStore,
  key: Uint8Array,
  type: 'put' | 'delete',
  revision: number,
): Promise<boolean> {
  const { channel, signal, inBackground } = store;
  const filter = type === 'put' ? 'noDelete' : 'noPut';
  try {
    const watch = new Watch(channel, key, { startRevision: revision + 1, filter, signal }).followFailovers();
    for await (const event of inBackground === true ? watch.unref() : watch) if (event.type === type) return true;
  } catch (error) {
    if (!(error instanceof CompactedError)) throw error;
  }
  return false;
}

/** Runs a transaction. `found` has the first key of each read at the position of that operation. */
async function txn(
  store: QueueStore,
  compare: readonly Compare[],
  success: readonly Op[],
  failure: readonly Op[],
  releasedName?: Uint8Array,
) {
  const request = encode('etcdserverpb.TxnRequest', { compare, success, failure });
  const response = await store.request(Method.KvTxn, request, releasedName);
  const { header = EMPTY_HEADER, succeeded, responses } = decode('etcdserverpb.TxnResponse', response);
  return { header, succeeded, found: responses.map(({ response_range: range }) => range?.kvs[0]) };
}

/** `existing` is undefined if the transaction of `header` has created the key. */
function toEntry(
  key: Uint8Array,
  lease: bigint,
  header: WireHeader,
  existing: WireKeyValue | undefined,
  owner: WireKeyValue | undefined,
): QueueEntry {
  const revision = Number(existing?.create_revision ?? header.revision);
  const modRevision = Number(existing?.mod_revision ?? header.revision);
  const isOwner = owner === undefined || Number(owner.create_revision) === revision;
  return { key, revision, modRevision, lease, header, isOwner };
}

/** A `revision` of 0 means that the key does not exist. */
function isCreatedAt(key: Uint8Array, revision: number): Compare {
  return { result: EQUAL, target: CREATE, key, create_revision: revision };
}

function ownerRange(name: Uint8Array) {
  const { key, rangeEnd } = parseRange({ prefix: queuePrefix(name) });
  return { key, range_end: rangeEnd, limit: 1, sort_order: ASCEND, sort_target: BY_CREATION };
}
