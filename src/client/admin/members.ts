/** The results of the status and membership calls, and their decoding. */

import { ARRAY, STRING } from '../../runtime/value-rules.js';
import { decode, type Message } from '../../wire/schema.js';
import { checkArgument } from '../arguments.js';
import { withJson } from '../display.js';

/** The status of one member, as that member reports it. */
export interface MemberStatus {
  /** The id of the cluster. */
  readonly clusterId: bigint;
  /** The id of the member that responded. */
  readonly memberId: bigint;
  /** The id of the leader, or `0n` if the member has no leader. */
  readonly leader: bigint;
  /** True if the member is a learner. */
  readonly isLearner: boolean;
  /** The etcd version that the server reports, such as `3.7.1`. */
  readonly version: string;
  /** The version of the storage schema. Empty for etcd before 3.6. */
  readonly storageVersion: string;
  /** The current revision of the member's store. */
  readonly revision: number;
  /** The member's current Raft term. */
  readonly raftTerm: number;
  /** The member's Raft commit index. */
  readonly raftIndex: number;
  /** The index of the last log entry that the member has applied. */
  readonly raftAppliedIndex: number;
  /** The allocated size of the database, in bytes. */
  readonly dbSizeBytes: number;
  /** The part of the database that is in use, in bytes. */
  readonly dbSizeInUseBytes: number;
  /** The storage quota, in bytes. 0 for etcd before 3.6. */
  readonly dbSizeQuotaBytes: number;
  /** etcd's messages for active alarms and for a missing leader. */
  readonly errors: readonly string[];
}

/** A member of the cluster. */
export interface Member {
  /** The member id. */
  readonly id: bigint;
  /** The member's name. Empty until the member has started for the first time. */
  readonly name: string;
  /** The URLs that the member advertises to its peers. */
  readonly peerUrls: readonly string[];
  /** The URLs that the member advertises to clients. */
  readonly clientUrls: readonly string[];
  /** True if the member is a learner, which does not vote. */
  readonly isLearner: boolean;
}

export function decodeStatus(response: Uint8Array): MemberStatus {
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

export function checkPeerUrls(peerUrls: readonly string[]): readonly string[] {
  return checkArgument(peerUrls, 'peerUrls', ARRAY).map((url, index) =>
    checkArgument(url, `peerUrls[${index}]`, STRING),
  );
}

export function toMember(member: Message<'etcdserverpb.Member'>): Member {
  const { ID: id, name, peerURLs: peerUrls, clientURLs: clientUrls, isLearner } = member;
  return withJson({ id, name, peerUrls, clientUrls, isLearner });
}
