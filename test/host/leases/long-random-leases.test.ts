/**
 * Clients grant, renew, use and revoke short leases while random members are killed, sometimes two at once.
 *
 * For each lease the oracle tracks until when it must exist (its TTL after the last acknowledged renewal was sent),
 * whether a client may have revoked it, and whether it was reported gone:
 *
 *   before `safeUntilMs`   every response reports that it exists, and every key that was put on it does
 *   once reported gone     no later response reports that it exists, and none of its keys does
 *
 * Finally all leases expire on all members, and all members have the same history.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import { Prng } from '../../../src/base/prng.js';
import { startTestCluster } from '../../support/cluster.js';
import { EventCounts, requireEvents } from '../../support/required-events.js';
import { singleSeed } from '../../support/seeds.js';
import { HANG_TIMEOUT_MS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { CLOCK_SLACK_MS, type KeepAlives, LeaseClient, pause, RpcError } from './lease-client.js';

/** Minimum duration. The test also runs until every kind of event has occurred. */
const RUN_MS = 8_000;
const WORKERS = 8;
const LEASES_PER_WORKER = 4;
const CALL_DEADLINE_MS = 3_000;

class ModelLease {
  readonly id: bigint;
  readonly ttlMs: number;
  safeUntilMs: number;
  /** A revocation was sent: from then on it may be gone any time. */
  revoking = false;
  /** The lease is rarely renewed any more. */
  abandoned = false;
  /** When a response first reported the lease as gone. */
  goneMs = Number.POSITIVE_INFINITY;
  readonly keys = new Set<string>();

  constructor(id: bigint, ttlSeconds: number, sentMs: number) {
    this.id = id;
    this.ttlMs = ttlSeconds * 1_000;
    this.safeUntilMs = sentMs + this.ttlMs;
  }

  /** Checks a response to a request sent at `sentMs`, which reports whether the lease or one of its keys exists. */
  check(exists: boolean, sentMs: number, what: string): void {
    const nowMs = performance.now();
    if (exists) {
      assert.ok(sentMs <= this.goneMs, `lease ${this.id} was gone and is back: ${what}`);
      return;
    }
    const missingMs = this.safeUntilMs - CLOCK_SLACK_MS - nowMs;
    assert.ok(this.revoking || missingMs <= 0, `lease ${this.id} is gone ${missingMs} ms early: ${what}`);
  }

  gone(): void {
    if (this.goneMs === Number.POSITIVE_INFINITY) COUNTS.count(this.revoking ? 'revoked' : 'expired');
    this.goneMs = Math.min(this.goneMs, performance.now());
  }
}

const REQUIRED_EVENTS = ['granted', 'renewed', 'revoked', 'expired', 'checked', 'restarts'];
const COUNTS = new EventCounts();

/** Uses one connection at a time to a random member, until it breaks or is replaced at random. */
class Worker {
  readonly #number: number;
  readonly #cluster: Cluster;
  readonly #prng: Prng;
  readonly #leases: ModelLease[] = [];
  #client: LeaseClient | undefined;
  #renewals: KeepAlives | undefined;
  #granted = 0;

  constructor(number: number, cluster: Cluster, seed: number) {
    this.#number = number;
    this.#cluster = cluster;
    this.#prng = new Prng(seed + number);
  }

  async run(isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      try {
        await this.#step();
      } catch (error) {
        // A wrong response fails the test. Missing responses and errors are expected under faults.
        if (error instanceof assert.AssertionError) throw error;
        COUNTS.count('failed');
        if (!(error instanceof RpcError) || this.#prng.nextBelow(3) === 0) this.#disconnect();
        await pause(20);
      }
    }
    this.#disconnect();
  }

