/** Clients that use leases: keys that exist while their lease is renewed, and a mutually exclusive lock. */
import type { Prng } from '../../src/base/prng.js';
import type { SimulatedCluster } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import type { Caller } from './caller.js';
import { type LeaseRecord, type LockHold, latin, Violation } from './history.js';

/** A client gives up after polling this many times for the lock. */
const MAX_LOCK_POLLS = 40;
/** Lease ids are signed 64-bit integers. These ranges set the sign bit of neither, either or both of their halves. */
const FIRST_LEASE_IDS = [1_000_001n, -2_000_001n, 0x7123_4567_8000_0000n, -0x7123_4567_f000_0000n] as const;

export class LeaseClients {
  readonly leases: LeaseRecord[] = [];
  readonly held: LockHold[] = [];
  /** The leases as they were at the end of each earlier epoch. */
  readonly earlierLeases: LeaseRecord[][] = [];
  readonly #cluster: SimulatedCluster;
  readonly #caller: Caller;
  readonly #prng: Prng;

  constructor(cluster: SimulatedCluster, caller: Caller, prng: Prng) {
    this.#cluster = cluster;
    this.#caller = caller;
    this.#prng = prng;
  }

  /**
   * Call before requesting a checkpoint. The result, called with the response, returns each lease's minimum time
   * left.
   */
  beginCheckpoint(): () => Map<bigint, number> {
    const deadlines = this.leases.map(({ id, notBeforeMs }) => [id, notBeforeMs] as const);
    return () => new Map(deadlines.map(([id, notBeforeMs]) => [id, notBeforeMs - this.#caller.timeline.nowMs]));
  }

  /** Records that a restore, requested at `requestedMs`, reset the leases to their time left at the checkpoint. */
  restored(timesLeft: ReadonlyMap<bigint, number>, requestedMs: number): void {
    this.earlierLeases.push(this.leases.map(lease => ({ ...lease })));
    // The checkpoint has whole milliseconds.
    for (const lease of this.leases) lease.notBeforeMs = requestedMs + (timesLeft.get(lease.id) ?? 0) - 1;
  }

  /** Call before requesting a clock jump. Call the result with the leases that the jump has renewed and expired. */
  beginJump(): (renewed: readonly bigint[], expired: readonly bigint[]) => void {
    const { time, clockOffset } = this.#cluster;
    const [requestedMs, offsetMs] = [time.nowMs, clockOffset.ms];
    const deadlines = this.leases.map(lease => [lease, lease.notBeforeMs] as const);
    return (renewed, expired) => {
      // A lease that may have expired before the jump is not renewed.
      for (const [lease, notBeforeMs] of deadlines) {
        if (!renewed.includes(lease.id) || notBeforeMs <= time.nowMs + offsetMs) continue;
        lease.notBeforeMs = Math.max(lease.notBeforeMs, requestedMs + clockOffset.ms + lease.ttlMs);
      }
      const early = this.leases.find(
        ({ id, revoked, notBeforeMs }) => expired.includes(id) && !revoked && notBeforeMs > this.#caller.timeline.nowMs,
      );
      if (early !== undefined) throw new Violation('leases', `a clock jump expired ${early.key} early`);
    };
  }

  /** Puts a key with a lease, renews the lease a few times, and then revokes it or lets it expire. */
  lease(member: SimulatedMember, ended: () => void): void {
    const attach = (lease: LeaseRecord): void => {
      const onResponse = (): void => {
        ended();
        this.#renew(lease, this.#prng.nextBelow(4));
      };
      const request = { key: Buffer.from(lease.key), value: Buffer.from('leased'), lease: lease.id };
      this.#caller.call(member, 'Put', request, { onResponse, onError: ended });
    };
    this.#grant(member, 'lease-', attach, ended);
  }

  revoke(member: SimulatedMember, lease: LeaseRecord): void {
    lease.revoked = true;
    this.#caller.send(member, Method.LeaseRevoke, encodeMessage('LeaseRevokeRequest', { ID: lease.id }));
  }

  /** Waits for the lock, holds it for a while and releases it. The lease may expire first. */
  lock(member: SimulatedMember, ended: () => void): void {
    const enter = (lease: LeaseRecord): void => {
      const key = Buffer.from(lease.key);
      const request = {
        compare: [{ key, target: 1, result: 0, create_revision: 0n }],
        success: [{ request_put: { key, value: Buffer.from('waits'), lease: lease.id } }],
      };
      this.#caller.call(member, 'Txn', request, {
        onResponse: () => this.#await(lease, MAX_LOCK_POLLS),
        onError: () => {},
      });
      ended();
    };
    this.#grant(member, 'mutex-', enter, ended);
  }

  #grant(member: SimulatedMember, prefix: string, granted: (lease: LeaseRecord) => void, ended: () => void) {
    const { length } = this.leases;
    const id = FIRST_LEASE_IDS[length % FIRST_LEASE_IDS.length]! + BigInt(length);
    const ttlMs = (2 + this.#prng.nextBelow(4)) * 1_000;
    const lease: LeaseRecord = { id, key: `${prefix}${1_000_001 + length}`, ttlMs, notBeforeMs: 0, revoked: false };
    this.leases.push(lease);
    const request = encodeMessage('LeaseGrantRequest', { TTL: BigInt(ttlMs / 1_000), ID: id });
    const extend = this.#beginRenewal(lease);
    const onResponse = (): void => {
      extend();
      granted(lease);
    };
    this.#caller.send(member, Method.LeaseGrant, request, { onResponse, onError: ended });
  }

  /** Call before a grant or renewal, and call the result when it succeeds. A concurrent restore may have undone it. */
  #beginRenewal(lease: LeaseRecord): () => void {
    const { timeline } = this.#caller;
    const [requestedMs, isSameEpoch] = [timeline.nowMs, timeline.mark()];
    return () => {
      if (isSameEpoch()) lease.notBeforeMs = Math.max(lease.notBeforeMs, requestedMs + lease.ttlMs);
    };
  }

