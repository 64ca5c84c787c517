/**
 * Runs a workload on slow drives, and measures how many fsyncs its requests wait for: their latency in virtual time,
 * divided by the duration of an fsync.
 */
import assert from 'node:assert/strict';
import { Prng } from '../../src/base/prng.js';
import { Drive } from '../../src/simulator/blocking-syncs.js';
import type { SimulatedLimits } from '../../src/simulator/cluster.js';
import type { SimulatedMember } from '../../src/simulator/member.js';
import { Method } from '../../src/wire/methods.js';
import { decodeMessage, encodeMessage, type Message } from '../support/messages.js';
import { Caller } from './caller.js';
import { revisionOf } from './history.js';
import { KEY, type LoadFixture, withLoadFixture } from './load-fixture.js';

/** A range of milliseconds, from which each use draws a value. */
type Range = readonly [minMs: number, maxMs: number];

export interface Workload {
  /** The number of clients that wait for each response. They start at different times. */
  readonly clients?: number;
  /** The time from a client's response to its next put; by default, that of a client without a pause. */
  readonly pauseMs?: Range;
  /** The time between two puts of an open loop. */
  readonly openLoopMs?: Range;
  /** The requests that run beside the puts, and are measured in their place. */
  readonly observer?: 'watcher' | 'reader' | 'keep-alive';
  /** Whether each member also gets five Status requests a second. */
  readonly isMonitored?: boolean;
  readonly limits?: SimulatedLimits;
  /** Default 20. */
  readonly syncMs?: number;
  /** How many of the others' fsyncs one of a slow follower takes; default 5.7. */
  readonly slowFollowerSyncs?: number;
  /** Default 256. */
  readonly valueBytes?: number;
}

export interface Setup {
  readonly drives: 'separate' | 'shared';
  /** The members that receive the requests. */
  readonly at: 'leader' | 'all';
  /** The state of one follower from the end of the warm-up on. */
  readonly follower: 'healthy' | 'slow' | 'stopped';
}

export const SYNC_MS = 20;
const WARM_UP_SYNCS = 50;
const MEASURED_SYNCS = 150;
/** Sparse writes need a longer run: for the members to measure their disks, and for enough samples. */
const WARM_UP_PAUSES = 10;
const MEASURED_PAUSES = 50;
const TURNAROUND_MS: Range = [0.2, 1];
const OBSERVER_PAUSE_MS: Range = [5, 50];
const STATUS_INTERVAL_MS = 200;
const LEASE_ID = 7n;

/** Gives each member a slow drive, or all of them the same one. */
export function slowDown({ cluster }: LoadFixture, sharesDrive = false, syncMs = SYNC_MS): void {
  const shared = new Drive(syncMs);
  for (const member of cluster.members) member.drive = sharesDrive ? shared : new Drive(syncMs);
}

/**
 * Returns the waits of the measured requests, in ascending order. Only one follower is in the quorum, so a fault hits
 * each of them in one of two runs. Observers stay away from that follower.
 */
export function measureWaits(workload: Workload, setup: Setup): number[] {
  const options = { limits: { ringBytes: 1 << 20, ...workload.limits } };
  const run = (at: number) => withLoadFixture(fixture => new Run(fixture, workload, setup, at).measure(), options);
  return (setup.follower === 'healthy' ? [0] : [0, 1]).flatMap(run).sort((a, b) => a - b);
}

/** Returns the mean of waits. */
export function meanOf(waits: readonly number[]): number {
  return waits.reduce((sum, each) => sum + each) / waits.length;
}

class Run {
  readonly #fixture: LoadFixture;
  readonly #workload: Workload;
  readonly #setup: Setup;
  readonly #follower: SimulatedMember;
  readonly #syncMs: number;
  readonly #caller: Caller;
  readonly #request: Uint8Array;
  readonly #prng = new Prng(1);
  readonly #waits: number[] = [];
  /** The measured puts by revision, for the watchers. */
  readonly #puts = new Map<bigint, { readonly member: SimulatedMember; readonly sentMs: number }>();
  #phase: 'warm-up' | 'measurement' | 'end' = 'warm-up';
  #inFlight = 0;

  constructor(fixture: LoadFixture, workload: Workload, setup: Setup, followerAt: number) {
    this.#fixture = fixture;
    this.#workload = workload;
    this.#setup = setup;
    this.#follower = fixture.followers[followerAt]!;
    this.#syncMs = workload.syncMs ?? SYNC_MS;
    this.#caller = new Caller(fixture.cluster);
    this.#request = encodeMessage('PutRequest', { key: KEY, value: Buffer.alloc(workload.valueBytes ?? 256) });
  }

