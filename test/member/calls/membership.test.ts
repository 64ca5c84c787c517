/**
 * Tests for membership calls without a cluster. The test fakes Raft, the host and the other members, and decodes the
 * proposed entries as etcd would.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MembershipCalls } from '../../../src/member/calls/membership.js';
import { bootstrapLog } from '../../../src/member/membership/bootstrap.js';
import { Members, type MembershipStore } from '../../../src/member/membership/members.js';
import type { OpenMember } from '../../../src/member/open.js';
import type { PeerLinks } from '../../../src/member/peer-links.js';
import { PeerCalls, PeerRequest } from '../../../src/member/pending/peer-calls.js';
import { RequestIds } from '../../../src/member/pending/request-ids.js';
import type { Proposal } from '../../../src/member/raft/types.js';
import { addedMemberId } from '../../../src/transport/derived-ids.js';
import { EtcdErrorCode, etcdErrorName } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { RecordingCalls } from '../../support/open-calls.js';

const [SELF, OTHER] = [0x1234_5678_9abc_0001n, 2n];
const UNIX_SECONDS = 1_700_000_000;
const ELECTION_TIMEOUT_MS = 1_000;
const PEER_URL = 'http://127.0.0.1:1';
const NEW_ID = addedMemberId([PEER_URL], UNIX_SECONDS);

/** A store that retains nothing, which suffices because the member table is cached in memory. */
const emptyStore: MembershipStore = { get: () => undefined, put() {}, delete() {}, list: () => [] };

