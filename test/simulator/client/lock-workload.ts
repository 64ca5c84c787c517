/** Leases, locks and elections, and their checks. */

import { type EtcdClient, type Lease, LeaseLostError, type LockOptions } from '../../../src/client/client.js';
import { isTimeout } from '../../../src/client/errors.js';
import type { Ownership } from '../../../src/client/recipes/ownership.js';
import { isTransient } from '../../../src/client/retry/failure.js';
import { retryTransient } from '../../../src/client/retry/steps.js';
import { Method } from '../../../src/wire/methods.js';
import { type History, stateAt } from './history.js';
import { type Application, type Check, NEVER, type World } from './world.js';

/** The default of a lock. */
const TTL_SECONDS = 10;
const TTL_MS = TTL_SECONDS * 1_000;
/** A key that is left on such a lease blocks its queue for the rest of the run. */
const LONG_TTL_SECONDS = 3_600;
/** A lease must survive an outage of this length. */
const SURVIVED_OUTAGE_MS = TTL_MS / 3;
/** The namespace of all queues. */
export const QUEUES = 'queues/';
const QUEUE_COUNT = 3;

function grant(world: World, client: EtcdClient, ttlSeconds: number): Promise<Lease> {
  return retryTransient(world.clock, Method.LeaseGrant, { signal: NEVER }, () =>
    client.lease({ ttlSeconds, timeoutMs: 20_000 }),
  );
}

function expectLossHasCause(world: World, check: Check, reason: unknown): void {
  world.note('a lease was lost', String(reason));
  world.expect(check, world.hadOutage(SURVIVED_OUTAGE_MS, 2 * TTL_MS), () => `${reason}, with a quorum reachable`);
}

/** Holds one lease at a time, and sometimes replaces it. */
export async function holdLeases(world: World, client: EtcdClient): Promise<void> {
  await world.pause(0, 3_000);
  while (world.isRunning) {
    const lease = await grant(world, client, TTL_SECONDS);
    const onLost = (): void => expectLossHasCause(world, 'leases', lease.lost.reason);
    if (lease.lost.aborted) onLost();
    lease.lost.addEventListener('abort', onLost);
    await world.pause(10_000, 50_000);
    lease.lost.removeEventListener('abort', onLost);
    lease.release();
  }
}

/** Acquires locks and leaderships, and writes with their fencing tokens. */
export async function takeTurns(world: World, application: Application): Promise<void> {
  const client = application.client.namespace(QUEUES);
  await world.pause(0, 5_000);
  const lease = world.between(0, 1) === 0 ? await grant(world, client, LONG_TTL_SECONDS) : undefined;
  for (let name = ''; world.isRunning; await world.pause(0, world.pick([0, 0, 20_000]))) {
    // A caller often tries the same lock again.
    if (name === '' || world.between(0, 1) === 0) name = `q${world.between(1, QUEUE_COUNT)}`;
    const limits = chooseLimits(world);
    const options = { ...limits, ...(lease && { lease: world.pick([lease, lease.id]) }) };
    const startMs = world.nowMs;
    try {
      await takeTurn(world, client, name, options);
    } catch (error) {
      const waitedMs = world.nowMs - startMs;
      world.note('a turn failed', `${name} ${lease?.id.toString(16)} ${error}`);
      const hasCause = isExcusable(world, application, error, limits, waitedMs);
      if (error instanceof LeaseLostError) expectLossHasCause(world, 'leases', error);
      else world.expect('locks', hasCause, () => `${name} failed with ${error}`);
    }
  }
}

function chooseLimits(world: World): LockOptions {
  return world.pick([
    {},
    { signal: NEVER },
    { timeoutMs: world.between(1, 1_000) },
    { timeoutMs: world.between(1_000, 12_000) },
  ]);
}

