/**
 * Renewals and questions for the time left, without a cluster: the member's neighbours are played by the test, which
 * decides who leads, which read is confirmed and which call is answered, refused or lost.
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
import { ToldCalls } from '../../support/open-calls.js';

const callTimeoutMs = 1_000;
const requestTimeoutMs = 7_000;
const electionTimeoutMs = 1_000;
const [nobody, me, other] = [0n, 1n, 2n];

interface SentCall {
  readonly to: bigint;
  readonly method: number;
  readonly id: number;
  readonly payload: Uint8Array;
}

class Stage {
  readonly lessor = new Lessor({ storage: new MemoryStateStore(), minimumTtlSeconds: 2, checkpointPersist: true });
  readonly raft = { leader: nobody, isLeader: false, term: 3 };
  readonly reads: Read[] = [];
  readonly sent: SentCall[] = [];
  readonly replied: string[] = [];
  readonly cleared: bigint[] = [];
  readonly calls: PeerCalls;
  readonly clients = new ToldCalls(bytes => this.#describe(bytes));
  readonly leases: LeaseCalls;
  nowMs = 0;
  readonly #peers: PeerLinks;

  readonly auth = new AuthStore(new MemoryStateStore(), 300);
  readonly rights = new KeyPermissions(this.auth, { keysOf: () => [] });

  constructor() {
    const peers = {
      sendCall: (to: bigint, method: number, id: number, payload: Uint8Array) =>
        this.sent.push({ to, method, id, payload: payload.slice() }),
      sendReply: (to: bigint, id: number, code: EtcdErrorCode | 0, payload: Uint8Array) =>
        this.replied.push(`${to} #${id} ${code === 0 ? Buffer.from(payload).toString('hex') : etcdErrorName(code)}`),
    } as unknown as PeerLinks;
    this.#peers = peers;
    this.calls = new PeerCalls(peers, 1, callTimeoutMs);
    this.leases = new LeaseCalls({
      calls: this.calls,
      reads: this.confirmations as unknown as Reads,
      open: {
        boot: { settings: { electionTimeoutMs } },
        cells: new MetricCells(),
        raft: this.raft,
        state: { applier: { lessor: this.lessor, currentRevision: 1 } },
      } as unknown as OpenMember,
      header: new ResponseHeaderTemplate(9n, me),
      principals: new Principals(() => ({ auth: this.auth, rights: this.rights })),
      clearCheckpoint: id => this.cleared.push(id),
    });
  }

  readonly confirmations = {
    leaderConfirmedMs: Number.NEGATIVE_INFINITY,
    add: (read: Read) => void this.reads.push(read),
  };

  lead(leader: bigint): void {
    this.raft.leader = leader;
    this.raft.isLeader = leader === me;
    if (this.raft.isLeader && !this.lessor.isPrimary) this.lessor.promote(0);
    else if (!this.raft.isLeader && this.lessor.isPrimary) this.lessor.demote();
    this.calls.leaderChanged(leader);
  }

  /** A turn at `nowMs`. */
  turn(nowMs: number): void {
    this.nowMs = nowMs;
    this.lessor.advance(nowMs);
    this.calls.tick(nowMs);
    this.leases.tick(nowMs, requestTimeoutMs);
    this.leases.offer(nowMs);
  }

  /** A turn in which every read that waits is confirmed. */
  confirmed(nowMs: number): void {
    this.turn(nowMs);
    for (const read of this.reads.splice(0)) read.confirmed();
  }

  /** A client opens a LeaseKeepAlive stream. */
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

  /** Another member asks this one. */
  peerCall(callId: number, method: number, payload: Uint8Array): void {
    this.leases.peerCall(new PeerRequest(this.#peers, other, callId), method, payload);
  }

  /** The leader's answer to the newest call. */
  answer(...ttls: bigint[]): void {
    const { id, to } = this.sent.at(-1) ?? assert.fail('something was asked');
    const payload = new BigInt64Array(ttls);
    this.calls.reply(to, id, 0, new Uint8Array(payload.buffer));
  }

  refuse(): void {
    const { id, to } = this.sent.at(-1) ?? assert.fail('something was asked');
    this.calls.reply(to, id, EtcdErrorCode.NotLeader, new Uint8Array(0));
  }

  /** What clients were told since the last time. */
  heard(): string[] {
    return this.clients.told();
  }

  #describe(bytes: Uint8Array): string {
    const { ID, TTL, grantedTTL } = decodeMessage('LeaseTimeToLiveResponse', bytes);
    return grantedTTL === 0n ? `${ID}=${TTL}` : `${ID} ${TTL}/${grantedTTL}`;
  }
}

