/**
 * Compares the hashes that the members computed for the same history, and classifies the members as agreeing, different
 * or unknown. A member is unknown if it did not respond or has compacted to another revision. It never counts as
 * healthy.
 */
import { decode } from '../../wire/schema.js';
import type { MemberId } from '../raft/types.js';

/** The outcome of a HashKV request to one member. */
export interface HashResult {
  readonly hash: number;
  readonly revision: number;
  readonly compactRevision: number;
  /** The member's latest revision when it responded. */
  readonly currentRevision: number;
}

interface HashComparison {
  readonly self: MemberId;
  readonly own: HashResult;
  /** The hash of every other member at `own.revision`; undefined if that member did not provide it. */
  readonly others: ReadonlyMap<MemberId, HashResult | undefined>;
  /**
   * The leader's own hash, computed again after a ReadIndex that followed all other responses. No healthy member can be
   * ahead of it. Undefined if the member that compares need not be the leader.
   */
  readonly confirmed: HashResult | undefined;
}

export interface Verdict {
  readonly different: readonly MemberId[];
  readonly unknown: readonly MemberId[];
  /** The other members whose hash equals this member's. */
  readonly agreeing: readonly MemberId[];
}

/**
 * If a majority of all members has the same hash, the members with another hash are different. Without a majority, the
 * members that disagree with this one are, as in etcd.
 */
export function compareHashes({ self, own, others, confirmed }: HashComparison): Verdict {
  const different = new Set<MemberId>();
  const unknown: MemberId[] = [];
  const comparable = new Map<MemberId, number>([[self, own.hash]]);
  const unstable =
    confirmed !== undefined &&
    confirmed.hash !== own.hash &&
    confirmed.revision === own.revision &&
    confirmed.compactRevision === own.compactRevision;
  for (const [id, result] of others) {
    if (result === undefined) unknown.push(id);
    else if (confirmed !== undefined && isAhead(result, confirmed)) different.add(id);
    else if (result.compactRevision === own.compactRevision) comparable.set(id, result.hash);
    else unknown.push(id);
  }
  const right = majorityHash([...comparable.values()], others.size + 1) ?? own.hash;
  for (const [id, hash] of comparable) if (hash !== right) different.add(id);
  if (unstable) different.add(self);
  const agreeing = [...comparable.keys()].filter(id => id !== self && comparable.get(id) === own.hash);
  return { different: [...different], unknown, agreeing };
}

/** Whether a majority of all members has the same hash. Without one, it is unknown which members are right. */
export function isDecided({ different, agreeing }: Verdict, self: MemberId, members: number): boolean {
  return different.includes(self) || agreeing.length + 1 > members / 2;
}

/** Decodes a HashKVResponse. */
export function decodeHashResult(response: Uint8Array): HashResult {
  const { header, hash, compact_revision, hash_revision } = decode('etcdserverpb.HashKVResponse', response);
  return {
    hash,
    revision: Number(hash_revision),
    compactRevision: Number(compact_revision),
    currentRevision: Number(header?.revision ?? 0n),
  };
}

function isAhead(result: HashResult, confirmed: HashResult): boolean {
  return result.currentRevision > confirmed.currentRevision || result.compactRevision > confirmed.compactRevision;
}

function majorityHash(hashes: readonly number[], members: number): number | undefined {
  return hashes.find(hash => hashes.filter(other => other === hash).length > members / 2);
}