  async #step(): Promise<void> {
    const running = this.#cluster.members.filter(member => member.running);
    this.#client ??= await LeaseClient.connect(this.#pick(running));
    const dice = this.#prng.nextBelow(100);
    if (dice < 45) await this.#renew(this.#client);
    else if (dice < 60) await this.#put(this.#client);
    else if (dice < 75) await this.#check(this.#client);
    else if (dice < 85) await this.#checkKeys(this.#client);
    else if (dice < 86) await this.#revoke(this.#client);
    else if (dice < 89) this.#abandon();
    else if (dice < 90) this.#disconnect();
    else if (dice < 92) await pause(this.#prng.nextBelow(1_200));
    else await pause(this.#prng.nextBelow(60));
    const wanted = this.#leases.filter(({ goneMs }) => goneMs === Number.POSITIVE_INFINITY);
    if (wanted.length < LEASES_PER_WORKER && this.#client !== undefined) await this.#grant(this.#client);
  }

  async #grant(client: LeaseClient): Promise<void> {
    this.#granted += 1;
    const id = BigInt(this.#number * 100_000 + this.#granted);
    const sentMs = performance.now();
    const { ttlSeconds } = await client.grant(id, 1 + this.#prng.nextBelow(2), CALL_DEADLINE_MS);
    this.#leases.push(new ModelLease(id, ttlSeconds, sentMs));
    COUNTS.count('granted');
  }

  /** Renews several leases at once and expects the responses in order. */
  async #renew(client: LeaseClient): Promise<void> {
    const some = this.#recent().filter(({ abandoned }) => this.#prng.nextBelow(20) < (abandoned ? 1 : 14));
    this.#renewals ??= client.keepAlives();
    const renewals = this.#renewals;
    const sentMs = performance.now();
    for (const { id } of some) renewals.send(id);
    for (const lease of some) {
      const response = await renewals.next();
      if (response === undefined) {
        this.#renewals = undefined;
        throw new Error('the stream ended');
      }
      assert.equal(response.id, lease.id, 'responses arrive in request order');
      lease.check(response.ttlSeconds > 0, sentMs, 'renewal');
      if (response.ttlSeconds === 0) {
        lease.gone();
        continue;
      }
      assert.equal(response.ttlSeconds * 1_000, lease.ttlMs);
      lease.safeUntilMs = Math.max(lease.safeUntilMs, sentMs + lease.ttlMs);
      COUNTS.count('renewed');
    }
  }

  async #put(client: LeaseClient): Promise<void> {
    const lease = this.#someLease();
    if (lease === undefined) return;
    const key = `k${lease.id}.${this.#prng.nextBelow(3)}`;
    const sentMs = performance.now();
    try {
      await client.put(key, lease.id, {}, CALL_DEADLINE_MS);
    } catch (error) {
      if (!(error instanceof RpcError) || !error.message.startsWith('5 ')) throw error;
      lease.check(false, sentMs, 'put');
      lease.gone();
      return;
    }
    lease.check(true, sentMs, 'put');
    lease.keys.add(key);
  }

  async #check(client: LeaseClient): Promise<void> {
    const lease = this.#someLease();
    if (lease === undefined) return;
    const sentMs = performance.now();
    const { ttlSeconds, grantedSeconds } = await client.timeToLive(lease.id, CALL_DEADLINE_MS);
    lease.check(grantedSeconds > 0, sentMs, 'time to live');
    if (grantedSeconds === 0) lease.gone();
    // An expired lease still exists until it is revoked.
    else lease.check(ttlSeconds >= 0 || lease.safeUntilMs < performance.now(), sentMs, `${ttlSeconds} s left`);
    COUNTS.count('checked');
  }

