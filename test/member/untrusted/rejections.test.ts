/** Each kind of invalid record of a remote peer is reported to the host and leaves the member's log as it was. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { encodePut } from '../../../src/client/kv/requests.js';
import { encodeConfChange } from '../../../src/member/raft/conf-change-codec.js';
import { ConfChangeType, type Entry, EntryType, type Message, MessageType } from '../../../src/member/raft/types.js';
import { encodeSmallValue, smallKey } from '../../../src/member/store/tables.js';
import { EnvelopeKind, FLAG_END } from '../../../src/transport/envelope.js';
import { encodeInternalRequest, InternalField } from '../../../src/wire/internal.js';
import { Method } from '../../../src/wire/methods.js';
import { temporaryDirectory } from '../../support/directory.js';
import { appliedTuple, MemberWithRemotePeers, message, type Tuple, transferChunks, VOTERS } from './support.js';

const { App, AppResp, Heartbeat, HeartbeatResp, Prop, ReadIndex, Snap, Vote } = MessageType;
const NOTHING = new Uint8Array();
const GARBAGE = Uint8Array.of(0xff, 0xff, 0xff);
const request = (field: number, body: Uint8Array) => encodeInternalRequest(field as InternalField, body, 2, 1);
const PUT = request(InternalField.Put, encodePut('key', 'value', undefined));
const confChange = (type: ConfChangeType, nodeId: bigint) =>
  encodeConfChange({ id: 1n, type, nodeId, context: NOTHING });

/** An append after the three bootstrap entries. */
function append(entries: readonly Partial<Entry>[], fields: Partial<Message> = {}): Message {
  const complete = entries.map((entry, at) => ({
    type: EntryType.Normal,
    term: 2,
    index: 4 + at,
    data: PUT,
    ...entry,
  }));
  return message(App, 2, { index: 3, logTerm: 1, commit: 3 + entries.length, entries: complete, ...fields });
}

/** Returns a follower of member 2 in term 2. */
async function openFollower(t: TestContext): Promise<MemberWithRemotePeers> {
  const subject = new MemberWithRemotePeers(temporaryDirectory(t));
  t.after(() => subject.close());
  assert.deepEqual(subject.step(append([])), []);
  return subject;
}

test('a follower survives a remote leader that lacks a committed entry, and follows the next leader', async t => {
  const subject = await openFollower(t);
  subject.step(append([{}]));
  subject.step(append([{ term: 3 }], { term: 3 }));
  subject.run(true);
  const next = (term: number) => append([{ index: 5, term }], { term, index: 4, logTerm: 2 });
  subject.step(next(3));
  assert.equal(subject.member.report().lastIndex, 4);
  subject.step(next(4));
  assert.equal(subject.member.report().lastIndex, 5);
});

test('a follower rejects invalid Raft messages of a remote peer, and then accepts a valid one', async t => {
  const subject = await openFollower(t);
  const cases: readonly (readonly [Message, RegExp])[] = [
    [append([{}], { to: 3n }), /another member/],
    [append([{}], { from: 3n }), /another sender/],
    [message(ReadIndex, 0, { from: 1n }), /another sender/],
    [message(Vote, 0), /term 0/],
    [message(Vote, Number.MAX_SAFE_INTEGER), /term \d+ is invalid/],
    [message(Prop, 0), /nothing/],
    [message(Heartbeat, 2, { commit: 9 }), /commits more/],
    [message(Snap, 2, { snapshot: { index: 9, term: 2, confState: VOTERS } }), /state transfer/],
    [append([{ index: 0 }]), /no indexes/],
    [append([{}, { term: 1 }]), /decrease/],
    [append([{ term: 3 }]), /future term/],
    [append([{ checksum: 1 }]), /checksum/],
    [append([{ data: GARBAGE }]), /malformed/],
    [append([{ data: request(77, NOTHING) }]), /invalid request/],
    [append([{ data: request(InternalField.Put, NOTHING) }]), /invalid request/],
    [append([{ type: EntryType.ConfChangeV2, data: NOTHING }]), /configuration/],
    [append([{ type: EntryType.ConfChange, data: confChange(ConfChangeType.AddNode, 4n) }]), /configuration/],
  ];
  for (const [invalid, reason] of cases) assert.match(subject.step(invalid).join(), reason);
  subject.send(2n, EnvelopeKind.Raft, 0, 0, GARBAGE);
  assert.match(subject.run().join(), /malformed/);
  assert.equal(subject.member.report().lastIndex, 3);
  assert.deepEqual(subject.step(append([{}])), []);
  assert.deepEqual(subject.step(message(ReadIndex, 0, { from: 3n, context: 1 })), [], 'a relayed read');
  assert.equal(subject.member.report().lastIndex, 4);
});