  /** Polls until the lease's key is the oldest one, which holds the lock. */
  #await(lease: LeaseRecord, pollsLeft: number): void {
    const { time } = this.#cluster;
    const { timeline } = this.#caller;
    const isSameEpoch = timeline.mark();
    const member = this.#pickMember();
    const retry = (): void => {
      if (pollsLeft > 0 && timeline.nowMs < lease.notBeforeMs) time.after(50, () => this.#await(lease, pollsLeft - 1));
    };
    if (member === undefined) {
      retry();
      return;
    }
    const range = { key: Buffer.from('mutex-'), range_end: Buffer.from('mutex.'), limit: 1n };
    const onResponse = ({ kvs }: Message): void => {
      const [first] = kvs as Message[];
      if (first === undefined || latin(first.key) !== lease.key || !isSameEpoch()) {
        retry();
        return;
      }
      const held: LockHold = {
        by: lease.key,
        epoch: timeline.epoch,
        fromMs: timeline.nowMs,
        untilMs: lease.notBeforeMs,
      };
      this.held.push(held);
      time.after(this.#prng.nextBelow(2_000), () => {
        held.untilMs = Math.min(held.untilMs, timeline.nowMs);
        lease.revoked = true;
        const at = this.#pickMember();
        if (at !== undefined) this.#caller.call(at, 'DeleteRange', { key: Buffer.from(lease.key) });
      });
    };
    const request = { ...range, sort_order: 1, sort_target: 2 };
    this.#caller.call(member, 'Range', request, { onResponse, onError: retry });
  }

  #renew(lease: LeaseRecord, times: number): void {
    const { time } = this.#cluster;
    time.after(this.#prng.nextBelow(lease.ttlMs), () => {
      const member = this.#pickMember();
      if (member === undefined) return;
      if (times === 0) {
        if (this.#prng.nextBelow(2) !== 0) this.revoke(member, lease);
        return;
      }
      const extend = this.#beginRenewal(lease);
      const received = (body: Uint8Array): void => {
        const { TTL } = decodeMessage('LeaseKeepAliveResponse', body.slice());
        if ((TTL as bigint) <= 0n) return;
        extend();
        this.#renew(lease, times - 1);
      };
      const waiter = { received, ended: () => {} };
      const stream = member.port.openStream(Method.LeaseKeepAlive, false, waiter, undefined, true);
      if (stream === -1) return;
      member.port.send(stream, encodeMessage('LeaseKeepAliveRequest', { ID: lease.id }));
      member.port.halfClose(stream);
    });
  }

  #pickMember(): SimulatedMember | undefined {
    const { up } = this.#cluster;
    return up[this.#prng.nextBelow(Math.max(1, up.length))];
  }
}
