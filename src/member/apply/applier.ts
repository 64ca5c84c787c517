/**
 * Applies committed entries, in order. The effect is the same on every member (S9).
 *
 *   entry ─> decode the request ─> layers ─> store, alarms, member table ─> reply, if a client of this member waits
 *         └> applied index: set with every entry, whatever its effect, before the next one                 (S1)
 *
 * The effects are written to the state store's buffer together with the applied index, so that a commit contains both
 * or neither. An entry with an unknown kind of request stops the member, which must not guess. An entry that cannot be
 * decoded has no effect on any member: stopping all of them, again after every restart, would not help.
 */
import { fail } from '../../base/assert.js';
import { ProtoError, readLeniently } from '../../base/proto.js';
import { electionTicksOf, type MemberBoot, type MemberSettings } from '../../transport/control.js';
import { MetricCells } from '../../transport/metric-cells.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { ResponseHeaderTemplate } from '../../wire/header.js';
import { InternalField, type InternalRequest } from '../../wire/internal.js';
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  encodeCompactionResponse,
  type PutRequest,
  type RangeRequest,
} from '../../wire/kv.js';
import type { LeaseRecord } from '../../wire/lease-record.js';
import { costOfPut } from '../../wire/quota.js';
import { decode, encode } from '../../wire/schema.js';
import { decodeTxnRequest, type TxnRequest } from '../../wire/txn.js';
import { type AuthStorage, AuthStore, type AuthTable } from '../auth/auth-store.js';
import { KeyPermissions } from '../auth/key-permissions.js';
import { Attachments } from '../lease/attachments.js';
import { type LeaseStorage, Lessor } from '../lease/lessor.js';
import { isAtLeast, shortVersion } from '../membership/downgrade.js';
import { Background, type HashCaller } from '../mvcc/background.js';
import type { KvHash } from '../mvcc/hash.js';
import { Mvcc } from '../mvcc/mvcc.js';
import type { MvccStorage } from '../mvcc/storage.js';
import type { Entry } from '../raft/types.js';
import { AlarmAction, type AlarmMember, type AlarmStorage, Alarms, AlarmType, encodeAlarmRequest } from './alarms.js';
import { AuthLayer } from './auth-layer.js';
import { AuthRequests, isAuthField } from './auth-requests.js';
import { BackendHashJob, type HashedTable } from './backend-hash.js';
import { CappedLayer, CorruptLayer, type Layer, QuotaLayer, StoreLayer } from './layers.js';
import { LeaseStore } from './leases.js';
import { COST_OF_LEASE_GRANT, Quota } from './quota.js';
import { type ReadChunk, Reader, type ReadRest } from './reader.js';
import type { ApplyContext, Reply } from './reply.js';

/** The part of the state store that the applier uses, in addition to MvccStorage. */
export interface ApplierStorage extends MvccStorage, AlarmStorage, LeaseStorage, AuthStorage {
  get(table: 'meta' | 'auth', key: Uint8Array): Uint8Array | undefined;
  put(table: 'meta' | 'alarm' | 'lease' | AuthTable, key: Uint8Array, value: Uint8Array): void;
  delete(table: 'meta' | 'alarm' | 'lease' | AuthTable, key: Uint8Array): void;
  list(table: HashedTable): [key: Uint8Array, value: Uint8Array][];
  setApplied(index: number, term: number): void;
  sizeBytes(): number;
  admits(bytes: number): boolean;
}

/** The part of the member table that the applier uses: requests that update it without a configuration change. */
interface ApplierMembers {
  readonly clusterVersion: string | undefined;
  applyAttributes(body: Uint8Array): void;
  applyClusterVersion(body: Uint8Array): void;
  applyDowngrade(body: Uint8Array): void;
}

interface ApplierOptions {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** --quota-backend-bytes. 0 means the default, a negative number no quota. */
  readonly quotaBackendBytes: number;
  readonly storage: ApplierStorage;
  readonly members: ApplierMembers;
  readonly minimumLeaseTtlSeconds: number;
  /** Metric cells; undefined if nothing is counted. */
  readonly cells?: MetricCells;
  /** --auth-token-ttl, for simple tokens. */
  readonly authTokenTtlSeconds: number;
}

