/**
 * v3lockpb.Lock and v3electionpb.Election: the server runs the client library's recipes for clients that have none.
 *
 * They use the same calls of the member as any client; client/recipes/queue.ts explains the recipes. The services add this:
 *
 *   - Lease 0 means a new lease of 60 s that is not kept alive: the key is gone when it expires.
 *   - Every failure of an admitted call has the code Unknown. In etcd, too, errors of the inner calls lose their code.
 *   - If the client cancels or its deadline passes while it waits, no key is left behind.
 *   - Observe sends no faster than the client reads, and ends with the client. If its own calls are denied because the
 *     client may not read the election's keys, it ends without an error.
 */

import { cloneBytes } from '../../base/bytes.js';
import { ProtoError } from '../../base/proto.js';
import type { CallOptions, EtcdClient } from '../../client/client.js';
import { EtcdError } from '../../client/client.js';
import { type ObservedLeader, observeLeader } from '../../client/recipes/election.js';
import {
  enter,
  leave,
  proclaim,
  type QueueEntry,
  type QueueKey,
  type QueueStore,
  readOwner,
  type WireHeader,
  type WireKeyValue,
  waitForOwnership,
} from '../../client/recipes/queue.js';
import { EtcdErrorCode, etcdError, GrpcCode } from '../../wire/errors.js';
import { Method, type MethodInfo } from '../../wire/methods.js';
import { decode, encode, type Message } from '../../wire/schema.js';
import { type Call, type CallListener, failCall } from '../grpc/call.js';
import { OneRequest } from '../grpc/one-request.js';

const SESSION_TTL_SECONDS = 60;
/** Timeout of a request that the caller cannot cancel. The member's request timeout is shorter. */
const STEP_TIMEOUT_MS = 10_000;

/** Whether a method belongs to one of the two services. */
export function isConcurrency({ service }: MethodInfo): boolean {
  return service === 'v3lockpb.Lock' || service === 'v3electionpb.Election';
}

/** Resolves with the error with which the member rejects any such call, or with undefined. */
type CheckAdmission = (signal: AbortSignal) => Promise<EtcdError | undefined>;

/** Opens a Lock or Election call. `client` is connected to the member that received it. */
export function openConcurrency(
  call: Call,
  info: MethodInfo,
  client: EtcdClient,
  check?: CheckAdmission,
): CallListener {
  return new ConcurrencyCall(call, info, client, check);
}

class ConcurrencyCall extends OneRequest {
  readonly #info: MethodInfo;
  readonly #client: EtcdClient;
  readonly #checkAdmission: CheckAdmission | undefined;
  readonly #canceled = new AbortController();
  #drained: (() => void) | undefined;

  constructor(call: Call, info: MethodInfo, client: EtcdClient, checkAdmission: CheckAdmission | undefined) {
    super(call);
    this.#checkAdmission = checkAdmission;
    this.#info = info;
    this.#client = client;
  }

  protected override request(bytes: Uint8Array): void {
    this.#run(cloneBytes(bytes)).catch((error: unknown) => this.#fail(error));
  }

  protected override abandon(): void {
    this.#canceled.abort(cancelError);
    this.#drained?.();
  }

  override cancel(): void {
    this.abandon();
    // Otherwise the call ends when its work has stopped.
    if (!this.hasReceived) this.call.end(GrpcCode.Canceled, cancelError.message);
  }

  drain(): void {
    this.#drained?.();
  }

