/**
 * No sequence of records from remote peers stops a member or keeps it from starting again. The records are mostly
 * plausible for the member's state, because random bytes never get past the decoder.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { AssertionError } from '../../../src/base/assert.js';
import { compareBytes } from '../../../src/base/bytes.js';
import { Prng } from '../../../src/base/prng.js';
import { ProtoWriter } from '../../../src/base/proto.js';
import { encodeMemberRecord, encodePromotion } from '../../../src/member/membership/member-record.js';
import { decodeMessage } from '../../../src/member/raft/codec.js';
import { encodeConfChange } from '../../../src/member/raft/conf-change-codec.js';
import { ConfChangeType, type Entry, EntryType, type Message, MessageType } from '../../../src/member/raft/types.js';
import { seal, seedOf, writeRecordKey } from '../../../src/member/store/tables.js';
import { EnvelopeKind, FLAG_END } from '../../../src/transport/envelope.js';
import { encodeInternalRequest, InternalField } from '../../../src/wire/internal.js';
import { Method } from '../../../src/wire/methods.js';
import { removeDirectory, temporaryDirectory } from '../../support/directory.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import {
  appliedTuple,
  encodeMessage,
  MemberWithRemotePeers,
  message,
  type Tuple,
  transferChunks,
  VOTERS,
} from './support.js';

const STEPS = 300;
const PEER_METHODS = [
  Method.LeaseKeepAlive,
  Method.LeaseTimeToLive,
  Method.MemberPromote,
  Method.HashKv,
  Method.KvCompact,
];
const { Put, Txn, DeleteRange, LeaseGrant } = InternalField;

class Generator {
  readonly #prng: Prng;

  constructor(seed: number) {
    this.#prng = new Prng(seed);
  }

  below(count: number): number {
    return this.#prng.nextBelow(count);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)] as Item;
  }

  /** Usually `value`; sometimes a neighbor or an extreme. */
  near(value: number): number {
    if (this.below(6) > 0) return value;
    return Math.min(this.pick([0, 1, Math.max(0, value - 1), value + 1, value + 2, 2 ** 31, 2 ** 53]), 2 ** 53 - 1);
  }

  /** Usually `bytes`; sometimes with a changed byte, or truncated. */
  damage(bytes: Uint8Array, oneIn = 12): Uint8Array {
    if (bytes.length === 0 || this.below(oneIn) > 0) return bytes;
    if (this.below(3) === 0) return bytes.subarray(0, this.below(bytes.length));
    const copy = Uint8Array.from(bytes);
    copy[this.below(copy.length)] = this.pick([0, 1, 0x80, 0xff, this.below(256)]);
    return copy;
  }

  /** A protobuf message with random fields, which fits some of the schema's types. */
  body(depth = 0): Uint8Array {
    const writer = new ProtoWriter();
    for (let field = 1; field <= 7; field++) {
      const kind = this.below(2 + 2 * field);
      if (kind === 0) writer.bigint64Field(field, this.pick([1n, 2n, 3n, 60n, -1n, 2n ** 63n - 1n, -(2n ** 63n)]));
      else if (kind === 1) writer.stringField(field, this.pick(['a', 'b', 'root', '\0']));
      else if (kind === 2 && depth < 3) writer.messageField(field, this.body(depth + 1));
    }
    return writer.finish();
  }

  entry(term: number, index: number): Entry {
    if (this.below(12) === 0) {
      const nodeId = BigInt(this.below(6));
      const record = { id: nodeId, name: '', peerUrls: [`http://m${nodeId}`], clientUrls: [], isLearner: false };
      const context = this.below(3) === 0 ? encodePromotion(nodeId) : encodeMemberRecord(record);
      const change = { id: 1n, type: this.pick(Object.values(ConfChangeType)), nodeId, context };
      return { type: EntryType.ConfChange, term, index, data: this.damage(encodeConfChange(change)) };
    }
    const field = this.pick(this.below(2) === 0 ? Object.values(InternalField) : [Put, Txn, DeleteRange, LeaseGrant]);
    const data = this.damage(encodeInternalRequest(field, this.body(), this.below(3), this.below(4)));
    return { type: EntryType.Normal, term, index, data };
  }

  message(from: bigint, currentTerm: number, lastIndex: number, lastTerm: number): Message {
    const { App, AppResp, Prop, ReadIndex } = MessageType;
    const type = this.pick(this.below(3) === 0 ? Object.values(MessageType) : [App, App, AppResp, Prop]);
    const term = this.near(type === Prop || type === ReadIndex ? 0 : currentTerm + (this.below(30) === 0 ? 1 : 0));
    const index = Math.min(this.near(lastIndex), 2 ** 52);
    const count = type === App || type === Prop ? this.below(3) : this.near(0) % 2;
    const entryAt = (at: number) => this.entry(this.near(term), type === Prop ? 0 : index + 1 + at);
    return message(type, term, {
      from: this.below(30) === 0 ? BigInt(this.below(5)) : from,
      index,
      logTerm: this.near(lastTerm),
      entries: Array.from({ length: count }, (_, at) => entryAt(at)),
      commit: this.near(index + this.below(count + 1)),
      commitTerm: this.near(0),
      reject: this.below(6) === 0,
      rejectHint: this.near(index),
      context: this.near(0),
      campaignTransfer: this.below(2) === 0,
    });
  }

  /** A tuple of a state whose value has a correct checksum. */
  tuple(): Tuple {
    const record = new Uint8Array(18 + this.below(2));
    writeRecordKey(record, this.near(2), this.below(2));
    const small = Uint8Array.of(this.pick([0x02, 0x0f, 0x10 + this.below(10)]), this.below(2), ...this.body(3));
    const key = this.damage(this.below(2) === 0 ? record : small);
    const value = Uint8Array.of(...this.body(), 0, 0, 0, 0);
    seal(value, seedOf(key));
    return [key, this.damage(value)];
  }

  transfer(from: bigint, term: number, index: number): Uint8Array[] {
    const tuples = [appliedTuple(index, term), ...Array.from({ length: this.below(3) }, () => this.tuple())];
    const confState = { ...VOTERS, voters: VOTERS.voters.slice(this.near(0)) };
    const snapshot = { index: this.near(index), term: this.near(term), confState };
    const last = message(MessageType.Snap, this.near(term), { from, snapshot });
    const chunks = transferChunks(
      tuples.sort(([a], [b]) => compareBytes(a, b)),
      this.near(index),
      term,
      last,
    );
    return chunks.map(chunk => this.damage(chunk));
  }
}