test('a leader rejects a second leader, and responses to what it never sent', async t => {
  const subject = await openFollower(t);
  subject.elect();
  assert.match(subject.step(message(Heartbeat, 3)).join(), /another leader/);
  assert.match(subject.step(message(AppResp, 3, { index: 99 })).join(), /never sent/);
  assert.match(subject.step(message(HeartbeatResp, 3, { context: 99 })).join(), /unknown read/);
});

test('a committed removal of the last voter has no effect', async t => {
  const subject = await openFollower(t);
  const removals = [3n, 2n, 1n].map(id => ({
    type: EntryType.ConfChange,
    data: confChange(ConfChangeType.RemoveNode, id),
  }));
  assert.deepEqual(subject.step(append(removals)), []);
  assert.deepEqual(subject.member.report(), { lastIndex: 6, lastTerm: 2, didBootstrap: true, isVoter: true });
});

test('a member rejects malformed calls and replies of a remote peer', async t => {
  const subject = await openFollower(t);
  for (const method of [Method.MemberPromote, Method.HashKv, Method.KvCompact, Method.LeaseKeepAlive, Method.KvPut]) {
    subject.send(2n, EnvelopeKind.PeerCall, method, 1, GARBAGE);
    assert.match(subject.run().join(), /a call of method/);
  }
  subject.host.sender.send(EnvelopeKind.Open, Method.LeaseTimeToLive, 1, NOTHING, undefined, FLAG_END);
  subject.host.sender.flush();
  subject.run();
  const id = subject.calls.at(-1)?.id as number;
  subject.send(2n, EnvelopeKind.PeerReply, 0, id, GARBAGE);
  assert.match(subject.run().join(), /a reply of method/);
  subject.send(2n, EnvelopeKind.PeerReply, 9_999, id, NOTHING);
  assert.match(subject.run().join(), /unknown error/);
});

test('a follower installs the state of a remote peer only if it loads and is the announced one', async t => {
  const subject = await openFollower(t);
  const transfer = (tuples: readonly Tuple[], snapshot: Partial<NonNullable<Message['snapshot']>> = {}) => {
    const last = message(Snap, 2, { snapshot: { index: 9, term: 2, confState: VOTERS, ...snapshot } });
    subject.sendTransfer(2n, transferChunks([appliedTuple(9, 2), ...tuples], 9, 2, last));
    return subject.run().join();
  };
  const id = Buffer.from('1');
  const key = smallKey('members', id);
  assert.match(transfer([[key, encodeSmallValue(key, id, GARBAGE)]]), /cannot be used/);
  assert.match(transfer([[Buffer.alloc(5_000, 0x10), GARBAGE]]), /too long/);
  assert.match(transfer([], { index: 10 }), /applied index differs/);
  assert.match(transfer([], { confState: { ...VOTERS, voters: [2n, 1n] } }), /ascend/);
  assert.equal(subject.member.report().lastIndex, 3);
  assert.equal(transfer([]), '');
  assert.equal(subject.member.report().lastIndex, 9);
});
