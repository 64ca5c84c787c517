/**
 * The member table: the members of the cluster, the ids of removed members, and the cluster version.
 *
 *   table members          hex id -> the member's JSON          (member-record.ts)
 *   table membersRemoved   hex id -> "removed"
 *   table cluster          "clusterVersion" -> "3.6.0", "downgrade" -> downgrade.ts
 *
 * Only applied log entries change the table, so it is the same on every member at the same index. It is read into
 * memory once. Every change is written in the same store transaction as the index of its entry.
 *
 * Invariants: an id is either a member or removed, never both. A removed id is never reused. No two members share a
 * peer URL.
 */
import { assert } from '../../base/assert.js';
import { utf8Decode, utf8Encode } from '../../base/bytes.js';
import { findRestoreObstacle } from '../../base/restore-obstacle.js';
import { EtcdErrorCode } from '../../wire/errors.js';
import { compareIds, idFromHex, idToHex } from '../../wire/ids.js';
import { decode, type MessageInput } from '../../wire/schema.js';
import { type ConfChange, ConfChangeTransition, ConfChangeType, type MemberId, NO_MEMBER } from '../raft/types.js';
import { type DowngradeInfo, decodeDowngradeInfo, encodeDowngradeInfo, NO_DOWNGRADE } from './downgrade.js';
import { type ChangeContext, decodeMemberRecord, encodeMemberRecord, type MemberRecord } from './member-record.js';

export type MembershipTable = 'members' | 'membersRemoved' | 'cluster';

/** The part of the state store that the member table uses. */
export interface MembershipStore {
  get(table: MembershipTable, key: Uint8Array): Uint8Array | undefined;
  put(table: MembershipTable, key: Uint8Array, value: Uint8Array): void;
  delete(table: MembershipTable, key: Uint8Array): void;
  list(table: MembershipTable): Iterable<readonly [key: Uint8Array, value: Uint8Array]>;
}

/** The effect of a configuration change entry. */
export interface AppliedConfChange {
  /** The 64-bit id of the request; 0n for bootstrap entries. */
  readonly requestId: bigint;
  readonly type: ConfChangeType;
  readonly nodeId: MemberId;
  /** The reason why the change was rejected and had no effect; undefined if it succeeded. */
  readonly error: EtcdErrorCode | undefined;
  /** Must always be passed to raft.applyConfChange. For a rejected change its node id is NO_MEMBER. */
  readonly forRaft: ConfChange;
}

export const CLUSTER_VERSION_KEY = utf8Encode('clusterVersion');
export const DOWNGRADE_KEY = utf8Encode('downgrade');
const REMOVED = utf8Encode('removed');

export class Members {
  private readonly byId = new Map<MemberId, MemberRecord>();
  private readonly removed = new Set<MemberId>();
  private version: string | undefined;
  private downgradeInfo: DowngradeInfo = NO_DOWNGRADE;

  /** `learnersMax` is --max-learners. It only decides entries of earlier releases, which do not carry their limit. */
  constructor(
    private readonly store: MembershipStore,
    private readonly learnersMax: number,
  ) {
    for (const [key, value] of store.list('members')) {
      const record = decodeMemberRecord(value)?.member;
      assert(record !== undefined && record.id === parseIdKey(key), 'a member table record is corrupted');
      this.byId.set(record.id, record);
    }
    for (const [key] of store.list('membersRemoved')) this.removed.add(parseIdKey(key));
    const version = store.get('cluster', CLUSTER_VERSION_KEY);
    if (version !== undefined) this.version = utf8Decode(version);
    const downgrade = store.get('cluster', DOWNGRADE_KEY);
    if (downgrade !== undefined) this.downgradeInfo = decodeDowngradeInfo(downgrade) ?? NO_DOWNGRADE;
  }

  /** Returns all members in ascending order of id. */
  list(): MemberRecord[] {
    return [...this.byId.values()].sort((left, right) => compareIds(left.id, right.id));
  }