function act(subject: MemberWithRemotePeers, random: Generator): void {
  const from = random.below(10) === 0 ? 3n : 2n;
  const { lastIndex, lastTerm } = subject.member.report();
  const sendMessage = (index: number, logTerm: number): void => {
    const bytes = encodeMessage(random.message(from, subject.term, index, logTerm));
    subject.send(from, EnvelopeKind.Raft, random.below(2), 0, random.damage(bytes));
  };
  const action = random.below(50);
  if (action === 0) subject.elect();
  else if (action === 1) {
    const index = lastIndex + 2;
    subject.sendTransfer(from, random.transfer(from, subject.term, index));
    // These messages reach Raft before the member has installed the snapshot.
    while (random.below(3) > 0) sendMessage(index, subject.term);
  } else if (action === 2)
    subject.send(from, random.pick([EnvelopeKind.SnapshotAck, EnvelopeKind.Alive]), 0, 1, random.body());
  else if (action < 6)
    subject.send(from, EnvelopeKind.PeerCall, random.pick(PEER_METHODS), 1, random.damage(random.body()));
  else if (action < 9) {
    const { to, id } = subject.calls.pop() ?? { to: from, id: 0 };
    subject.send(to, EnvelopeKind.PeerReply, random.near(0) & 0xffff, id, random.damage(random.body()));
  } else if (action < 11) {
    const method = random.pick([Method.LeaseTimeToLive, Method.MemberPromote, Method.KvRange]);
    subject.host.sender.send(
      EnvelopeKind.Open,
      method,
      random.below(2 ** 20),
      Uint8Array.of(8, 2),
      undefined,
      FLAG_END,
    );
    subject.host.sender.flush();
  } else sendMessage(lastIndex, lastTerm);
}

test('a member survives any records of remote peers, and opens its files afterwards', async t => {
  const events = requireEvents(t, ['rejections', 'entries appended'], ['snapshots installed']);

  for (const seed of seeds(2, 60)) {
    const random = new Generator(seed);
    const directory = temporaryDirectory();
    try {
      const subject = new MemberWithRemotePeers(directory);
      for (let step = 0; step < STEPS; step++) {
        act(subject, random);
        if (random.below(4) > 0) events.count('rejections', subject.run(random.below(10) === 0).length);
      }
      events.count('entries appended', Math.min(subject.member.report().lastIndex - 3, STEPS));
      await subject.close();
      const reopened = new MemberWithRemotePeers(directory);
      reopened.run(true);
      await reopened.close();
      // Only a snapshot replaces the first store here.
      const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' });
      if (paths.some(path => /state-(?!1$)\d+$/.test(path))) events.count('snapshots installed');
      removeDirectory(directory);
    } catch (cause) {
      throw new Error(`SEEDS=${seed}`, { cause });
    }
  }
});

test('decodeMessage either asserts on damaged bytes or returns a message that round-trips', t => {
  const events = requireEvents(t, ['rejected', 'decoded']);
  for (const seed of seeds(300, 20_000)) {
    const random = new Generator(seed);
    const snapshot = random.below(4) === 0 ? { index: 9, term: 2, confState: VOTERS } : undefined;
    const bytes = random.damage(random.damage(encodeMessage({ ...random.message(2n, 5, 9, 4), snapshot }), 1), 2);
    let decoded: Message;
    try {
      decoded = decodeMessage(bytes);
    } catch (error) {
      assert.ok(error instanceof AssertionError, `SEEDS=${seed}: ${error}`);
      events.count('rejected');
      continue;
    }
    assert.deepEqual(decodeMessage(encodeMessage(decoded)), decoded, `SEEDS=${seed}`);
    events.count('decoded');
  }
});
