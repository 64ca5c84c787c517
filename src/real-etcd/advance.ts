/**
 * `advance` on a real etcd: the time really passes. A lease in `keep` is renewed meanwhile. Nothing can hold back the
 * renewals of a lease in `expire`, so that lease is revoked when it would have expired.
 *
 * etcd reports the remaining time in whole seconds, and looks for expired leases twice a second. The call therefore ends
 * only when the leases whose time was certainly over are gone or renewed.
 */

import type { EtcdClient, LeaseTimeToLive } from '../client/client.js';
import { findNamedLeases } from '../host/cluster/named-leases.js';
import type { AdvanceOptions, AdvanceResult } from '../host/cluster/test-cluster.js';
import { forEachConcurrently } from '../runtime/concurrency.js';
import { realClock } from '../runtime/real-clock.js';
import { poll } from '../runtime/retry.js';
import { readLeases, renewLease, revokeLease } from './leases.js';

export const ADVANCE_SECONDS_MAX = 30;

/** Less than half of the shortest TTL. */
const STEP_MS = 250;
const EXPIRY_POLL_MS = 20;

/** Waits for `options.seconds`, which must be valid. Rejects with StartError or EtcdError. */
export async function waitForLeases(client: EtcdClient, options: AdvanceOptions): Promise<AdvanceResult> {
  const { seconds } = options;
  const names = { keep: options.keep ?? [], expire: options.expire ?? [] };
  const { keep, expire } = await findNamedLeases(client, names, {});
  const before = await readLeases(client, await client.leases());
  const startMs = realClock.nowMs();
  const endsWithin = (id: bigint, passed: number): boolean => secondsLeftMax(before.get(id)) <= passed;
  // A new leader extends a lease beyond its TTL.
  const hasOutlivedTtl = (id: bigint, passed: number): boolean => (before.get(id)?.grantedTtlSeconds ?? 0) <= passed;
  const unrevoked = new Set(expire);
  const leftMs = (): number => Math.max(0, startMs + seconds * 1_000 - realClock.nowMs());
  const hasPassed = async (): Promise<boolean> => {
    const passed = seconds - leftMs() / 1_000;
    await forEachConcurrently(keep, id => renewLease(client, id));
    const due = [...unrevoked].filter(id => endsWithin(id, passed) || hasOutlivedTtl(id, passed));
    await forEachConcurrently(due, id => revokeLease(client, id).then(() => unrevoked.delete(id)));
    return passed === seconds;
  };
  await poll(realClock, hasPassed, { delayMs: () => Math.min(STEP_MS, leftMs()) });
  let overdue = [...before.keys()].filter(id => endsWithin(id, seconds));
  const haveEnded = async (): Promise<boolean> => {
    const existing = new Set(await client.leases());
    const times = await readLeases(client, overdue);
    // etcd still lists a lease whose negative TTL looks like that of an unknown one.
    overdue = overdue.filter(id => existing.has(id) && (times.get(id)?.ttlSeconds ?? 0) === 0);
    return overdue.length === 0;
  };
  await poll(realClock, haveEnded, { delayMs: EXPIRY_POLL_MS, timeoutMs: ADVANCE_SECONDS_MAX * 1_000 });
  const after = await readLeases(client, before.keys());
  const ids = [...before.keys()].sort((a, b) => secondsLeftMax(before.get(a)) - secondsLeftMax(before.get(b)));
  const wasRenewed = (id: bigint): boolean =>
    keep.has(id) ||
    (after.get(id)?.ttlSeconds ?? 0) > secondsLeftMax(before.get(id)) - seconds ||
    endsWithin(id, seconds);
  return { expired: ids.filter(id => !after.has(id)), keptAlive: ids.filter(id => after.has(id) && wasRenewed(id)) };
}

/** Returns an upper bound of the time that a lease had left. */
function secondsLeftMax(lease: LeaseTimeToLive | undefined): number {
  return lease === undefined ? 0 : lease.ttlSeconds + 1;
}