class Fixture {
  readonly members = new Members(emptyStore, 1);
  readonly raft = {
    id: SELF,
    leader: SELF,
    isLeader: true,
    term: 3,
    confChangePending: false,
    status: { progress: [{ id: SELF, match: 100 }] },
    propose: (entries: readonly Proposal[]) => {
      if (this.raft.leader === 0n) return 'dropped';
      for (const { data } of entries) this.proposed.push(data);
      return this.raft.isLeader ? 'accepted' : 'forwarded';
    },
  };
  readonly proposed: Uint8Array[] = [];
  readonly sent: { readonly to: bigint; readonly id: number }[] = [];
  readonly replied: string[] = [];
  readonly peerCalls: PeerCalls;
  readonly calls: MembershipCalls;
  readonly #methods = new Map<number, number>();
  readonly clients = new RecordingCalls((bytes, id) => this.#describe(bytes, id));
  readonly #peers: PeerLinks;

  constructor() {
    const peers = {
      connectedSinceMs: () => undefined,
      sendCall: (to: bigint, _method: number, id: number) => this.sent.push({ to, id }),
      sendReply: (to: bigint, id: number, code: EtcdErrorCode | 0) =>
        this.replied.push(`${to} #${id} ${code === 0 ? 'done' : etcdErrorName(code)}`),
    } as unknown as PeerLinks;
    this.#peers = peers;
    const boot = { clusterId: 9n, settings: { strictReconfigCheck: true, electionTimeoutMs: ELECTION_TIMEOUT_MS } };
    const open = { boot, identity: { id: SELF }, raft: this.raft, state: { members: this.members } };
    this.peerCalls = new PeerCalls(peers, 1, ELECTION_TIMEOUT_MS);
    const [bootstrapEntry] = bootstrapLog([{ id: SELF, name: 'm1', peerUrls: ['http://127.0.0.1:99'] }]).entries;
    this.members.applyConfChange(bootstrapEntry?.data as Uint8Array);
    this.calls = new MembershipCalls({
      peers,
      calls: this.peerCalls,
      requestIds: new RequestIds(1n, 0n),
      open: open as unknown as OpenMember,
      unixSeconds: () => UNIX_SECONDS,
    });
  }

  open(method: number, id: number, payload: Uint8Array, nowMs = 0): void {
    this.#methods.set(id, method);
    const call = this.clients.make(id);
    const error = this.calls.open(method, call, payload, nowMs);
    if (error !== undefined) call.end(error);
  }

  add(id: number, peerURL: string, isLearner = false): void {
    this.open(Method.MemberAdd, id, encode('etcdserverpb.MemberAddRequest', { peerURLs: [peerURL], isLearner }));
  }

  promote(id: number, ID: bigint, nowMs = 0): void {
    this.open(Method.MemberPromote, id, encode('etcdserverpb.MemberPromoteRequest', { ID }), nowMs);
  }

  /** Applies all proposed entries. */
  apply(): void {
    for (const data of this.proposed.splice(0)) this.calls.applied(this.members.applyConfChange(data));
  }

  /** Decodes the last proposed entry. */
  lastChange() {
    const { id, type, node_id, context } = decode('raftpb.ConfChange', this.proposed.at(-1) as Uint8Array);
    return { idPrefix: id >> 48n, type, node_id, context: Buffer.from(context ?? []).toString() };
  }

  /** Delivers a promotion request from another member. */
  peerCall(callId: number, ID: bigint): void {
    const payload = encode('etcdserverpb.MemberPromoteRequest', { ID });
    this.calls.peerCall(new PeerRequest(this.#peers, OTHER, callId), payload);
  }

  takeResponses(): string[] {
    return this.clients.told();
  }

  #describe(bytes: Uint8Array, id: number): string {
    const added = this.#methods.get(id) === Method.MemberAdd;
    const { members } = decode(`etcdserverpb.Member${added ? 'Add' : 'Remove'}Response`, bytes);
    return `done, ${members.length} members`;
  }
}

test('adding a voter or learner, removing, updating and promoting propose the same entries as etcd', () => {
  const fixture = new Fixture();
  fixture.add(1, ` ${PEER_URL}`);
  fixture.calls.offer(0);
  const context = `{"id":${NEW_ID},"peerURLs":["${PEER_URL}"]}`;
  assert.deepEqual(fixture.lastChange(), { idPrefix: 0x1000n, type: 0, node_id: NEW_ID, context });
  fixture.apply();
  assert.deepEqual(fixture.takeResponses(), ['1: done, 2 members']);

  fixture.open(
    Method.MemberUpdate,
    2,
    encode('etcdserverpb.MemberUpdateRequest', { ID: NEW_ID, peerURLs: ['http://b:1'] }),
  );
  fixture.calls.offer(0);
  const updated = `{"id":${NEW_ID},"peerURLs":["http://b:1"]}`;
  assert.deepEqual(fixture.lastChange(), { idPrefix: 0x1000n, type: 2, node_id: NEW_ID, context: updated });
  fixture.apply();

  fixture.open(Method.MemberRemove, 3, encode('etcdserverpb.MemberRemoveRequest', { ID: NEW_ID }));
  fixture.calls.offer(0);
  assert.deepEqual(fixture.lastChange(), { idPrefix: 0x1000n, type: 1, node_id: NEW_ID, context: '' });
  fixture.apply();
  assert.deepEqual(fixture.takeResponses(), ['2: done, 2 members', '3: done, 1 members']);

  fixture.add(4, 'http://127.0.0.1:2', true);
  fixture.calls.offer(0);
  const learner = addedMemberId(['http://127.0.0.1:2'], UNIX_SECONDS);
  const learnerContext = `{"id":${learner},"peerURLs":["http://127.0.0.1:2"],"isLearner":true}`;
  assert.deepEqual(fixture.lastChange(), { idPrefix: 0x1000n, type: 3, node_id: learner, context: learnerContext });
  fixture.apply();
  fixture.raft.status.progress.push({ id: learner, match: 90 });
  fixture.promote(5, learner);
  fixture.calls.offer(0);
  const promotionContext = `{"id":${learner},"peerURLs":null,"isPromote":true}`;
  assert.deepEqual(fixture.lastChange(), { idPrefix: 0x1000n, type: 0, node_id: learner, context: promotionContext });
  fixture.apply();
  assert.deepEqual(fixture.takeResponses(), ['4: done, 2 members', '5: done, 2 members']);
});

test('MemberAdd fails if it derives the id of a member that was removed in the same second', () => {
  const fixture = new Fixture();
  fixture.add(1, PEER_URL);
  fixture.calls.offer(0);
  fixture.apply();
  fixture.open(Method.MemberRemove, 2, encode('etcdserverpb.MemberRemoveRequest', { ID: NEW_ID }));
  fixture.calls.offer(0);
  fixture.apply();
  fixture.add(3, PEER_URL);
  fixture.calls.offer(0);
  fixture.apply();
  assert.deepEqual(fixture.takeResponses().at(-1), '3: MemberNotFound');
});

test('membership changes are proposed one at a time, and not while another is pending', () => {
  const fixture = new Fixture();
  fixture.raft.confChangePending = true;
  fixture.add(1, PEER_URL, true);
  fixture.open(Method.MemberRemove, 2, encode('etcdserverpb.MemberRemoveRequest', { ID: NEW_ID }));
  fixture.calls.offer(0);
  assert.equal(fixture.proposed.length, 0);
  fixture.raft.confChangePending = false;
  fixture.calls.offer(0);
  fixture.calls.offer(1);
  assert.equal(fixture.proposed.length, 1);
  fixture.apply();
  fixture.calls.offer(2);
  fixture.apply();
  assert.deepEqual(fixture.takeResponses(), ['1: done, 2 members', '2: done, 1 members']);
});

test('a lost forwarded change delays the next one by only an election timeout', () => {
  const fixture = new Fixture();
  Object.assign(fixture.raft, { leader: OTHER, isLeader: false });
  fixture.add(1, PEER_URL, true);
  fixture.open(Method.MemberRemove, 2, encode('etcdserverpb.MemberRemoveRequest', { ID: NEW_ID }));
  fixture.calls.offer(0);
  fixture.calls.offer(ELECTION_TIMEOUT_MS - 1);
  assert.equal(fixture.proposed.length, 1);
  fixture.calls.offer(ELECTION_TIMEOUT_MS);
  assert.equal(fixture.proposed.length, 2);
});

test('a canceled change that Raft has not accepted is never proposed', () => {
  const fixture = new Fixture();
  fixture.raft.leader = 0n;
  fixture.add(1, PEER_URL);
  fixture.calls.offer(0);
  fixture.clients.cancel(1);
  fixture.raft.leader = SELF;
  fixture.calls.offer(1);
  assert.equal(fixture.proposed.length, 0);
});

test('the leader rejects the promotion of an unknown or lagging learner, and a non-leader rejects any', () => {
  const fixture = new Fixture();
  fixture.promote(1, 77n);
  fixture.raft.status.progress.push({ id: 78n, match: 89 });
  fixture.promote(2, 78n);
  fixture.calls.offer(0);
  assert.deepEqual(fixture.takeResponses(), ['1: MemberNotFound', '2: LearnerNotReady']);
  fixture.peerCall(9, 78n);
  assert.deepEqual(fixture.replied, ['2 #9 LearnerNotReady']);
  fixture.raft.isLeader = false;
  fixture.peerCall(10, 78n);
  assert.deepEqual(fixture.replied.at(-1), '2 #10 NotLeader');
});

test('a follower forwards a promotion, retries when it is lost, and relays the response', () => {
  const fixture = new Fixture();
  Object.assign(fixture.raft, { leader: OTHER, isLeader: false });
  fixture.promote(1, 78n);
  fixture.calls.offer(0);
  fixture.calls.offer(1);
  assert.deepEqual(fixture.sent.length, 1);
  fixture.peerCalls.tick(ELECTION_TIMEOUT_MS);
  fixture.calls.offer(ELECTION_TIMEOUT_MS);
  const [, second] = fixture.sent as [unknown, { id: number }];
  fixture.peerCalls.reply(OTHER, second.id, EtcdErrorCode.NotLeader, new Uint8Array(0));
  fixture.calls.offer(ELECTION_TIMEOUT_MS + 50);
  assert.equal(fixture.sent.length, 2, 'the retry must be delayed');
  fixture.calls.offer(ELECTION_TIMEOUT_MS + 100);
  const third = fixture.sent[2] as { id: number };
  fixture.peerCalls.reply(OTHER, third.id, EtcdErrorCode.LearnerNotReady, new Uint8Array(0));
  assert.deepEqual(fixture.takeResponses(), ['1: LearnerNotReady']);
});

test('a follower accepts the response to the first copy of a promotion, and sends none after its call has ended', () => {
  const fixture = new Fixture();
  Object.assign(fixture.raft, { leader: OTHER, isLeader: false });
  for (const id of [1, 2]) fixture.promote(id, 78n);
  fixture.calls.offer(0);
  fixture.clients.cancel(2);
  fixture.peerCalls.tick(ELECTION_TIMEOUT_MS);
  fixture.calls.offer(ELECTION_TIMEOUT_MS);
  assert.equal(fixture.sent.length, 3);
  fixture.peerCalls.reply(OTHER, fixture.sent[0]!.id, EtcdErrorCode.LearnerNotReady, new Uint8Array(0));
  assert.deepEqual(fixture.takeResponses(), ['1: LearnerNotReady']);
});

test('a forwarded promotion that is not applied in time is dropped', () => {
  const fixture = new Fixture();
  fixture.add(1, PEER_URL, true);
  fixture.calls.offer(0);
  fixture.apply();
  fixture.raft.status.progress.push({ id: NEW_ID, match: 100 });
  fixture.peerCall(9, NEW_ID);
  fixture.calls.offer(0);
  assert.equal(fixture.proposed.length, 1);
  fixture.calls.tick(6_999, 7_000);
  fixture.calls.tick(7_000, 7_000);
  fixture.apply();
  assert.deepEqual(fixture.replied, [], 'the requester has already timed out');
});

test('a promotion without a leader times out, and all membership calls fail when the member stops', () => {
  const fixture = new Fixture();
  fixture.raft.leader = 0n;
  fixture.promote(1, 78n, 0);
  fixture.calls.tick(6_999, 7_000);
  assert.deepEqual(fixture.takeResponses(), []);
  fixture.calls.tick(7_000, 7_000);
  assert.deepEqual(fixture.takeResponses(), ['1: NoLeader']);
  fixture.add(2, PEER_URL);
  fixture.promote(3, 78n);
  fixture.clients.endAll(EtcdErrorCode.Stopped);
  assert.deepEqual(fixture.takeResponses(), ['2: Stopped', '3: Stopped']);
  fixture.raft.leader = SELF;
  fixture.calls.offer(7_001);
  assert.equal(fixture.proposed.length, 0);
});
