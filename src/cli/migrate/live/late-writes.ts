/**
 * Detects a client that still writes to the source after the stop.
 *
 * The leases of stopped clients expire meanwhile, and delete their keys. That is no write: the target keeps those leases
 * for one more TTL, so that the clients can renew them there.
 */

import { quoteKey } from '../../../base/escape.js';
import type { WatchEvent } from '../../../client/client.js';
import { migrationError } from './errors.js';
import type { ChangeFeed } from './feed.js';
import type { SourceLeases } from './leases.js';

interface Observation {
  /** The source's changes after the copied revision, with the previous state of each key. */
  readonly feed: ChangeFeed;
  readonly lastRevision: number;
  /** The leases that were copied. */
  readonly copied: SourceLeases;
  readonly readLeases: () => Promise<SourceLeases>;
}

/** Rejects with StartError if anything but the expiry of a lease has changed the source up to `lastRevision`. */
export async function checkNoLateWrite({ feed, lastRevision, copied, readLeases }: Observation): Promise<void> {
  const deletedByLease = new Map<bigint, WatchEvent>();
  while (feed.revision < lastRevision) {
    for (const event of await feed.take()) {
      const lease = event.type === 'delete' ? (event.previous?.lease ?? 0n) : 0n;
      if (lease === 0n) throw changedKeyError(event);
      deletedByLease.set(lease, event);
    }
  }
  // Read after the events, so that a lease whose expiry has deleted a key is missing.
  const leases = await readLeases();
  for (const [id, { ttlSeconds }] of leases) {
    const deletion = deletedByLease.get(id);
    if (deletion !== undefined) throw changedKeyError(deletion);
    if (copied.get(id)?.ttlSeconds !== ttlSeconds) throw lateWriteError(`granted the lease ${id.toString(16)}`);
  }
  for (const [id, { validUntilMs }] of copied) {
    if (!leases.has(id) && performance.now() < validUntilMs)
      throw lateWriteError(`revoked the lease ${id.toString(16)}`);
  }
}

function changedKeyError({ kv }: WatchEvent): Error {
  return lateWriteError(`changed the key ${quoteKey(kv.keyBytes)}`);
}

function lateWriteError(action: string): Error {
  return migrationError(
    `a client of the source has ${action} after the stop, and --to lacks that change; ` +
      'stop all clients, and run this command again',
  );
}