  measure(): number[] {
    const fixture = this.#fixture;
    const { pauseMs = TURNAROUND_MS, observer, slowFollowerSyncs = 5.7 } = this.#workload;
    slowDown(fixture, this.#setup.drives === 'shared', this.#syncMs);
    this.#startObserver();
    this.#startWriters();
    fixture.wait(Math.max(WARM_UP_SYNCS * this.#syncMs, WARM_UP_PAUSES * pauseMs[1]));
    if (this.#setup.follower === 'slow') this.#follower.drive = new Drive(slowFollowerSyncs * this.#syncMs);
    if (this.#setup.follower === 'stopped') fixture.cluster.cutPower(this.#follower);
    this.#phase = 'measurement';
    fixture.wait(Math.max(MEASURED_SYNCS * this.#syncMs, MEASURED_PAUSES * pauseMs[1]));
    this.#phase = 'end';
    fixture.until(() => this.#inFlight === 0);
    if (observer === 'watcher') this.#measureEvents();
    assert.equal(fixture.cluster.leader, fixture.leader);
    assert.ok(this.#waits.length >= 10, `only ${this.#waits.length} requests were measured`);
    return this.#waits;
  }

  #startWriters(): void {
    const { clients = 0, pauseMs = TURNAROUND_MS, openLoopMs } = this.#workload;
    if (openLoopMs !== undefined) {
      this.#repeat(openLoopMs, (number, next) => {
        this.#put(this.#chooseMember(number), () => {});
        next();
      });
    }
    for (let client = 0; client < clients; client += 1) {
      // A lone client visits all members. Others stay at one.
      const put = (number: number, next: () => void) =>
        this.#put(this.#chooseMember(clients > 1 ? client : number), next);
      this.#after([0, 2 * this.#syncMs], () => this.#repeat(pauseMs, put));
    }
  }

  #startObserver(): void {
    const fixture = this.#fixture;
    const { members, time } = fixture.cluster;
    const { observer, isMonitored } = this.#workload;
    for (const member of isMonitored ? members : []) {
      time.clock.setInterval(() => fixture.send(member, Method.Status), STATUS_INTERVAL_MS);
    }
    const observed = this.#targets.filter(member => this.#staysHealthy(member));
    const choose = (number: number): SimulatedMember => observed[number % observed.length]!;
    if (observer === 'watcher') {
      for (const member of observed) fixture.watchers.watchAllFrom(member, 1n);
    } else if (observer === 'reader') {
      this.#repeat(OBSERVER_PAUSE_MS, (number, next) => this.#read(choose(number), next));
    } else if (observer === 'keep-alive') {
      const grant = encodeMessage('LeaseGrantRequest', { ID: LEASE_ID, TTL: 60n });
      assert.equal(fixture.request(fixture.leader, Method.LeaseGrant, grant), 'ok');
      this.#repeat(OBSERVER_PAUSE_MS, (number, next) => this.#renew(choose(number), next));
    }
  }

  /** Calls `send` until the end of the run, each time after a pause that begins when `send` calls `next`. */
  #repeat(pauseMs: Range, send: (number: number, next: () => void) => void, number = 0): void {
    if (this.#phase !== 'end') send(number, () => this.#after(pauseMs, () => this.#repeat(pauseMs, send, number + 1)));
  }

  #after([minMs, maxMs]: Range, work: () => void): void {
    this.#fixture.cluster.time.after(minMs + this.#prng.nextFloat() * (maxMs - minMs), work);
  }

  get #targets(): SimulatedMember[] {
    return this.#setup.at === 'leader' ? [this.#fixture.leader] : this.#fixture.cluster.up;
  }

  #chooseMember(number: number): SimulatedMember {
    const targets = this.#targets;
    return targets[number % targets.length]!;
  }

  #put(member: SimulatedMember, next: () => void): void {
    const sentMs = this.#fixture.cluster.time.nowMs;
    const { observer } = this.#workload;
    const isWatched = observer === 'watcher' && this.#phase === 'measurement' && this.#staysHealthy(member);
    const { onResponse, onError } = this.#begin(member, next, observer === undefined);
    const record = (reply: Uint8Array): void => {
      if (isWatched) this.#puts.set(revisionOf(decodeMessage('PutResponse', reply)), { member, sentMs });
      assert.ok(this.#fixture.cluster.time.nowMs - sentMs >= this.#syncMs, 'no response precedes its fsync');
      onResponse();
    };
    this.#caller.send(member, Method.KvPut, this.#request, { onResponse: record, onError });
  }

  #read(member: SimulatedMember, next: () => void): void {
    const request = encodeMessage('RangeRequest', { key: KEY });
    this.#caller.send(member, Method.KvRange, request, this.#begin(member, next));
  }

  #renew(member: SimulatedMember, next: () => void): void {
    const { onResponse, onError } = this.#begin(member, next);
    const waiter = { received: () => {}, ended: (code: number) => (code === 0 ? onResponse() : onError(code)) };
    const stream = member.port.openStream(Method.LeaseKeepAlive, false, waiter, undefined, true);
    member.port.send(stream, encodeMessage('LeaseKeepAliveRequest', { ID: LEASE_ID }));
    member.port.halfClose(stream);
  }

  #staysHealthy(member: SimulatedMember): boolean {
    return this.#setup.follower === 'healthy' || member !== this.#follower;
  }

  /** Counts a request that is sent now, and returns its callbacks. */
  #begin(member: SimulatedMember, next: () => void, isOfMeasuredKind = true) {
    const { time } = this.#fixture.cluster;
    const isMeasured = isOfMeasuredKind && this.#phase === 'measurement';
    const sentMs = time.nowMs;
    const end = (): void => {
      this.#inFlight -= 1;
      next();
    };
    this.#inFlight += 1;
    return {
      onResponse: (): void => {
        if (isMeasured) this.#waits.push((time.nowMs - sentMs) / this.#syncMs);
        end();
      },
      onError: (code: number): void => {
        assert.ok(!member.isUp, `a request failed with code ${code}`);
        end();
      },
    };
  }

  /** Measures the time from each put to its event at the same member. */
  #measureEvents(): void {
    this.#fixture.wait(WARM_UP_SYNCS * this.#syncMs);
    for (const { member, messages } of this.#fixture.watchers.watched) {
      for (const { atMs, response } of messages) {
        for (const { kv } of response.events as Message[]) {
          const put = this.#puts.get((kv as Message).mod_revision as bigint);
          if (put?.member.identity.name === member) this.#waits.push((atMs - put.sentMs) / this.#syncMs);
        }
      }
    }
    assert.equal(this.#waits.length, this.#puts.size, 'each put has one event');
  }
}