  get(id: MemberId): MemberRecord | undefined {
    return this.byId.get(id);
  }

  isRemoved(id: MemberId): boolean {
    return this.removed.has(id);
  }

  /** Returns the ids of all members that were ever removed. */
  removedIds(): MemberId[] {
    return [...this.removed];
  }

  /** `major.minor.0`, or undefined until the first leader has set it. */
  get clusterVersion(): string | undefined {
    return this.version;
  }

  /** The enabled downgrade, if there is one. */
  get downgrade(): DowngradeInfo {
    return this.downgradeInfo;
  }

  /** Applies a ConfChange entry: checks it against the table, then changes the table. */
  applyConfChange(data: Uint8Array): AppliedConfChange {
    const { id: requestId, type, node_id: nodeId, context } = decode('raftpb.ConfChange', data);
    const changeType = type as ConfChangeType;
    const parsed = context === undefined || context.length === 0 ? undefined : decodeMemberRecord(context);
    if (changeType !== ConfChangeType.RemoveNode) {
      assert(parsed?.member.id === nodeId, 'configuration change id must match its context', { nodeId });
    }
    const error = this.validate(changeType, nodeId, parsed);
    if (error === undefined) this.change(changeType, nodeId, parsed);
    const forRaft: ConfChange = {
      transition: ConfChangeTransition.Auto,
      changes: [{ type: changeType, nodeId: error === undefined ? nodeId : NO_MEMBER }],
    };
    return { requestId, type: changeType, nodeId, error, forRaft };
  }

  /** Validates a change in etcd's order of checks. Returns the error, or undefined if the change is valid. */
  validate(type: ConfChangeType, nodeId: MemberId, context: ChangeContext | undefined): EtcdErrorCode | undefined {
    if (this.removed.has(nodeId)) return EtcdErrorCode.MemberNotFound;
    const existing = this.byId.get(nodeId);
    if (type === ConfChangeType.RemoveNode) return existing === undefined ? EtcdErrorCode.MemberNotFound : undefined;
    const peerUrls = context?.member.peerUrls ?? [];
    if (type === ConfChangeType.UpdateNode) {
      if (existing === undefined) return EtcdErrorCode.MemberNotFound;
      return this.isPeerUrlInUse(peerUrls, nodeId) ? EtcdErrorCode.PeerUrlExist : undefined;
    }
    if (context?.isPromote === true) {
      if (existing === undefined) return EtcdErrorCode.MemberNotFound;
      return existing.isLearner ? undefined : EtcdErrorCode.MemberNotLearner;
    }
    if (existing !== undefined) return EtcdErrorCode.MemberExist;
    if (this.isPeerUrlInUse(peerUrls, nodeId)) return EtcdErrorCode.PeerUrlExist;
    if (type === ConfChangeType.AddLearnerNode && this.learnerCount() >= (context?.maxLearners ?? this.learnersMax)) {
      return EtcdErrorCode.TooManyLearners;
    }
    return undefined;
  }

  /** Applies a ClusterMemberAttrSetRequest: a member has published its name and client URLs. */
  applyAttributes(body: Uint8Array): void {
    const { member_ID: id, member_attributes: attributes } = decode('membershippb.ClusterMemberAttrSetRequest', body);
    const existing = this.byId.get(id);
    // The member was removed meanwhile, or the entry comes from a remote peer that never was one.
    if (existing === undefined) return;
    this.save({ ...existing, name: attributes?.name ?? '', clientUrls: attributes?.client_urls ?? [] });
  }

  /** Applies the body of a ClusterVersionSetRequest. */
  applyClusterVersion(body: Uint8Array): void {
    this.version = decode('membershippb.ClusterVersionSetRequest', body).ver;
    this.store.put('cluster', CLUSTER_VERSION_KEY, utf8Encode(this.version));
  }