function askedIds({ payload }: SentCall): bigint[] {
  return [...new BigInt64Array(payload.slice().buffer)];
}

test('a stream’s answers keep the order of its questions while one waits for a revocation; other streams go on', () => {
  const stage = new Stage();
  stage.lead(me);
  stage.lessor.grant(5n, 2n);
  stage.lessor.grant(6n, 60n);
  for (const id of [1, 2]) stage.open(id);
  stage.nowMs = 3_000;
  stage.keepAlive(1, 5n, 6n);
  stage.keepAlive(2, 6n);
  stage.confirmed(3_000);
  assert.deepEqual(stage.heard(), ['2: 6=60']);
  stage.keepAlive(1, 99n);
  stage.confirmed(3_050);
  assert.deepEqual(stage.heard(), [], 'the newest does not overtake');
  stage.confirmed(3_150);
  assert.deepEqual(stage.heard(), []);
  stage.lessor.remove(5n);
  stage.confirmed(3_260);
  assert.deepEqual(stage.heard(), ['1: 5=0', '1: 6=60', '1: 99=0']);
});

test('a leader that was confirmed a moment ago renews what it knows at once', () => {
  const stage = new Stage();
  stage.lead(me);
  stage.lessor.grant(5n, 60n);
  stage.open(1);
  stage.confirmations.leaderConfirmedMs = 1_000;
  stage.nowMs = 1_499;
  stage.keepAlive(1, 5n);
  stage.turn(1_499);
  assert.deepEqual([stage.heard(), stage.reads.length], [['1: 5=60'], 0]);
  stage.keepAlive(1, 5n, 6n);
  stage.turn(1_499);
  assert.deepEqual([stage.heard(), stage.reads.length], [[], 1], 'the grant of 6 may be on its way');
  stage.confirmed(1_499);
  assert.deepEqual(stage.heard(), ['1: 5=60', '1: 6=0']);
  stage.keepAlive(1, 5n);
  stage.turn(1_500);
  assert.deepEqual([stage.heard(), stage.reads.length], [[], 1], 'there may be another leader');
});

test('through a follower: a lost round is asked again, in order and before what came later', () => {
  const stage = new Stage();
  stage.lead(other);
  stage.open(1);
  stage.keepAlive(1, 5n, 6n);
  stage.turn(0);
  stage.keepAlive(1, 7n);
  stage.turn(10);
  assert.deepEqual(stage.sent.map(askedIds), [[5n, 6n]], 'one round at a time');
  stage.turn(callTimeoutMs);
  assert.deepEqual(stage.sent.map(askedIds).at(-1), [5n, 6n, 7n]);
  const [lost] = stage.sent as [SentCall];
  stage.calls.reply(lost.to, lost.id, 0, new Uint8Array(16));
  assert.deepEqual(stage.heard(), [], 'an answer that comes too late is nobody’s');
  stage.answer(60n, 0n, 30n);
  assert.deepEqual(stage.heard(), ['1: 5=60', '1: 6=0', '1: 7=30']);
  stage.clients.get(1)?.handler?.halfClose?.();
  assert.deepEqual(stage.heard(), ['1: end']);
});

test('a member that says it does not lead is not asked again at once', () => {
  const stage = new Stage();
  stage.lead(other);
  stage.open(1);
  stage.keepAlive(1, 5n);
  stage.timeToLive(2, 5n);
  stage.turn(0);
  assert.equal(stage.sent.length, 2);
  stage.refuse();
  for (const nowMs of [1, 50, 99]) stage.turn(nowMs);
  assert.equal(stage.sent.length, 2);
  stage.turn(100);
  assert.equal(stage.sent.length, 3);
  stage.lead(me);
  stage.lessor.grant(5n, 60n);
  stage.confirmed(101);
  assert.deepEqual(stage.heard().sort(), ['1: 5=60', '2: 5 60/60']);
});

