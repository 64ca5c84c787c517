/**
 * Tests for lease renewals and TimeToLive without a cluster. The test fakes the other components and decides which
 * member is the leader, which read is confirmed, and which peer call succeeds, fails or is lost.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { AuthStore } from '../../../src/member/auth/auth-store.js';
import { KeyPermissions } from '../../../src/member/auth/key-permissions.js';
import { LeaseCalls } from '../../../src/member/calls/lease.js';
import { Principals } from '../../../src/member/calls/principals.js';
import { Lessor } from '../../../src/member/lease/lessor.js';
import type { OpenMember } from '../../../src/member/open.js';
import type { PeerLinks } from '../../../src/member/peer-links.js';
import { PeerCalls, PeerRequest } from '../../../src/member/pending/peer-calls.js';
import type { Read, Reads } from '../../../src/member/pending/reads.js';
import { MetricCells } from '../../../src/transport/metric-cells.js';
import { EtcdErrorCode, etcdErrorName } from '../../../src/wire/errors.js';
import { ResponseHeaderTemplate } from '../../../src/wire/header.js';
import { Method } from '../../../src/wire/methods.js';
import { MemoryStateStore } from '../../support/memory-state-store.js';
import { decodeMessage, encodeMessage } from '../../support/messages.js';
import { RecordingCalls } from '../../support/open-calls.js';

const CALL_TIMEOUT_MS = 1_000;
const REQUEST_TIMEOUT_MS = 7_000;
const ELECTION_TIMEOUT_MS = 1_000;
const [NO_LEADER, SELF, OTHER] = [0n, 1n, 2n];

interface SentCall {
  readonly to: bigint;
  readonly method: number;
  readonly id: number;
  readonly payload: Uint8Array;
}

class Fixture {
  readonly lessor = new Lessor({ storage: new MemoryStateStore(), minimumTtlSeconds: 2, checkpointPersist: true });
  readonly raft = { leader: NO_LEADER, isLeader: false, term: 3 };
  readonly reads: Read[] = [];
  readonly sent: SentCall[] = [];
  readonly replied: string[] = [];
  readonly cleared: bigint[] = [];
  readonly calls: PeerCalls;
  readonly clients = new RecordingCalls(bytes => this.#describe(bytes));
  readonly leases: LeaseCalls;
  nowMs = 0;
  readonly #peers: PeerLinks;

  readonly auth = new AuthStore(new MemoryStateStore(), 300);
  readonly permissions = new KeyPermissions(this.auth, { keysOf: () => [] });

  constructor() {
    const peers = {
      sendCall: (to: bigint, method: number, id: number, payload: Uint8Array) =>
        this.sent.push({ to, method, id, payload: payload.slice() }),
      sendReply: (to: bigint, id: number, code: EtcdErrorCode | 0, payload: Uint8Array) =>
        this.replied.push(`${to} #${id} ${code === 0 ? Buffer.from(payload).toString('hex') : etcdErrorName(code)}`),
    } as unknown as PeerLinks;
    this.#peers = peers;
    this.calls = new PeerCalls(peers, 1, CALL_TIMEOUT_MS);
    this.leases = new LeaseCalls({
      calls: this.calls,
      reads: this.confirmations as unknown as Reads,
      open: {
        boot: { settings: { electionTimeoutMs: ELECTION_TIMEOUT_MS } },
        cells: new MetricCells(),
        raft: this.raft,
        state: { applier: { lessor: this.lessor, currentRevision: 1 } },
      } as unknown as OpenMember,
      header: new ResponseHeaderTemplate(9n, SELF),
      principals: new Principals(() => ({ auth: this.auth, permissions: this.permissions })),
      clearCheckpoint: id => this.cleared.push(id),
    });
  }

  readonly confirmations = {
    leaderConfirmedMs: Number.NEGATIVE_INFINITY,
    add: (read: Read) => void this.reads.push(read),
  };

  setLeader(leader: bigint): void {
    this.raft.leader = leader;
    this.raft.isLeader = leader === SELF;
    if (this.raft.isLeader && !this.lessor.isPrimary) this.lessor.promote(0);
    else if (!this.raft.isLeader && this.lessor.isPrimary) this.lessor.demote();
    this.calls.leaderChanged(leader);
  }

  /** Runs a turn at `nowMs`. */
  turn(nowMs: number): void {
    this.nowMs = nowMs;
    this.lessor.advance(nowMs);
    this.calls.tick(nowMs);
    this.leases.tick(nowMs, REQUEST_TIMEOUT_MS);
    this.leases.offer(nowMs);
  }

  /** Runs a turn and confirms all pending reads. */
  confirmed(nowMs: number): void {
    this.turn(nowMs);
    for (const read of this.reads.splice(0)) read.confirmed();
  }

  /** Opens a LeaseKeepAlive stream. */
  open(streamId: number): void {
    this.leases.open(this.clients.make(streamId));
  }

  keepAlive(streamId: number, ...ids: bigint[]): void {
    const handler = this.clients.get(streamId)?.handler;
    for (const ID of ids) handler?.message?.(encodeMessage('LeaseKeepAliveRequest', { ID }), this.nowMs);
  }

  timeToLive(requestId: number, ID: bigint): void {
    this.leases.timeToLive(this.clients.make(requestId), encodeMessage('LeaseTimeToLiveRequest', { ID }), this.nowMs);
  }

  /** Delivers a request from another member. */
  peerCall(callId: number, method: number, payload: Uint8Array): void {
    this.leases.peerCall(new PeerRequest(this.#peers, OTHER, callId), method, payload);
  }

  /** Delivers the leader's response to the latest peer call. */
  respond(...ttls: bigint[]): void {
    const { id, to } = this.sent.at(-1) ?? assert.fail('no peer call was sent');
    const payload = new BigInt64Array(ttls);
    this.calls.reply(to, id, 0, new Uint8Array(payload.buffer));
  }

  respondNotLeader(): void {
    const { id, to } = this.sent.at(-1) ?? assert.fail('no peer call was sent');
    this.calls.reply(to, id, EtcdErrorCode.NotLeader, new Uint8Array(0));
  }

  /** Returns the responses that clients received since the last call. */
  takeResponses(): string[] {
    return this.clients.told();
  }

  #describe(bytes: Uint8Array): string {
    const { ID, TTL, grantedTTL } = decodeMessage('LeaseTimeToLiveResponse', bytes);
    return grantedTTL === 0n ? `${ID}=${TTL}` : `${ID} ${TTL}/${grantedTTL}`;
  }
}

