/**
 * Member and cluster ids, as etcd derives them: the first 8 bytes, big-endian, of a SHA-1 digest.
 *
 *   member, initial     peer URLs sorted and joined without separator, then the cluster token
 *   member, added       the same URLs, no token, then the proposing member's Unix seconds in decimal
 *   cluster             the initial members' ids ascending, 8 bytes big-endian each
 *
 * The same members and token yield the same ids on every machine, so the initial members agree without communicating.
 */
import { assert } from '../base/assert.js';
import { readBigUint64BE, utf8Encode, writeBigUint64BE } from '../base/bytes.js';
import { compareIds } from '../wire/ids.js';

/** The ids of a new cluster's members, in the order given, and of the cluster. */
interface BootstrapIds {
  readonly clusterId: bigint;
  readonly memberIds: readonly bigint[];
}

/** Derives the ids of a new cluster. Asserts that no id is 0 and that all differ (peer URLs must be unique). */
export function bootstrapIds(peerUrlsOfMembers: readonly (readonly string[])[], token: string): BootstrapIds {
  const memberIds = peerUrlsOfMembers.map(peerUrls => initialMemberId(peerUrls, token));
  assert(!memberIds.includes(0n), 'a member id is 0');
  assert(new Set(memberIds).size === memberIds.length, 'two initial members have the same peer URLs');
  return { clusterId: clusterIdOf(memberIds), memberIds };
}

export function initialMemberId(peerUrls: readonly string[], token: string): bigint {
  return firstBytesOfDigest(utf8Encode(joinSorted(peerUrls) + token));
}

/** Derives the id of an added member. `unixSeconds` is the wall clock of the member that proposes the addition. */
export function addedMemberId(peerUrls: readonly string[], unixSeconds: number): bigint {
  return firstBytesOfDigest(utf8Encode(joinSorted(peerUrls) + unixSeconds.toFixed(0)));
}

export function clusterIdOf(initialIds: readonly bigint[]): bigint {
  const ascending = [...initialIds].sort(compareIds);
  const bytes = new Uint8Array(8 * ascending.length);
  for (const [i, id] of ascending.entries()) writeBigUint64BE(bytes, 8 * i, id);
  return firstBytesOfDigest(bytes);
}

function joinSorted(peerUrls: readonly string[]): string {
  return [...peerUrls].sort().join('');
}

/** Loads node:crypto at first use, because that would add 10 ms to the start of a member's thread. */
function firstBytesOfDigest(message: Uint8Array): bigint {
  const digest = process.getBuiltinModule('node:crypto').createHash('sha1').update(message).digest();
  return readBigUint64BE(digest, 0);
}