/** A key space that is already in memory, after a checkpoint restore or a state transfer. */
interface LoadedKeySpace {
  readonly mvcc: Mvcc;
  readonly attachments: Attachments;
  /** The content of the lease table; undefined to read it from the store. */
  readonly leases?: readonly LeaseRecord[];
}

/** Creates an applier for a member's stores. */
export function createApplier(
  boot: MemberBoot,
  storage: ApplierStorage,
  members: ApplierMembers,
  cells: MetricCells,
  keySpace?: LoadedKeySpace,
): Applier {
  const options = {
    clusterId: boot.clusterId,
    memberId: boot.identity.id,
    quotaBackendBytes: boot.settings.quotaBackendBytes,
    storage,
    members,
    minimumLeaseTtlSeconds: minimumLeaseTtlSeconds(boot.settings),
    cells,
    authTokenTtlSeconds: boot.settings.authTokenTtlSeconds,
  };
  return new Applier(options, keySpace);
}

/** One and a half election timeouts, in whole ticks and rounded up to seconds as in etcd. */
export function minimumLeaseTtlSeconds(
  settings: Pick<MemberSettings, 'electionTimeoutMs' | 'heartbeatIntervalMs'>,
): number {
  const ticks = Math.floor((electionTicksOf(settings) * 3) / 2);
  return Math.ceil((ticks * settings.heartbeatIntervalMs) / 1_000);
}

export class Applier {
  readonly mvcc: Mvcc;
  /** Each turn advances the lessor's clock. On the leader, the lessor also reports expired leases. */
  readonly lessor: Lessor;
  /** Users, roles and tokens. Each turn advances the clock for token expiry. */
  readonly auth: AuthStore;
  /** Permission checks for key requests. Reads, which bypass the log, use them too. */
  readonly permissions: KeyPermissions;
  readonly #options: ApplierOptions;
  readonly #leaseStore: LeaseStore;
  readonly #background: Background;
  readonly #reader: Reader;
  readonly #authRequests: AuthRequests;
  readonly #alarms: Alarms;
  readonly #quota: Quota;
  readonly #header: ResponseHeaderTemplate;
  /** The layer stack without the auth and alarm layers. `#top` includes them. */
  readonly #base: Layer;
  #top: Layer;
  #wantsNoSpaceAlarm = false;