function requestedIds({ payload }: SentCall): bigint[] {
  return [...new BigInt64Array(payload.slice().buffer)];
}

test('keep-alive responses keep their order while one waits for a revocation, and other streams continue', () => {
  const fixture = new Fixture();
  fixture.setLeader(SELF);
  fixture.lessor.grant(5n, 2n);
  fixture.lessor.grant(6n, 60n);
  for (const id of [1, 2]) fixture.open(id);
  fixture.nowMs = 3_000;
  fixture.keepAlive(1, 5n, 6n);
  fixture.keepAlive(2, 6n);
  fixture.confirmed(3_000);
  assert.deepEqual(fixture.takeResponses(), ['2: 6=60']);
  fixture.keepAlive(1, 99n);
  fixture.confirmed(3_050);
  assert.deepEqual(fixture.takeResponses(), [], 'a later renewal must not overtake');
  fixture.confirmed(3_150);
  assert.deepEqual(fixture.takeResponses(), []);
  fixture.lessor.remove(5n);
  fixture.confirmed(3_260);
  assert.deepEqual(fixture.takeResponses(), ['1: 5=0', '1: 6=60', '1: 99=0']);
});

test('a recently confirmed leader renews known leases without a ReadIndex', () => {
  const fixture = new Fixture();
  fixture.setLeader(SELF);
  fixture.lessor.grant(5n, 60n);
  fixture.open(1);
  fixture.confirmations.leaderConfirmedMs = 1_000;
  fixture.nowMs = 1_499;
  fixture.keepAlive(1, 5n);
  fixture.turn(1_499);
  assert.deepEqual([fixture.takeResponses(), fixture.reads.length], [['1: 5=60'], 0]);
  fixture.keepAlive(1, 5n, 6n);
  fixture.turn(1_499);
  assert.deepEqual([fixture.takeResponses(), fixture.reads.length], [[], 1], 'the grant of 6 may be in flight');
  fixture.confirmed(1_499);
  assert.deepEqual(fixture.takeResponses(), ['1: 5=60', '1: 6=0']);
  fixture.keepAlive(1, 5n);
  fixture.turn(1_500);
  assert.deepEqual([fixture.takeResponses(), fixture.reads.length], [[], 1], 'there may be another leader');
});

