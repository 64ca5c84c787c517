/**
 * Seeded programs of lease requests, writes, clock steps and leader changes, checked against a naive model. One member
 * is the leader and revokes due leases. Another applies the same log without producing responses, and crashes at
 * random.
 *
 * Invariants: V10 keys and leases reference each other; L1 no lease is due early; L2 a promotion never shortens a
 * lease; L4 a revocation deletes all keys in one revision; L5 a key has one lease; L6 an expired lease is not renewed;
 * S9 both members have the same state.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { etcdErrorName } from '../../../src/wire/errors.js';
import { InternalField } from '../../../src/wire/internal.js';
import { encode } from '../../../src/wire/schema.js';
import { compact, put, remove, revisionOf, run, txn } from '../../support/kv-requests.js';
import { applyEntry, KvSubject } from '../../support/kv-subject.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';
import type { Message } from '../../support/messages.js';
import { EventCounts, requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

const SEEDS = seeds(10, 200);
const STEPS = 250;
const EXTEND_MS = 1_000;
const SCAN_INTERVAL_MS = 500;
const LEASE_IDS = [1n, 2n, 3n, -4n, 5n] as const;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'] as const;

interface ModelLease {
  readonly ttlSeconds: number;
  remainingSeconds: number;
  expiryMs: number;
}

class Run {
  readonly events = new EventCounts();
  readonly #prng: Prng;
  readonly #subject = new KvSubject(new MemoryStateStore());
  readonly #follower = new KvSubject(new MemoryStateStore());
  readonly #leases = new Map<bigint, ModelLease>();
  /** Key -> lease, 0n for none. */
  readonly #keys = new Map<string, bigint>();
  /** When each lease was last returned by dueRevocations(). */
  readonly #revocationProposedMs = new Map<bigint, number>();
  #revision = 1;
  #nowMs = 0;
  /** When dueRevocations() last returned a lease. */
  #lastScanMs = Number.NEGATIVE_INFINITY;
  #isLeader = false;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
  }

  step(): void {
    const roll = this.#prng.nextBelow(100);
    if (roll < 12) this.#grant();
    else if (roll < 40) this.#put();
    else if (roll < 48) this.#delete();
    else if (roll < 56) this.#txn();
    else if (roll < 62) this.#revoke(this.#pick(LEASE_IDS), 'requested');
    else if (roll < 76) this.#advanceTime();
    else if (roll < 84) this.#renew();
    else if (roll < 88) this.#checkpoint();
    else if (roll < 93) this.#changeLeader();
    else if (roll < 97) this.#restartFollower();
    else compact(this.#subject, this.#revision - this.#prng.nextBelow(3));
    this.#subject.applier.background(3);
    this.#compare();
  }

  #grant(): void {
    const ID = this.#pick(LEASE_IDS);
    const seconds = this.#prng.nextBelow(12);
    const body = encode('etcdserverpb.LeaseGrantRequest', { ID, TTL: BigInt(seconds) });
    const reply = this.#subject.propose(InternalField.LeaseGrant, body);
    assert.ok(reply !== undefined);
    if (this.#leases.has(ID)) {
      assert.equal('error' in reply && etcdErrorName(reply.error), 'LeaseExist');
      return;
    }
    assert.ok('ok' in reply);
    const ttlSeconds = Math.max(seconds, 2);
    const expiryMs = this.#isLeader ? this.#nowMs + ttlSeconds * 1_000 : Number.POSITIVE_INFINITY;
    this.#leases.set(ID, { ttlSeconds, remainingSeconds: 0, expiryMs });
  }

  #put(): void {
    const key = this.#pick(KEYS);
    if (this.#prng.nextBelow(5) === 0) {
      const response = run(this.#subject, put(key, 'kept', { ignore_lease: true }));
      if (this.#keys.has(key)) this.#expectNewRevision(response);
      else assert.equal(response, 'KeyNotFound');
      return;
    }
    const lease = this.#randomLease();
    const response = run(this.#subject, put(key, 'v', { lease }));
    if (lease !== 0n && !this.#leases.has(lease)) {
      assert.equal(response, 'LeaseNotFound');
      return;
    }
    this.#expectNewRevision(response);
    this.#keys.set(key, lease);
  }

  #delete(): void {
    const [from, to] = [this.#pick(KEYS), this.#pick([...KEYS, 'z'])];
    const deleted = [...this.#keys.keys()].filter(key => key >= from && key < to);
    const response = run(this.#subject, remove(from, to));
    if (deleted.length > 0) this.#expectNewRevision(response);
    for (const key of deleted) this.#keys.delete(key);
  }

  /** Runs a transaction with a delete and two puts. It has no effect if a put uses an unknown lease. */
  #txn(): void {
    const unused = [...KEYS];
    const [first, second, third] = [0, 1, 2].map(() => unused.splice(this.#prng.nextBelow(unused.length), 1)[0]!);
    const [lease, other] = [this.#randomLease(), this.#randomLease()];
    const ops: Message[] = [remove(first!), put(second!, 'v', { lease }), txn([put(third!, 'v', { lease: other })])];
    const response = run(this.#subject, txn(ops));
    if ([lease, other].some(id => id !== 0n && !this.#leases.has(id))) {
      assert.equal(response, 'LeaseNotFound');
      return;
    }
    this.#expectNewRevision(response);
    this.#keys.delete(first!);
    this.#keys.set(second!, lease);
    this.#keys.set(third!, other);
  }

  #revoke(ID: bigint, cause: 'requested' | 'due'): void {
    const reply = this.#subject.propose(InternalField.LeaseRevoke, encode('etcdserverpb.LeaseRevokeRequest', { ID }));
    assert.ok(reply !== undefined);
    if (!this.#leases.has(ID)) {
      assert.equal('error' in reply && etcdErrorName(reply.error), 'LeaseNotFound', cause);
      return;
    }
    assert.ok('ok' in reply);
    const deleted = [...this.#keys].filter(([, lease]) => lease === ID).map(([key]) => key);
    if (deleted.length > 0) this.#revision += 1;
    for (const key of deleted) this.#keys.delete(key);
    this.events.count(cause === 'due' ? 'keys expired' : 'keys revoked', deleted.length);
    this.#leases.delete(ID);
    this.#revocationProposedMs.delete(ID);
  }

  /** Advances time, compares the due leases with the model, and revokes most of them. */
  #advanceTime(): void {
    this.#nowMs += this.#prng.nextBelow(4) === 0 ? this.#prng.nextBelow(6_000) : 500 + this.#prng.nextBelow(900);
    const { lessor } = this.#subject.applier;
    lessor.advance(this.#nowMs);
    lessor.confirmExpiries(this.#nowMs);
    const isScanDue = this.#nowMs - this.#lastScanMs >= SCAN_INTERVAL_MS;
    const expected = [...this.#leases]
      .filter(([id, { expiryMs }]) => (this.#revocationProposedMs.get(id) ?? expiryMs - 3_000) + 3_000 <= this.#nowMs)
      .map(([id]) => id);
    const due = lessor.dueRevocations();
    assert.deepEqual([...due].sort(), isScanDue ? expected.sort() : []);
    if (due.length > 0) this.#lastScanMs = this.#nowMs;
    for (const id of due) {
      assert.ok(this.#isLeader && this.#leases.get(id)!.expiryMs <= this.#nowMs, 'L1, L7');
      this.#revocationProposedMs.set(id, this.#nowMs);
      if (this.#prng.nextBelow(3) > 0) this.#revoke(id, 'due');
    }
  }

  #renew(): void {
    const id = this.#pick(LEASE_IDS);
    if (!this.#isLeader) return;
    const lease = this.#leases.get(id);
    const renewed = this.#subject.applier.lessor.renew(id);
    if (lease === undefined) assert.equal(renewed, 'unknown');
    else if (lease.expiryMs <= this.#nowMs) assert.equal(renewed, 'expired');
    else {
      const { ttlSeconds, remainingSeconds } = lease;
      assert.deepEqual(renewed, { ttlSeconds, clearsCheckpoint: remainingSeconds > 0 });
      lease.expiryMs = this.#nowMs + ttlSeconds * 1_000;
      this.events.count(remainingSeconds > 0 ? 'renewals after a checkpoint' : 'renewals');
      if (remainingSeconds > 0) this.#checkpoint(id, 0);
    }
  }

  #checkpoint(ID: bigint = this.#pick(LEASE_IDS), seconds = this.#prng.nextBelow(3)): void {
    const checkpoints = [{ ID, remaining_TTL: BigInt(seconds) }];
    this.#subject.propose(
      InternalField.LeaseCheckpoint,
      encode('etcdserverpb.LeaseCheckpointRequest', { checkpoints }),
    );
    const lease = this.#leases.get(ID);
    if (lease === undefined) return;
    lease.remainingSeconds = seconds;
    const fullMs = this.#nowMs + lease.ttlSeconds * 1_000;
    const cleared = this.#isLeader && seconds === 0 && lease.expiryMs > this.#nowMs;
    if (cleared && lease.expiryMs < fullMs) lease.expiryMs = fullMs;
  }

  #changeLeader(): void {
    this.#isLeader = this.#prng.nextBelow(3) > 0;
    const { lessor } = this.#subject.applier;
    if (this.#isLeader) lessor.promote(EXTEND_MS);
    else lessor.demote();
    if (this.#isLeader) this.events.count('leases at a promotion', this.#leases.size);
    this.#revocationProposedMs.clear();
    for (const lease of this.#leases.values()) {
      const seconds = lease.remainingSeconds > 0 ? lease.remainingSeconds : lease.ttlSeconds;
      lease.expiryMs = this.#isLeader ? this.#nowMs + seconds * 1_000 + EXTEND_MS : Number.POSITIVE_INFINITY;
    }
  }

  #restartFollower(): void {
    if (this.#prng.nextBelow(2) === 0) this.#follower.store.commit();
    this.#follower.restart(this.#follower.store.crash());
  }

  #expectNewRevision(response: Message | string): void {
    assert.equal(typeof response, 'object', String(response));
    this.#revision += 1;
    assert.equal(revisionOf(response), this.#revision);
  }

  #compare(): void {
    const { log } = this.#subject;
    for (const entry of log.slice(this.#follower.log.length)) {
      this.#follower.log.push(entry);
      applyEntry(this.#follower.applier, entry, false);
    }
    for (const { applier } of [this.#subject, this.#follower]) {
      const { lessor, mvcc } = applier;
      lessor.check();
      assert.equal(applier.currentRevision, this.#revision);
      assert.deepEqual(lessor.list().sort(), [...this.#leases.keys()].sort());
      for (const id of LEASE_IDS) {
        const found = lessor.slotsOf(id).map(slot => Buffer.from(mvcc.index.table.key(slot)).toString());
        const expected = [...this.#keys].filter(([, lease]) => lease === id).map(([key]) => key);
        assert.deepEqual(found.sort(), expected.sort());
      }
    }
    if (!this.#isLeader) return;
    for (const [id, { expiryMs, ttlSeconds }] of this.#leases) {
      const found = this.#subject.applier.lessor.timeToLive(id);
      assert.equal(found?.grantedSeconds, ttlSeconds);
      assert.equal(found.remainingSeconds, Math.max(-1, Math.trunc((expiryMs - this.#nowMs) / 1_000)) + 0);
    }
  }

  /** Restarts the follower once more and checks that both members have the same records and leases. */
  finish(): void {
    this.#restartFollower();
    this.#subject.settle();
    this.#follower.settle();
    assert.deepEqual(this.#follower.hash(0), this.#subject.hash(0));
    assert.deepEqual(this.#follower.store.list('lease'), this.#subject.store.list('lease'));
  }

  #randomLease(): bigint {
    return this.#prng.nextBelow(3) === 0 ? 0n : this.#pick(LEASE_IDS);
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#prng.nextBelow(items.length)]!;
  }
}

test(`leases, attached keys and expiries match the model in ${SEEDS.length} random programs`, t => {
  const events = requireEvents(t, [
    'keys expired',
    'keys revoked',
    'renewals',
    'renewals after a checkpoint',
    'leases at a promotion',
  ]);
  for (const seed of SEEDS) {
    const program = new Run(seed);
    for (let step = 0; step < STEPS; step += 1) {
      try {
        program.step();
      } catch (error) {
        throw new Error(`seed ${seed}, step ${step}: ${(error as Error).message}`, { cause: error });
      }
    }
    program.finish();
    events.countAll(program.events);
  }
});
