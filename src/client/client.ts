/**
 * The typed client: the same calls whatever carries them (see Channel).
 *
 *     await client.put('greeting', 'hello');
 *     (await client.get('greeting'))?.value;                 // 'hello'
 *     await client.getAll({ prefix: 'users/' });             // { kvs, count, more, revision }
 *     for await (const kv of client.stream({ prefix: 'users/' })) console.log(kv.key);  // any number of keys
 *     await client.delete({ prefix: 'users/' });             // { deleted, previous, revision }
 *     for await (const event of client.watch({ prefix: 'users/' })) console.log(event.type, event.kv.key);
 *     const lease = await client.lease({ ttlSeconds: 10 });  // kept alive; lease.lost, lease.revoke()
 *     await using lock = await client.lock('jobs/nightly');  // lock.lost, lock.unlock()
 *     await client.election('scheduler').campaign('host-7'); // leadership.lost, proclaim(value), resign()
 *
 * Keys and values go in as text (UTF-8) or bytes. Every call takes
 * `signal` and `timeoutMs`, and rejects with EtcdError, whose message is etcd's own text, or with the signal's reason.
 */

import { Method } from '../wire/methods.js';
import { decode, encode, type Message } from '../wire/schema.js';
import { CALL_RULES, checkArgument, invalidArgument, optionRules } from './arguments.js';
import { Auth, Roles, Users } from './auth.js';
import { call, noRequest, nothing, traced } from './call.js';
import type { CallOptions, Channel } from './channel.js';
import { withJson } from './display.js';
import { Election } from './election.js';
import { LeaseKeeper } from './keep-alive.js';
import {
  DELETE_OPTIONS,
  type DeleteOptions,
  encodeDelete,
  encodeGet,
  encodePut,
  encodeRange,
  FLAG,
  GET_OPTIONS,
  type GetOptions,
  type LeaseRef,
  PUT_OPTIONS,
  type PutOptions,
  RANGE_OPTIONS,
  type RangeOptions,
} from './kv-requests.js';
import {
  grantLease,
  Lease,
  type LeaseGrant,
  type LeaseOptions,
  type LeaseTimeToLive,
  leaseTimeToLive,
  listLeases,
  revokeLease,
  type TimeToLiveOptions,
} from './lease.js';
import { Lock, type LockOptions } from './lock.js';
import { type RangeStreamOptions, streamRange } from './range-stream.js';
import type { Bytes, Range } from './ranges.js';
import {
  type DeleteResult,
  decodeDeleteResult,
  decodePutResult,
  decodeRangeResult,
  type KeyValue,
  type PutResult,
  type RangeResult,
} from './results.js';
import { ARRAY, ID, NON_NEGATIVE_INTEGER, STRING } from './rules.js';
import { readSnapshot, type SnapshotPiece } from './snapshot.js';
import { decodeTxnResult, encodeTxn, type Transaction, type TxnResult } from './transaction.js';
import { Watch, type WatchOptions } from './watch.js';

export { GrpcCode } from '../wire/errors.js';
export type { Auth, AuthStatus, Permission, PermissionType, Roles, Users } from './auth.js';
export { type CallOptions, type Channel, EtcdError } from './channel.js';
export type { CampaignOptions, Election, Leadership } from './election.js';
export { ClosedError, CompactedError, LeaseLostError } from './errors.js';
export { OwnershipLostError } from './holding.js';
export type { DeleteOptions, GetOptions, LeaseRef, PutOptions, RangeOptions } from './kv-requests.js';
export type { Lease, LeaseGrant, LeaseOptions, LeaseTimeToLive, TimeToLiveOptions } from './lease.js';
export type { Lock, LockOptions } from './lock.js';
export type { RangeStreamOptions } from './range-stream.js';
export type { Bytes, Range } from './ranges.js';
export { type DeleteResult, KeyValue, type PutResult, type RangeResult, type ResponseHeader } from './results.js';
export type { SnapshotPiece } from './snapshot.js';
export type { Comparison, Operation, OperationResult, Transaction, TxnResult } from './transaction.js';
export type { Watch, WatchBatch, WatchOptions } from './watch.js';
export type { WatchEvent } from './watch-messages.js';

export interface CompactOptions extends CallOptions {
  /** Answer only when the history is really gone. */
  readonly physical?: boolean;
}

export interface MemberListOptions extends CallOptions {
  /** Answer from the member asked, without a round to the quorum. */
  readonly serializable?: boolean;
}

export interface MemberAddOptions extends CallOptions {
  /** It gets everything and votes on nothing until it is promoted. */
  readonly learner?: boolean;
}

/** One member's own view of itself. */
export interface MemberStatus {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** 0n: it knows no leader. */
  readonly leader: bigint;
  readonly isLearner: boolean;
  /** Of the etcd it stands in for, e.g. `3.7.1`. */
  readonly version: string;
  readonly storageVersion: string;
  readonly revision: number;
  readonly raftTerm: number;
  readonly raftIndex: number;
  readonly raftAppliedIndex: number;
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  readonly dbSizeQuotaBytes: number;
  /** Alarms, and that there is no leader, in etcd's words. */
  readonly errors: readonly string[];
}