  /** Loads the state from the store, except for a `keySpace` that is given. */
  constructor(options: ApplierOptions, keySpace?: LoadedKeySpace) {
    const { clusterId, memberId, quotaBackendBytes, storage, cells = new MetricCells() } = options;
    this.#options = options;
    this.#header = new ResponseHeaderTemplate(clusterId, memberId);
    const minimumTtlSeconds = options.minimumLeaseTtlSeconds;
    const attachments = keySpace?.attachments ?? new Attachments();
    this.lessor = new Lessor({ storage, minimumTtlSeconds, checkpointPersist: true, attachments }, keySpace?.leases);
    this.mvcc = keySpace?.mvcc ?? new Mvcc(storage, attachments, cells);
    this.#leaseStore = new LeaseStore(this.mvcc, this.lessor, this.#header, cells);
    this.#background = new Background(this.mvcc);
    this.#reader = new Reader(this.mvcc, this.#header);
    this.auth = new AuthStore(storage, options.authTokenTtlSeconds);
    this.permissions = new KeyPermissions(this.auth, {
      keysOf: id => this.lessor.slotsOf(id).map(slot => this.mvcc.index.table.key(slot)),
    });
    this.#authRequests = new AuthRequests(this.auth, raftTerm => this.#headerFields(raftTerm));
    this.#alarms = new Alarms(storage);
    this.#quota = new Quota(
      quotaBackendBytes,
      () => storage.sizeBytes(),
      () => isAtLeast(options.members.clusterVersion ?? '', 3, 7),
    );
    const store = new StoreLayer({
      mvcc: this.mvcc,
      background: this.#background,
      leases: this.lessor,
      leaseStore: this.#leaseStore,
      reader: this.#reader,
      header: this.#header,
    });
    this.#base = new QuotaLayer(store, this.#quota, () => {
      if (!this.#alarms.has(AlarmType.NoSpace)) this.#wantsNoSpaceAlarm = true;
    });
    this.#top = this.#buildLayers();
  }

  get currentRevision(): number {
    return this.mvcc.currentRevision;
  }

  /** The types (AlarmType) of the active alarms, each once. */
  alarmTypes(): number[] {
    return [...new Set(this.alarms().map(({ alarm }) => alarm))];
  }

  /** All active alarms, as Status lists them. */
  alarms(): AlarmMember[] {
    return this.#alarms.list(AlarmType.None);
  }

  /** Whether the state's file may grow by `bytes` without reaching its quota. */
  quotaAllows(bytes: number): boolean {
    return this.#quota.allows(bytes);
  }

  /** Whether the state's file has almost reached its quota. A defragmentation frees unused space in it. */
  get isNearlyFull(): boolean {
    return this.#quota.isNearlyFull;
  }

  /**
   * Whether this member has exceeded its quota and not raised NOSPACE yet. The member then proposes `noSpaceRequest` as
   * an entry with InternalField.Alarm, until that is applied.
   */
  get wantsNoSpaceAlarm(): boolean {
    return this.#wantsNoSpaceAlarm;
  }

  /** The AlarmRequest that raises NOSPACE for this member. For `restores` see Checkpoints.stateEpoch. */
  noSpaceRequest(restores: number | undefined): Uint8Array {
    return encodeAlarmRequest(this.#options.memberId, AlarmType.NoSpace, restores);
  }

  /**
   * Whether the quota and the free disk space allow a put. Checked before the put is proposed. If not, the client gets
   * NoSpace, and wantsNoSpaceAlarm may become true.
   */
  admitsPut(request: PutRequest): boolean {
    return this.admits(costOfPut(request));
  }

  /** Like `admitsPut`, for a transaction. */
  admitsTxn(request: TxnRequest): boolean {
    return this.admits(this.#quota.costOfTxn(request));
  }

  /** Like `admitsPut`, for a lease grant. */
  admitsLeaseGrant(): boolean {
    return this.admits(COST_OF_LEASE_GRANT);
  }

  /** Like `admitsPut`, for any request with this cost. */
  admits(costBytes: number): boolean {
    // A full disk raises no alarm, because the alarm would stay active after space is freed, until an operator disarms
    // it.
    if (this.#quota.allows(costBytes)) return costBytes === 0 || this.#options.storage.admits(costBytes);
    if (!this.#alarms.isRaised(this.#options.memberId, AlarmType.NoSpace)) this.#wantsNoSpaceAlarm = true;
    return false;
  }

  /** Applies an entry that does not affect the state: a leader's empty entry, or one that was handled elsewhere. */
  applyEmpty(entry: Entry): void {
    this.#options.storage.setApplied(entry.index, entry.term);
  }

  /**
   * Applies an entry with a request; `request` is its decoded envelope. `raftTerm` is for the reply, which is only
   * encoded if `wanted`. An error is always returned.
   */
  apply(entry: Entry, request: InternalRequest, raftTerm: number, wanted: boolean): Reply | undefined {
    let reply: Reply | undefined;
    this.mvcc.source = entry.checksum === undefined ? undefined : entry;
    try {
      const context = { raftTerm, wanted, index: entry.index, identity: request };
      // An entry must have the same effect in every release. New requests were decoded strictly before their proposal.
      reply = readLeniently(() => this.#dispatch(entry.data, request, context));
    } catch (error) {
      // A request is decoded completely before it has any effect.
      if (!(error instanceof ProtoError)) throw error;
      reply = { error: EtcdErrorCode.Undecodable, detail: error.message };
    }
    this.#options.storage.setApplied(entry.index, entry.term);
    return reply;
  }

  /** Returns a RangeResponse from the applied state. */
  range(request: RangeRequest, raftTerm: number): Reply {
    return this.#reader.range(request, raftTerm);
  }

  /** Like `range`, but returns a large response in chunks (Reader.beginRange). */
  beginRange(request: RangeRequest, raftTerm: number, bytesMax: number): Reply | ReadChunk {
    return this.#reader.beginRange(request, raftTerm, bytesMax);
  }

  /** Starts the TxnResponse of a transaction without writes (Reader.beginTxn). */
  beginTxn(request: TxnRequest, raftTerm: number, bytesMax: number): Reply | ReadChunk {
    return this.#reader.beginTxn(request, raftTerm, bytesMax);
  }

  /** Returns the next chunk of a response that `beginRange` or `beginTxn` started. */
  readNext(rest: ReadRest, bytesMax: number): Reply | ReadChunk {
    return this.#reader.readNext(rest, bytesMax);
  }

  /**
   * Computes HashKV at `revision`; 0 means the latest. `done` receives the HashKVResponse, immediately or during a
   * later `background` call. Returns an error if the hash cannot be computed. As in etcd, the header carries the
   * revision that was current when hashing started, which is used to compare members. `raftTerm` is called when the
   * response is encoded. For `fresh`, see Background.
   */
  hashKv(
    revision: number,
    raftTerm: () => number,
    done: (response: Uint8Array) => void,
    fresh = false,
    caller?: HashCaller,
  ): EtcdErrorCode | undefined {
    const respond = (hash: KvHash, currentRevision: number): void =>
      done(this.#reader.hashKv(hash, currentRevision, raftTerm()));
    return this.#background.hashKv(revision, respond, fresh, caller);
  }

  /** The hashes that the last compactions computed, oldest first. */
  compactionHashes(): readonly KvHash[] {
    return this.#background.compactionHashes();
  }

  /** Encodes a HashKVResponse. */
  hashKvReply(hash: KvHash, raftTerm: number): Uint8Array {
    return this.#reader.hashKv(hash, this.currentRevision, raftTerm);
  }

  /**
   * Runs one slice of compaction and hashing, at most `recordsMax` records. If `compacts` is false, only hashes.
   * Returns whether work remains.
   */
  background(recordsMax: number, compacts = true): boolean {
    return this.#background.step(recordsMax, compacts);
  }

  /** Prevents compactions above a revision from removing records, until the next call. Infinity allows all. */
  holdCompactions(aboveRevision: number): void {
    this.#background.heldAbove = aboveRevision;
  }

  /** Whether the last compaction must not remove its records yet. */
  get isCompactionHeld(): boolean {
    return this.mvcc.compactRevision > this.#background.heldAbove;
  }

  /** Whether a compaction will remove records in the next slices. */
  get isRemoving(): boolean {
    return this.#background.isRemoving;
  }

  /** Whether a compaction has work left that a defragmentation would not do for it. */
  get mustCompactFirst(): boolean {
    return this.#background.isSweeping || (this.isCompactionHeld && this.isRemoving);
  }

  /** Whether a compaction is in progress that may be slow: no other job waits for it, and half of the quota is free. */
  get mayCompactSlowly(): boolean {
    if (!this.isRemoving || this.#background.isHashing || this.mustCompactFirst) return false;
    return this.#quota.isHalfEmpty;
  }

  /** Returns whether a hash in progress covers records that the compaction at `revision` removes. */
  hasHashBefore(revision: number): boolean {
    return this.#background.hasHashBefore(revision);
  }

  /** Reports that the store was replaced by a copy without the records that compactions up to `revision` remove. */
  removedCompacted(revision: number): void {
    this.#background.removed(revision);
  }

  /**
   * Whether the compaction at `revision` has removed its records, or need not do so for now. The removal is on disk
   * after the next commit.
   */
  compacted(revision: number): boolean {
    return this.mvcc.finishedCompactRevision >= revision || revision > this.#background.heldAbove;
  }

  /** Encodes the CompactionResponse for calls that waited for `compacted` and the commit after it. */
  compactionReply(raftTerm: number): Uint8Array {
    return encodeCompactionResponse(this.#header, this.mvcc.currentRevision, raftTerm);
  }

  /** Encodes a DowngradeResponse with the current cluster version. */
  downgradeReply(raftTerm: number): Uint8Array {
    const { clusterVersion = '' } = this.#options.members;
    return encode('etcdserverpb.DowngradeResponse', {
      header: this.#headerFields(raftTerm),
      version: shortVersion(clusterVersion),
    });
  }

  /** Encodes a HashResponse. */
  hashReply(hash: number, raftTerm: number): Uint8Array {
    return encode('etcdserverpb.HashResponse', { header: this.#headerFields(raftTerm), hash });
  }

  /** Computes HashResponse.hash of the current state; `done` gets it during a later `background`. */
  hashBackend(confState: Uint8Array, done: (hash: number) => void, caller?: HashCaller): void {
    this.#background.hash(
      new BackendHashJob(this.#options.storage, confState, this.mvcc.currentRevision),
      done,
      caller,
    );
  }

  #dispatch(data: Uint8Array, request: InternalRequest, context: ApplyContext): Reply | undefined {
    const { field, bodyStart, bodyEnd } = request;
    switch (field) {
      case InternalField.Put:
        return this.#top.put(decodePutRequest(data, bodyStart, bodyEnd), context);
      case InternalField.Txn:
        return this.#top.txn(decodeTxnRequest(data, bodyStart, bodyEnd), context);
      case InternalField.DeleteRange:
        return this.#top.deleteRange(decodeDeleteRangeRequest(data, bodyStart, bodyEnd), context);
      case InternalField.Range:
        return this.#top.range(decodeRangeRequest(data.subarray(bodyStart, bodyEnd)), context);
      case InternalField.Compaction:
        return this.#top.compact(decodeCompactionRequest(data, bodyStart, bodyEnd), context);
      case InternalField.LeaseGrant:
        return this.#top.leaseGrant(decode('etcdserverpb.LeaseGrantRequest', data, bodyStart, bodyEnd), context);
      case InternalField.LeaseRevoke:
        return this.#top.leaseRevoke(decode('etcdserverpb.LeaseRevokeRequest', data, bodyStart, bodyEnd), context);
      case InternalField.LeaseCheckpoint:
        // Alarms do not block a lease checkpoint, which only records elapsed time on the leader.
        return this.#leaseStore.checkpoint(
          decode('etcdserverpb.LeaseCheckpointRequest', data, bodyStart, bodyEnd),
          context,
        );
      case InternalField.Alarm:
        return this.#alarm(data.subarray(bodyStart, bodyEnd), context);
      case InternalField.ClusterVersionSet:
        this.#options.members.applyClusterVersion(data.subarray(bodyStart, bodyEnd));
        return undefined;
      case InternalField.ClusterMemberAttrSet:
        this.#options.members.applyAttributes(data.subarray(bodyStart, bodyEnd));
        return undefined;
      case InternalField.DowngradeInfoSet:
        this.#options.members.applyDowngrade(data.subarray(bodyStart, bodyEnd));
        return context.wanted ? { ok: this.downgradeReply(context.raftTerm) } : undefined;
      case InternalField.DowngradeVersionTest:
        // An etcd test sends this version to see that older servers reject it. It has no effect.
        return undefined;
      default:
        if (isAuthField(field)) return this.#administer(data.subarray(bodyStart, bodyEnd), request, context);
        return fail('entry contains a request type that this version does not support', { field });
    }
  }

  #administer(body: Uint8Array, { field }: InternalRequest, context: ApplyContext): Reply | undefined {
    const reply = this.#authRequests.apply(field, body, context);
    this.#top = this.#buildLayers();
    return reply;
  }

  #alarm(body: Uint8Array, { raftTerm, wanted }: ApplyContext): Reply | undefined {
    const { action, memberID, alarm } = decode('etcdserverpb.AlarmRequest', body);
    const member = { memberID, alarm };
    let affected: AlarmMember[] = [];
    if (action === AlarmAction.Get) {
      affected = this.#alarms.list(alarm);
    } else if (action === AlarmAction.Activate && alarm !== AlarmType.None) {
      this.#alarms.activate(member);
      affected = [member];
    } else if (action === AlarmAction.Deactivate && this.#alarms.deactivate(member)) {
      affected = [member];
    }
    this.#top = this.#buildLayers();
    const { memberId } = this.#options;
    if (this.#alarms.isRaised(memberId, AlarmType.NoSpace)) this.#wantsNoSpaceAlarm = false;
    if (!wanted) return undefined;
    return { ok: encode('etcdserverpb.AlarmResponse', { header: this.#headerFields(raftTerm), alarms: affected }) };
  }

  /** Returns a response header for schema-based encoding. Not used on the hot path. */
  #headerFields(raftTerm: number) {
    const { clusterId, memberId } = this.#options;
    return {
      cluster_id: clusterId,
      member_id: memberId,
      revision: BigInt(this.currentRevision),
      raft_term: BigInt(raftTerm),
    };
  }

  #buildLayers(): Layer {
    if (this.#alarms.has(AlarmType.Corrupt)) return new CorruptLayer();
    const base = this.auth.enabled ? new AuthLayer(this.#base, this.auth, this.permissions) : this.#base;
    return this.#alarms.has(AlarmType.NoSpace) ? new CappedLayer(base, this.#quota) : base;
  }
}