test('a follower retries a lost renewal round in order, before later renewals', () => {
  const fixture = new Fixture();
  fixture.setLeader(OTHER);
  fixture.open(1);
  fixture.keepAlive(1, 5n, 6n);
  fixture.turn(0);
  fixture.keepAlive(1, 7n);
  fixture.turn(10);
  assert.deepEqual(fixture.sent.map(requestedIds), [[5n, 6n]], 'one round at a time');
  fixture.turn(CALL_TIMEOUT_MS);
  const [first, copy] = fixture.sent as [SentCall, SentCall];
  assert.deepEqual(copy, first, 'a response to either request must count');
  fixture.respond(60n, 0n);
  fixture.turn(CALL_TIMEOUT_MS + 1);
  fixture.calls.reply(copy.to, copy.id, 0, new Uint8Array(16));
  fixture.respond(30n);
  assert.deepEqual(fixture.takeResponses(), ['1: 5=60', '1: 6=0', '1: 7=30']);
  fixture.clients.get(1)?.handler?.halfClose?.();
  assert.deepEqual(fixture.takeResponses(), ['1: end']);
});

test('lease requests are retried only after a delay when the peer responds NotLeader', () => {
  const fixture = new Fixture();
  fixture.setLeader(OTHER);
  fixture.open(1);
  fixture.keepAlive(1, 5n);
  fixture.timeToLive(2, 5n);
  fixture.turn(0);
  assert.equal(fixture.sent.length, 2);
  fixture.respondNotLeader();
  for (const nowMs of [1, 50, 99]) fixture.turn(nowMs);
  assert.equal(fixture.sent.length, 2);
  fixture.turn(100);
  assert.equal(fixture.sent.length, 3);
  fixture.setLeader(SELF);
  fixture.lessor.grant(5n, 60n);
  fixture.confirmed(101);
  assert.deepEqual(fixture.takeResponses().sort(), ['1: 5=60', '2: 5 60/60']);
});

test('a renewal confirmed after leadership was lost has no effect and is forwarded to the next leader', () => {
  const fixture = new Fixture();
  fixture.lessor.grant(5n, 60n);
  fixture.setLeader(SELF);
  fixture.open(1);
  fixture.keepAlive(1, 5n);
  fixture.timeToLive(2, 5n);
  fixture.turn(0);
  fixture.setLeader(OTHER);
  for (const read of fixture.reads.splice(0)) read.confirmed();
  assert.deepEqual(fixture.takeResponses(), []);
  fixture.turn(10);
  assert.deepEqual(
    fixture.sent.map(({ to, method }) => [to, method]),
    [
      [OTHER, Method.LeaseKeepAlive],
      [OTHER, Method.LeaseTimeToLive],
    ],
  );
});

test('a forwarded lease request gets NotLeader if this member is not the leader on arrival or confirmation', () => {
  const fixture = new Fixture();
  fixture.lessor.grant(5n, 60n);
  const ids = new Uint8Array(new BigInt64Array([5n, 6n]).buffer);
  fixture.peerCall(7, Method.LeaseKeepAlive, ids);
  fixture.setLeader(SELF);
  fixture.peerCall(8, Method.KvPut, ids);
  fixture.peerCall(9, Method.LeaseKeepAlive, ids);
  fixture.confirmed(0);
  fixture.peerCall(10, Method.LeaseKeepAlive, ids);
  fixture.setLeader(OTHER);
  fixture.confirmed(1);
  assert.deepEqual(fixture.replied, [
    '2 #7 NotLeader',
    '2 #8 NotLeader',
    '2 #9 3c000000000000000000000000000000',
    '2 #10 NotLeader',
  ]);
});

test('a renewal of a lease with a checkpoint gets its response once the checkpoint is cleared', () => {
  const fixture = new Fixture();
  fixture.setLeader(SELF);
  fixture.lessor.grant(5n, 600n);
  fixture.lessor.checkpoint(5n, 400);
  fixture.open(1);
  fixture.keepAlive(1, 5n);
  fixture.confirmed(0);
  assert.deepEqual([fixture.cleared, fixture.takeResponses()], [[5n], []]);
  fixture.lessor.checkpoint(5n, 0);
  fixture.confirmed(100);
  assert.deepEqual(fixture.takeResponses(), ['1: 5=600']);
});