export interface Member {
  readonly id: bigint;
  /** Empty until the member has started once. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

const COMPACT_OPTIONS = optionRules<CompactOptions>({ physical: FLAG, ...CALL_RULES });
const MEMBER_LIST_OPTIONS = optionRules<MemberListOptions>({ serializable: FLAG, ...CALL_RULES });
const MEMBER_ADD_OPTIONS = optionRules<MemberAddOptions>({ learner: FLAG, ...CALL_RULES });

export class EtcdClient {
  /** What carries the calls. */
  readonly channel: Channel;
  /** Users, roles and auth as a whole; see auth.ts. */
  readonly auth: Auth;
  readonly user: Users;
  readonly role: Roles;
  readonly #keeper: LeaseKeeper;

  constructor(channel: Channel) {
    this.channel = channel;
    this.auth = new Auth(channel);
    this.user = new Users(channel);
    this.role = new Roles(channel);
    this.#keeper = new LeaseKeeper(channel);
  }

  /** Writes one key; resolves when a quorum has it on disk. */
  put(key: Bytes, value: Bytes, options?: PutOptions): Promise<PutResult> {
    return call(this.channel, Method.KvPut, options, {
      encode: () => encodePut(key, value, options),
      decode: decodePutResult,
      options: PUT_OPTIONS,
    });
  }

  /** The key's present value, or undefined when it does not exist. */
  get(key: Bytes, options?: GetOptions): Promise<KeyValue | undefined> {
    return call(this.channel, Method.KvRange, options, {
      encode: () => encodeGet(key, options),
      decode: response => decodeRangeResult(response).kvs[0],
      options: GET_OPTIONS,
    });
  }

  /** Every key of a range, by default ascending by key; `for (const kv of await client.getAll(range))` works too. */
  getAll(range: Range, options?: RangeOptions): Promise<RangeResult> {
    return call(this.channel, Method.KvRange, options, {
      encode: () => encodeRange(range, options),
      decode: decodeRangeResult,
      options: RANGE_OPTIONS,
    });
  }

  /**
   * The keys of a range one after the other, ascending, all as of one revision: for ranges too large for one answer.
   * Ending the iteration early ends the call. Rejects as `getAll` does; what came until then is not the whole range.
   */
  stream(range: Range, options?: RangeStreamOptions): AsyncGenerator<KeyValue, void> {
    return streamRange(this.channel, range, options);
  }

  /** Deletes a key or a range; deleting what is not there is no error. */
  delete(range: Range, options?: DeleteOptions): Promise<DeleteResult> {
    return call(this.channel, Method.KvDeleteRange, options, {
      encode: () => encodeDelete(range, options),
      decode: decodeDeleteResult,
      options: DELETE_OPTIONS,
    });
  }

  /** Compares and acts in one step; see transaction.ts for the form. */
  txn(transaction: Transaction, options?: CallOptions): Promise<TxnResult> {
    return call(this.channel, Method.KvTxn, options, {
      encode: () => encodeTxn(transaction),
      decode: decodeTxnResult,
    });
  }

  /** The changes of a key or range, from now or from `startRevision` on; see watch.ts. Throws TypeError. */
  watch(range: Range, options: WatchOptions = {}): Watch {
    return new Watch(this.channel, range, options);
  }