  /** Applies a DowngradeInfoSetRequest: a downgrade was enabled or canceled. */
  applyDowngrade(body: Uint8Array): void {
    const { enabled, ver } = decode('membershippb.DowngradeInfoSetRequest', body);
    this.downgradeInfo = enabled ? { enabled, targetVersion: ver } : NO_DOWNGRADE;
    this.store.put('cluster', DOWNGRADE_KEY, encodeDowngradeInfo(this.downgradeInfo));
  }

  /**
   * Returns why a checkpoint cannot be restored: membership cannot be rolled back, so no member may have been removed or
   * promoted since. `records` are the values of the members table at the checkpoint.
   */
  findRestoreConflict(records: readonly Uint8Array[]): string | undefined {
    return decodeMembers(records)
      .map(saved => findRestoreObstacle(saved.name || idToHex(saved.id), saved, this.byId.get(saved.id)))
      .find(obstacle => obstacle !== undefined);
  }

  /** Restores the members' peer URLs from the values of the members table at a checkpoint. */
  restore(records: readonly Uint8Array[]): void {
    for (const { id, peerUrls } of decodeMembers(records)) {
      const existing = this.byId.get(id);
      if (existing !== undefined && existing.peerUrls.join() !== peerUrls.join()) this.save({ ...existing, peerUrls });
    }
  }

  private change(type: ConfChangeType, nodeId: MemberId, context: ChangeContext | undefined): void {
    if (type === ConfChangeType.RemoveNode) {
      this.byId.delete(nodeId);
      this.removed.add(nodeId);
      this.store.delete('members', keyOf(nodeId));
      this.store.put('membersRemoved', keyOf(nodeId), REMOVED);
      return;
    }
    assert(context !== undefined, 'only a removal may lack a context');
    const existing = this.byId.get(nodeId);
    if (existing === undefined) {
      this.save({ ...context.member, isLearner: type === ConfChangeType.AddLearnerNode });
    } else if (type === ConfChangeType.UpdateNode) {
      this.save({ ...existing, peerUrls: context.member.peerUrls });
    } else {
      this.save({ ...existing, isLearner: false });
    }
  }

  private save(member: MemberRecord): void {
    this.byId.set(member.id, member);
    this.store.put('members', keyOf(member.id), encodeMemberRecord(member));
  }

  private isPeerUrlInUse(peerUrls: readonly string[], exceptId: MemberId): boolean {
    for (const member of this.byId.values()) {
      if (member.id !== exceptId && member.peerUrls.some(url => peerUrls.includes(url))) return true;
    }
    return false;
  }

  private learnerCount(): number {
    let count = 0;
    for (const member of this.byId.values()) count += member.isLearner ? 1 : 0;
    return count;
  }
}

/** Converts a member to the message used in API responses. */
export function memberMessage(member: MemberRecord): MessageInput<'etcdserverpb.Member'> {
  const { id, name, peerUrls, clientUrls, isLearner } = member;
  return { ID: id, name, peerURLs: peerUrls, clientURLs: clientUrls, isLearner };
}

function keyOf(id: MemberId): Uint8Array {
  return utf8Encode(idToHex(id));
}

function parseIdKey(key: Uint8Array): MemberId {
  const id = idFromHex(utf8Decode(key) ?? '');
  assert(id !== undefined, 'a key of the member table is not a hexadecimal id');
  return id;
}

/** Returns the log fields for an applied change. The type names are those of raftpb. */
export function confChangeFields({ type, nodeId, error }: AppliedConfChange): Record<string, string | boolean> {
  const name = Object.keys(ConfChangeType).find(key => ConfChangeType[key as keyof typeof ConfChangeType] === type);
  return {
    'raft-conf-change': `ConfChange${name}`,
    'raft-conf-change-node-id': nodeId.toString(16),
    refused: error !== undefined,
  };
}

function decodeMembers(records: readonly Uint8Array[]) {
  return records.flatMap(record => decodeMemberRecord(record)?.member ?? []);
}