test("lease requests time out once with etcd's errors, whether queued or in an unconfirmed round", () => {
  for (const [leader, name] of [
    [NO_LEADER, 'NoLeader'],
    [SELF, 'Timeout'],
  ] as const) {
    const fixture = new Fixture();
    fixture.setLeader(leader);
    fixture.open(1);
    fixture.keepAlive(1, 5n, 6n);
    fixture.timeToLive(2, 5n);
    fixture.turn(0);
    fixture.turn(REQUEST_TIMEOUT_MS - 1);
    assert.deepEqual(fixture.takeResponses(), []);
    fixture.turn(REQUEST_TIMEOUT_MS);
    assert.deepEqual(fixture.takeResponses(), [`2: ${name}`, `1: ${name}`]);
    fixture.setLeader(SELF);
    fixture.confirmed(REQUEST_TIMEOUT_MS + 1);
    fixture.turn(2 * REQUEST_TIMEOUT_MS);
    assert.deepEqual(fixture.takeResponses(), []);
  }
});

test('canceled lease streams and requests are not sent, retried or responded to', () => {
  const fixture = new Fixture();
  fixture.open(1);
  fixture.keepAlive(1, 5n);
  fixture.timeToLive(2, 5n);
  fixture.clients.cancel(1);
  fixture.clients.cancel(2);
  fixture.setLeader(OTHER);
  fixture.turn(0);
  assert.deepEqual(fixture.sent, []);
  fixture.open(3);
  fixture.keepAlive(3, 5n);
  fixture.timeToLive(4, 5n);
  fixture.turn(1);
  fixture.clients.cancel(3);
  fixture.clients.cancel(4);
  fixture.turn(1 + CALL_TIMEOUT_MS);
  fixture.turn(2 * REQUEST_TIMEOUT_MS);
  fixture.clients.endAll(EtcdErrorCode.Stopped);
  fixture.keepAlive(3, 5n);
  assert.equal(fixture.sent.length, 2);
  assert.deepEqual(fixture.takeResponses(), []);
});

const MANY_IDS = Array.from({ length: 200 }, (_, at) => BigInt(at + 1));

/** Returns a follower on whose stream 1 the leader has renewed `MANY_IDS`. It has applied none of their grants. */
function renewManyOnFollower(): Fixture {
  const fixture = new Fixture();
  fixture.setLeader(OTHER);
  fixture.open(1);
  fixture.keepAlive(1, ...MANY_IDS);
  fixture.turn(0);
  fixture.respond(...MANY_IDS.map(() => 600n));
  return fixture;
}

test('a keep-alive stream forgets revoked leases, also if it renews no further ones', () => {
  const fixture = renewManyOnFollower();
  for (const id of MANY_IDS) fixture.lessor.grant(id, 600n);
  fixture.confirmed(1);
  for (const id of MANY_IDS.slice(1)) fixture.lessor.remove(id);
  fixture.confirmed(2);
  assert.deepEqual(fixture.leases.keptAlive(2, new Set()), [1n]);
});

test('a keep-alive stream keeps a lease whose grant its follower applies late', () => {
  const fixture = renewManyOnFollower();
  fixture.turn(1);
  fixture.reads.pop()?.failed(EtcdErrorCode.Timeout);
  fixture.turn(2);
  fixture.lessor.grant(7n, 600n);
  fixture.confirmed(3);
  assert.deepEqual(fixture.leases.keptAlive(3, new Set()), [7n]);
});

test('a report tells a keep-alive stream once of each ended lease, also of those that a sweep has removed', () => {
  const fixture = renewManyOnFollower();
  fixture.takeResponses();
  for (const id of [1n, 2n]) fixture.lessor.grant(id, 600n);
  fixture.confirmed(1);
  fixture.lessor.remove(2n);
  assert.deepEqual(fixture.leases.reportEnded(new Set([1])), [], 'the stream is skipped');
  const ended = [...MANY_IDS.slice(2), 2n];
  assert.deepEqual(fixture.leases.reportEnded(new Set()), ended);
  assert.deepEqual(
    fixture.takeResponses(),
    ended.map(id => `1: ${id}=0`),
  );
  assert.deepEqual(fixture.leases.reportEnded(new Set()), []);
  assert.deepEqual(fixture.leases.keptAlive(2, new Set()), [1n]);
});