  /** Grants a lease and keeps it alive until it is revoked, released or lost; see lease.ts. */
  lease(options: LeaseOptions): Promise<Lease> {
    return traced(Lease.grant(this.channel, this.#keeper, options), options);
  }

  /** Grants a lease that nobody keeps alive. */
  leaseGrant(options: LeaseOptions): Promise<LeaseGrant> {
    return grantLease(this.channel, options);
  }

  /** Ends a lease: its keys are deleted. */
  leaseRevoke(lease: LeaseRef, options?: CallOptions): Promise<void> {
    return revokeLease(this.channel, lease, options);
  }

  /** What is left of a lease; undefined: there is no such lease. */
  leaseTimeToLive(lease: LeaseRef, options?: TimeToLiveOptions): Promise<LeaseTimeToLive | undefined> {
    return leaseTimeToLive(this.channel, lease, options);
  }

  /** The ids of all leases. */
  leases(options?: CallOptions): Promise<bigint[]> {
    return listLeases(this.channel, options);
  }

  /** Waits for a lock and holds it until it is unlocked or lost; see lock.ts. */
  lock(name: Bytes, options: LockOptions = {}): Promise<Lock> {
    return traced(Lock.acquire(this, name, options), options);
  }

  /** An election to campaign in or to observe; see election.ts. Throws TypeError. */
  election(name: Bytes): Election;
  election(name: Bytes, options?: unknown): Election {
    if (options !== undefined) throw invalidArgument('election() takes only a name; pass the options to campaign()');
    return new Election(this, name);
  }

  /** Drops the history before `revision`. */
  compact(revision: number, options?: CompactOptions): Promise<void> {
    return call(this.channel, Method.KvCompact, options, {
      encode: () => {
        // Unlike the other calls, this one has always accepted a bigint.
        checkArgument(typeof revision === 'bigint' ? Number(revision) : revision, 'revision', NON_NEGATIVE_INTEGER);
        return encode('etcdserverpb.CompactionRequest', { revision, physical: options?.physical ?? false });
      },
      decode: nothing,
      options: COMPACT_OPTIONS,
    });
  }

  /** What the member that is asked says of itself; answered without a leader too. */
  status(options?: CallOptions): Promise<MemberStatus> {
    return call(this.channel, Method.Status, options, { encode: noRequest, decode: statusOf });
  }

  /** A snapshot of the member that is asked, as the pieces of a file that etcd restores; see snapshot.ts. */
  snapshot(options?: CallOptions): AsyncGenerator<SnapshotPiece, void> {
    return readSnapshot(this.channel, options);
  }

  /** The members of the cluster, ascending by id. */
  memberList(options?: MemberListOptions): Promise<Member[]> {
    return call(this.channel, Method.MemberList, options, {
      encode: () => encode('etcdserverpb.MemberListRequest', { linearizable: options?.serializable !== true }),
      decode: response => decode('etcdserverpb.MemberListResponse', response).members.map(memberOf),
      options: MEMBER_LIST_OPTIONS,
    });
  }

  /** Adds a member that listens for its peers at these URLs; somebody has to start it. Resolves with it, its id chosen. */
  memberAdd(peerUrls: readonly string[], options?: MemberAddOptions): Promise<Member> {
    return call(this.channel, Method.MemberAdd, options, {
      encode: () => {
        const isLearner = options?.learner === true;
        return encode('etcdserverpb.MemberAddRequest', { peerURLs: urlsOf(peerUrls), isLearner });
      },
      decode: response =>
        memberOf(decode('etcdserverpb.MemberAddResponse', response).member as Message<'etcdserverpb.Member'>),
      options: MEMBER_ADD_OPTIONS,
    });
  }

  /** Removes a member for ever. */
  memberRemove(id: bigint, options?: CallOptions): Promise<void> {
    return call(this.channel, Method.MemberRemove, options, {
      encode: () => encode('etcdserverpb.MemberRemoveRequest', { ID: checkArgument(id, 'id', ID) }),
      decode: nothing,
    });
  }

  /** Replaces a member's peer URLs. */
  memberUpdate(id: bigint, peerUrls: readonly string[], options?: CallOptions): Promise<void> {
    return call(this.channel, Method.MemberUpdate, options, {
      encode: () =>
        encode('etcdserverpb.MemberUpdateRequest', { ID: checkArgument(id, 'id', ID), peerURLs: urlsOf(peerUrls) }),
      decode: nothing,
    });
  }

  /** Makes a voter of a learner that is in sync with the leader. */
  memberPromote(id: bigint, options?: CallOptions): Promise<void> {
    return call(this.channel, Method.MemberPromote, options, {
      encode: () => encode('etcdserverpb.MemberPromoteRequest', { ID: checkArgument(id, 'id', ID) }),
      decode: nothing,
    });
  }

  /** Ends every call, watch and lease of a connected client with ClosedError. A cluster's own client ends with it. */
  close(): void {
    this.channel.close?.();
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

export function createClient(channel: Channel): EtcdClient {
  return new EtcdClient(channel);
}

function statusOf(response: Uint8Array): MemberStatus {
  const { header, ...status } = decode('etcdserverpb.StatusResponse', response);
  return withJson({
    clusterId: header?.cluster_id ?? 0n,
    memberId: header?.member_id ?? 0n,
    leader: status.leader,
    isLearner: status.isLearner,
    version: status.version,
    storageVersion: status.storageVersion,
    revision: Number(header?.revision ?? 0n),
    raftTerm: Number(status.raftTerm),
    raftIndex: Number(status.raftIndex),
    raftAppliedIndex: Number(status.raftAppliedIndex),
    dbSizeBytes: Number(status.dbSize),
    dbSizeInUseBytes: Number(status.dbSizeInUse),
    dbSizeQuotaBytes: Number(status.dbSizeQuota),
    errors: status.errors,
  });
}

function urlsOf(peerUrls: readonly string[]): readonly string[] {
  return checkArgument(peerUrls, 'peerUrls', ARRAY).map((url, index) =>
    checkArgument(url, `peerUrls[${index}]`, STRING),
  );
}

function memberOf(member: Message<'etcdserverpb.Member'>): Member {
  const { ID: id, name, peerURLs: peerUrls, clientURLs: clientUrls, isLearner } = member;
  return withJson({ id, name, peerUrls, clientUrls, isLearner });
}