test('a read that is confirmed after the leadership was lost renews nothing, and is asked of the next leader', () => {
  const stage = new Stage();
  stage.lessor.grant(5n, 60n);
  stage.lead(me);
  stage.open(1);
  stage.keepAlive(1, 5n);
  stage.timeToLive(2, 5n);
  stage.turn(0);
  stage.lead(other);
  for (const read of stage.reads.splice(0)) read.confirmed();
  assert.deepEqual(stage.heard(), []);
  stage.turn(10);
  assert.deepEqual(
    stage.sent.map(({ to, method }) => [to, method]),
    [
      [other, Method.LeaseKeepAlive],
      [other, Method.LeaseTimeToLive],
    ],
  );
});

test('a peer is told when this member does not lead, at once or when its read is confirmed', () => {
  const stage = new Stage();
  stage.lessor.grant(5n, 60n);
  const ids = new Uint8Array(new BigInt64Array([5n, 6n]).buffer);
  stage.peerCall(7, Method.LeaseKeepAlive, ids);
  stage.lead(me);
  stage.peerCall(8, Method.KvPut, ids);
  stage.peerCall(9, Method.LeaseKeepAlive, ids);
  stage.confirmed(0);
  stage.peerCall(10, Method.LeaseKeepAlive, ids);
  stage.lead(other);
  stage.confirmed(1);
  assert.deepEqual(stage.replied, [
    '2 #7 NotLeader',
    '2 #8 NotLeader',
    '2 #9 3c000000000000000000000000000000',
    '2 #10 NotLeader',
  ]);
});

test('a renewal of a lease with a checkpoint is answered when the checkpoint is forgotten', () => {
  const stage = new Stage();
  stage.lead(me);
  stage.lessor.grant(5n, 600n);
  stage.lessor.checkpoint(5n, 400);
  stage.open(1);
  stage.keepAlive(1, 5n);
  stage.confirmed(0);
  assert.deepEqual([stage.cleared, stage.heard()], [[5n], []]);
  stage.lessor.checkpoint(5n, 0);
  stage.confirmed(100);
  assert.deepEqual(stage.heard(), ['1: 5=600']);
});

test('renewals that wait too long end once with etcd’s errors, in the queue or in an unconfirmed round', () => {
  for (const [leader, name] of [
    [nobody, 'NoLeader'],
    [me, 'Timeout'],
  ] as const) {
    const stage = new Stage();
    stage.lead(leader);
    stage.open(1);
    stage.keepAlive(1, 5n, 6n);
    stage.timeToLive(2, 5n);
    stage.turn(0);
    stage.turn(requestTimeoutMs - 1);
    assert.deepEqual(stage.heard(), []);
    stage.turn(requestTimeoutMs);
    assert.deepEqual(stage.heard(), [`2: ${name}`, `1: ${name}`]);
    stage.lead(me);
    stage.confirmed(requestTimeoutMs + 1);
    stage.turn(2 * requestTimeoutMs);
    assert.deepEqual(stage.heard(), []);
  }
});

test('cancelled streams and requests leave nothing behind that is asked, answered or ended', () => {
  const stage = new Stage();
  stage.open(1);
  stage.keepAlive(1, 5n);
  stage.timeToLive(2, 5n);
  stage.clients.cancel(1);
  stage.clients.cancel(2);
  stage.lead(other);
  stage.turn(0);
  assert.deepEqual(stage.sent, []);
  stage.open(3);
  stage.keepAlive(3, 5n);
  stage.timeToLive(4, 5n);
  stage.turn(1);
  stage.clients.cancel(3);
  stage.clients.cancel(4);
  stage.turn(1 + callTimeoutMs);
  stage.turn(2 * requestTimeoutMs);
  stage.clients.endAll(EtcdErrorCode.Stopped);
  stage.keepAlive(3, 5n);
  assert.equal(stage.sent.length, 2);
  assert.deepEqual(stage.heard(), []);
});
