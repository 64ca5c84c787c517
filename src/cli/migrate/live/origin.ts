/**
 * Decides whether a target without a bookmark was restored from a snapshot of the source, and is unchanged since.
 *
 * A restored snapshot keeps the source's revisions. While the source has the history, each key of the target is compared
 * with it. After a compaction, the source's current keys must be a possible future of the target's: a key that has not
 * changed is identical, and one that has changed has the same create revision and a higher version. A client's put at
 * the target can look the same, so only the revision of the snapshot allows a key that the source no longer has.
 */
import type { EtcdClient, KeyValue } from '../../../client/client.js';
import { hasEtcdMessage } from '../../../client/errors.js';
import { EtcdErrorCode } from '../../../wire/errors.js';
import { BOOKMARK_KEY, currentRevision, hasSameContent, type KeyPair, pairKeys, type View } from './comparison.js';
import { foreignWriteError, overwriteError } from './errors.js';

export interface Origin {
  readonly source: EtcdClient;
  /** The revision of the snapshot that the target was restored from, if the user has given it. */
  readonly snapshotRevision: number | undefined;
}

const FOREIGN_DATA = '--to has data that does not come from this cluster';

/** Rejects with StartError unless `target`, whose highest mod revision is `newest`, comes from the source. */
export async function checkOrigin({ source, snapshotRevision }: Origin, target: View, newest: number): Promise<void> {
  const revision = await currentRevision(source);
  if (newest > revision) throw overwriteError(FOREIGN_DATA);
  if (await hasHistory(source, newest)) {
    // Keys that only the source has were deleted before the snapshot, or have expired at the target.
    for await (const pair of pairKeys({ client: source, revision: newest }, target)) {
      if (pair.target !== undefined && !isIdentical(pair.source, pair.target)) throw overwriteError(FOREIGN_DATA);
    }
    return;
  }
  if (snapshotRevision !== undefined && newest > snapshotRevision) throw foreignWriteError();
  let hasOutdatedKey = false;
  for await (const pair of pairKeys({ client: source, revision }, target)) {
    if (!isPossibleFuture(pair, newest)) throw overwriteError(FOREIGN_DATA);
    hasOutdatedKey ||= pair.target !== undefined && !isIdentical(pair.source, pair.target);
  }
  if (!hasOutdatedKey || snapshotRevision !== undefined) return;
  throw overwriteError(
    "cannot tell whether a client has written to --to, because the source's history is compacted; " +
      'if it was restored from a snapshot of the source, add --snapshot-revision, which kvorum snapshot status prints',
  );
}

async function hasHistory(source: EtcdClient, revision: number): Promise<boolean> {
  try {
    await source.get(BOOKMARK_KEY, { revision });
    return true;
  } catch (error) {
    if (hasEtcdMessage(error, EtcdErrorCode.Compacted)) return false;
    throw error;
  }
}

/** Returns true if writes after revision `newest` can have turned the target's key into the source's. */
function isPossibleFuture({ source, target }: KeyPair, newest: number): boolean {
  if (source === undefined || source.createRevision > newest) return true;
  // The lease of a key may have expired at the target. If the key has changed since, its previous lease is unknown.
  if (target === undefined) return source.lease !== 0n || source.modRevision > newest;
  if (source.modRevision <= newest) return isIdentical(source, target);
  return source.createRevision === target.createRevision && source.version > target.version;
}

function isIdentical(source: KeyValue | undefined, target: KeyValue): boolean {
  return (
    source?.modRevision === target.modRevision && source.version === target.version && hasSameContent(source, target)
  );
}