function isExcusable(
  world: World,
  { settings }: Application,
  error: unknown,
  { signal, timeoutMs }: LockOptions,
  waitedMs: number,
): boolean {
  if (timeoutMs !== undefined && isTimeout(error) && waitedMs >= timeoutMs - 1) return true;
  // The lease expired during an outage, and a response said so before a renewal did.
  const isExpired = /lease not found|session is expired|not leader/.test(String(error));
  if (isExpired) return world.hadOutage(SURVIVED_OUTAGE_MS, 2 * TTL_MS);
  if (signal !== undefined || timeoutMs !== undefined || !isTransient(error)) return false;
  // Such a call gives up after attempts of 5, 5 and 10 s. With an expired token, an attempt can take four round trips:
  // the rejected request, the login, a new connection and the request.
  const { roundTripMs, untilMs } = world.slowLinks;
  const isLoginTooSlow = settings.tokenTtlMs !== undefined && 4 * roundTripMs > 10_000 && world.nowMs <= untilMs;
  return world.hadOutage(TTL_MS, TTL_MS) || (isLoginTooSlow && waitedMs >= 20_000);
}

async function takeTurn(world: World, client: EtcdClient, name: string, options: LockOptions): Promise<void> {
  const { lease: _lease, ...limits } = options;
  const kind = world.pick(['lock', 'lock', 'tryLock', 'campaign'] as const);
  if (kind === 'campaign') {
    const leadership = await client.election(name).campaign('0', options);
    try {
      await own(world, client, name, leadership);
      for (const value of ['1', '2']) await leadership.proclaim(value, limits);
    } finally {
      await leadership.resign(limits);
    }
    return;
  }
  const lock = await client[kind](name, options);
  if (lock === undefined) return world.note('tryLock found a holder');
  await own(world, client, name, lock);
  await lock.unlock(limits);
}

async function own(world: World, client: EtcdClient, name: string, { key, revision, lost }: Ownership): Promise<void> {
  world.note('an ownership began', `${key} ${revision}`);
  lost.addEventListener('abort', () => expectLossHasCause(world, 'locks', lost.reason));
  await world.pause(0, world.pick([100, 100, 3_000]));
  const write = { put: `fenced-${name}`, value: key };
  await client
    .txn({ compare: [{ key, createRevision: revision }], success: [write] }, { timeoutMs: 2_000 })
    .catch(() => {});
}

/** Observes an election until the workloads end. Returns the check of what it has seen. */
export async function observe(
  world: World,
  client: EtcdClient,
  signal: AbortSignal,
): Promise<(history: History) => void> {
  const seen: number[] = [];
  try {
    for await (const { modRevision } of client.election('q1').observe({ signal })) seen.push(modRevision);
  } catch (error) {
    world.expect('locks', error === signal.reason, () => `observe() failed with ${error}`);
  }
  return history => {
    const events = history.under(`${QUEUES}q1/`);
    const leaders = events.flatMap(({ revision }) => [...stateAt(events, revision).values()][0]?.modRevision ?? []);
    const expected = [...new Set(leaders)];
    // It starts at the current leader, and continues there after a compaction.
    const wanted =
      history.compactedRevision > 0
        ? expected.filter(one => seen.includes(one))
        : expected.slice(expected.indexOf(seen[0] ?? 0));
    world.expect(
      'locks',
      seen.length === 0 || String(seen) === String(wanted),
      () => `observed ${seen}, not ${wanted}`,
    );
  };
}

/** Checks the queues after all calls have ended. */
export function checkQueues(world: World, history: History): void {
  for (let number = 1; number <= QUEUE_COUNT; number++) {
    const events = history.under(`${QUEUES}q${number}/`);
    for (const { kv, revision } of history.under(`${QUEUES}fenced-q${number}`)) {
      const [owner] = stateAt(events, revision).keys();
      world.expect('locks', owner === QUEUES + kv.value, () => `${kv.value} wrote while ${owner} was the owner`);
    }
    for (const { kv, revision, isCreate } of events.filter(({ type }) => type === 'put')) {
      const before = stateAt(events, revision - 1).get(kv.key)?.value;
      world.expect(
        'locks',
        isCreate || kv.value === '0' || kv.value > before!,
        () => `${kv.key} went from ${before} to ${kv.value}`,
      );
    }
    const left = [...stateAt(events, history.revision).keys()];
    world.expect('keys', left.length === 0, () => `finished calls have left ${left}`);
  }
}