  async #checkKeys(client: LeaseClient): Promise<void> {
    const lease = this.#someLease();
    if (lease === undefined) return;
    const wanted = [...lease.keys];
    const sentMs = performance.now();
    const { keys } = await client.keys(`k${lease.id}.`, {}, CALL_DEADLINE_MS);
    if (keys.length > 0) lease.check(true, sentMs, `keys ${keys}`);
    for (const key of wanted) {
      if (!keys.includes(`${key}@${lease.id}`)) lease.check(false, sentMs, `key ${key}`);
    }
    COUNTS.count('checked');
  }

  async #revoke(client: LeaseClient): Promise<void> {
    const lease = this.#someLease();
    if (lease === undefined) return;
    const before = lease.revoking;
    lease.revoking = true;
    const sentMs = performance.now();
    try {
      await client.revoke(lease.id, CALL_DEADLINE_MS);
      lease.check(true, sentMs, 'revocation');
    } catch (error) {
      if (!(error instanceof RpcError) || !error.message.startsWith('5 ')) throw error;
      // Gone before this revocation.
      lease.revoking = before;
      lease.check(false, sentMs, 'revocation');
    }
    lease.gone();
  }

  /** Mostly one of the newest; now and then one that is long gone. */
  #someLease(): ModelLease | undefined {
    const some = this.#prng.nextBelow(5) === 0 ? this.#leases : this.#recent();
    return some.length === 0 ? undefined : this.#pick(some);
  }

  #recent(): ModelLease[] {
    return this.#leases.slice(-LEASES_PER_WORKER - 2);
  }

  #abandon(): void {
    const lease = this.#someLease();
    if (lease !== undefined) lease.abandoned = true;
  }

  #disconnect(): void {
    this.#client?.close();
    this.#client = undefined;
    this.#renewals = undefined;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#prng.nextBelow(items.length)] as T;
  }
}

async function injectFaults(cluster: Cluster, seed: number, isDone: () => boolean): Promise<void> {
  const prng = new Prng(seed);
  while (!isDone()) {
    await pause(prng.nextBelow(900));
    const victims = new Set<ClusterMember>();
    const leader = cluster.leader();
    if (leader !== undefined && prng.nextBelow(2) === 0) victims.add(leader);
    else victims.add(cluster.members[prng.nextBelow(3)] as ClusterMember);
    if (prng.nextBelow(5) === 0) victims.add(cluster.members[prng.nextBelow(3)] as ClusterMember);
    const graceful = prng.nextBelow(4) === 0;
    await Promise.all([...victims].map(member => (graceful ? member.stop() : member.kill())));
    await pause(prng.nextBelow(700));
    await Promise.all([...victims].map(member => member.start()));
    COUNTS.count('restarts', victims.size);
  }
}

test('leases keep their guarantees under random member failures', async context => {
  // Keep almost no log, so that a restarted member loads its leases from a snapshot.
  const log = { snapshotCount: 20, snapshotCatchUpEntries: 2 };
  const cluster = await startTestCluster(context, { electionTimeoutMs: 250, heartbeatIntervalMs: 50, ...log });
  const seed = singleSeed(context);
  const untilMs = performance.now() + RUN_MS;
  const isComplete = () => COUNTS.listMissing(REQUIRED_EVENTS).length === 0;
  const isDone = () => performance.now() > untilMs + (isComplete() ? 0 : HANG_TIMEOUT_MS);
  const clients = Array.from({ length: WORKERS }, (_, number) => new Worker(number + 1, cluster, seed).run(isDone));
  await Promise.all([injectFaults(cluster, seed, isDone), ...clients]);

  const all = await Promise.all(cluster.members.map(member => LeaseClient.connectFor(context, member)));
  const [client] = all as [LeaseClient];
  await eventually(
    () => Promise.all(all.map(each => each.list())),
    lists => lists.flat().length === 0,
  );
  const { revision } = await client.keys('none');
  for (const each of all) {
    const found = await each.keys('k');
    assert.deepEqual(found, { keys: [], revision }, 'nothing outlives its lease');
  }
  const hashes = await Promise.all(all.map(each => each.hashKv(revision)));
  assert.equal(new Set(hashes).size, 1, `hashes at ${revision}: ${hashes}`);
  requireEvents(context, REQUIRED_EVENTS).countAll(COUNTS);
});