  async #run(bytes: Uint8Array): Promise<void> {
    const { signal } = this.#canceled;
    const rejection = await this.#checkAdmission?.(signal);
    if (rejection !== undefined) this.call.end(rejection.code, rejection.message);
    else if (this.#info.method === Method.Observe) await this.#observe(bytes, signal);
    else this.call.reply(await respond(this.#client, this.#info.method, bytes, signal));
  }

  async #observe(bytes: Uint8Array, signal: AbortSignal): Promise<void> {
    const { name } = decode('v3electionpb.LeaderRequest', bytes);
    for await (const observed of observeLeader(toStore(this.#client, signal), name)) {
      if (this.call.sendMessage(encodeObserved(observed))) continue;
      await new Promise<void>(resolve => {
        this.#drained = resolve;
      });
      signal.throwIfAborted();
    }
  }

  #fail(error: unknown): void {
    if (this.#canceled.signal.aborted) this.call.end(GrpcCode.Canceled, cancelError.message);
    else if (error instanceof EtcdError) this.#failAs(error);
    else if (error instanceof ProtoError) {
      failCall(this.call, EtcdErrorCode.Undecodable, error.message);
    } else this.call.end(GrpcCode.Internal, `kvorum: ${String(error)}`);
  }

  #failAs({ message }: EtcdError): void {
    if (this.#info.method === Method.Observe) this.call.end(GrpcCode.Ok, '');
    else this.call.end(GrpcCode.Unknown, message);
  }
}

const cancelError = new EtcdError(GrpcCode.Canceled, etcdError(EtcdErrorCode.ContextCanceled).message);

function respond(client: EtcdClient, method: Method, bytes: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
  if (method === Method.Lock) return lock(client, decode('v3lockpb.LockRequest', bytes), signal);
  if (method === Method.Unlock) return unlock(client, decode('v3lockpb.UnlockRequest', bytes), signal);
  if (method === Method.Campaign) return runCampaign(client, decode('v3electionpb.CampaignRequest', bytes), signal);
  if (method === Method.Proclaim) return runProclaim(client, decode('v3electionpb.ProclaimRequest', bytes), signal);
  if (method === Method.Leader) return leader(client, decode('v3electionpb.LeaderRequest', bytes), signal);
  return resign(client, decode('v3electionpb.ResignRequest', bytes), signal);
}

async function lock(
  client: EtcdClient,
  { name, lease }: Message<'v3lockpb.LockRequest'>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const session = await ensureLease(client, lease, signal);
  const { owner } = await acquire(client, { name, lease: session, deletedError: EtcdErrorCode.SessionExpired }, signal);
  return encode('v3lockpb.LockResponse', { header: owner.header, key: owner.key });
}

async function unlock(
  client: EtcdClient,
  { key }: Message<'v3lockpb.UnlockRequest'>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const request = encode('etcdserverpb.DeleteRangeRequest', { key });
  const response = await client.channel.unary(Method.KvDeleteRange, request, { signal });
  const { header } = decode('etcdserverpb.DeleteRangeResponse', response);
  return encode('v3lockpb.UnlockResponse', { header });
}

async function runCampaign(
  client: EtcdClient,
  { name, lease, value }: Message<'v3electionpb.CampaignRequest'>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const session = await ensureLease(client, lease, signal);
  const request = { name, lease: session, value, deletedError: EtcdErrorCode.ElectionNotLeader };
  const { header, key, revision } = (await acquire(client, request, signal)).entered;
  return encode('v3electionpb.CampaignResponse', { header, leader: { name, key, rev: revision, lease: session } });
}

async function runProclaim(
  client: EtcdClient,
  request: Message<'v3electionpb.ProclaimRequest'>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const entry = toQueueEntry(request.leader);
  const lease = await ensureLease(client, entry.lease, signal);
  const { header } = await proclaim(toStore(client, signal), { ...entry, lease }, request.value);
  return encode('v3electionpb.ProclaimResponse', { header });
}

async function resign(
  client: EtcdClient,
  request: Message<'v3electionpb.ResignRequest'>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const header = await leave(toStore(client, signal), toQueueEntry(request.leader));
  return encode('v3electionpb.ResignResponse', { header });
}

async function leader(
  client: EtcdClient,
  { name }: Message<'v3electionpb.LeaderRequest'>,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { header, kv } = await readOwner(toStore(client, signal), name);
  if (kv === undefined) throw toEtcdError(EtcdErrorCode.ElectionNoLeader);
  return encodeLeader(header, kv);
}

/** Joins a queue and waits to become its owner. Returns the entry before and after the wait. A failure removes the key. */
async function acquire(
  client: EtcdClient,
  {
    name,
    lease,
    value,
    deletedError,
  }: { name: Uint8Array; lease: bigint; value?: Uint8Array; deletedError: EtcdErrorCode },
  signal: AbortSignal,
): Promise<{ entered: QueueEntry; owner: QueueEntry }> {
  signal.throwIfAborted();
  // An aborted caller must know whether it has a key to remove.
  const uninterrupted = toStore(client, signal, { timeoutMs: STEP_TIMEOUT_MS });
  const entered = await enter(uninterrupted, name, lease, value);
  try {
    const owner = await waitForOwnership(toStore(client, signal), name, entered);
    signal.throwIfAborted();
    if (owner === undefined) throw toEtcdError(deletedError);
    return { entered, owner };
  } catch (error) {
    // A key that remains is deleted with its lease.
    await leave(uninterrupted, entered).catch(() => {});
    throw error;
  }
}

/** The services do not retry: as in etcd, their callers get every error. */
function toStore({ channel }: EtcdClient, signal: AbortSignal, options: CallOptions = { signal }): QueueStore {
  return { channel, signal, request: (method, request) => channel.unary(method, request, options) };
}

/** Returns `lease`, or grants a new one if it is 0. */
async function ensureLease(client: EtcdClient, lease: bigint, signal: AbortSignal): Promise<bigint> {
  return lease === 0n ? (await client.leaseGrant({ ttlSeconds: SESSION_TTL_SECONDS, signal })).id : lease;
}

/** Converts the LeaderKey that Campaign returned to a queue entry. Throws if it is missing. */
function toQueueEntry(leader: Message<'v3electionpb.LeaderKey'> | undefined): QueueKey & { readonly lease: bigint } {
  if (leader === undefined) throw toEtcdError(EtcdErrorCode.LeaderFieldMissing);
  return { key: leader.key, revision: Number(leader.rev), lease: leader.lease };
}

function encodeLeader(header: WireHeader, kv: WireKeyValue): Uint8Array {
  return encode('v3electionpb.LeaderResponse', { header, kv });
}

function encodeObserved({ header, kv }: ObservedLeader): Uint8Array {
  return encode('v3electionpb.LeaderResponse', {
    header: {
      cluster_id: header.clusterId,
      member_id: header.memberId,
      revision: header.revision,
      raft_term: header.raftTerm,
    },
    kv: {
      key: kv.keyBytes,
      value: kv.valueBytes,
      create_revision: kv.createRevision,
      mod_revision: kv.modRevision,
      version: kv.version,
      lease: kv.lease,
    },
  });
}

function toEtcdError(code: EtcdErrorCode): EtcdError {
  const { grpcCode, message } = etcdError(code);
  return new EtcdError(grpcCode, message);
}
