/**
 * Turns are bounded: a member that has much to catch up with takes, writes and applies it in pieces, and hears its
 * clients between them.
 *
 * A real member runs here without a thread of its own; its rings lead to this test, which plays the leader and the host.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { encodePut, encodeRange } from '../../src/client/kv-requests.js';
import { MEMBER_DEFAULTS } from '../../src/host/config/defaults.js';
import { AlarmAction, AlarmType } from '../../src/member/apply/alarms.js';
import { TURN_BYTES_MAX } from '../../src/member/calls/fair-reads.js';
import { decodeMessage, MessageEncoder } from '../../src/member/raft/codec.js';
import { draftMessage } from '../../src/member/raft/outbox.js';
import { type Entry, EntryType, entryBytes, MessageType } from '../../src/member/raft/types.js';
import { Member } from '../../src/member/server/member.js';
import { lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import { bytesPerTurn, recordsPerTurn, weightPerTurn } from '../../src/member/turn-limits.js';
import { alarmBit, Cell, type MemberBoot, type MemberSettings, StatusCells } from '../../src/transport/control.js';
import { createDoorbell, Doorbell } from '../../src/transport/doorbell.js';
import { EnvelopeKind, FLAG_END } from '../../src/transport/envelope.js';
import { createLink, type LinkBuffers } from '../../src/transport/layout.js';
import { MetricCells, Scalar } from '../../src/transport/metric-cells.js';
import { Receiver } from '../../src/transport/receiver.js';
import { Sender } from '../../src/transport/sender.js';
import { encodeInternalRequest, InternalField } from '../../src/wire/internal.js';
import { SortOrder, SortTarget } from '../../src/wire/kv.js';
import { Method } from '../../src/wire/methods.js';
import { decode, encode, type MessageInput } from '../../src/wire/schema.js';
import { temporaryDirectory } from './log/support.js';

const settings: MemberSettings = { ...MEMBER_DEFAULTS, durable: false };
const names = ['m1', 'm2', 'm3'];
const founding = names.map((name, at) => ({ id: BigInt(at + 1), name, peerUrls: [`http://${name}`], clientUrls: [] }));
const [self, leader] = [founding[0] as (typeof founding)[0], founding[1] as (typeof founding)[0]];
const term = 2;
const firstIndex = founding.length + 1;

interface RingRecord {
  readonly kind: number;
  readonly aux: number;
  readonly id: number;
  readonly payload: Uint8Array;
}

/** The other end of a member's ring. */
class End {
  readonly link: LinkBuffers = createLink(8 * 1024 * 1024);
  readonly back: LinkBuffers = createLink(8 * 1024 * 1024);
  readonly bell = createDoorbell();
  readonly sender: Sender;
  readonly #receiver: Receiver;

  constructor(member: Doorbell) {
    this.sender = new Sender({ link: this.link, incarnation: 1, doorbell: member });
    this.#receiver = new Receiver({ link: this.back, incarnation: 1, doorbell: member });
  }

  /** What the member has said since, of one kind. */
  heard(kind: number): RingRecord[] {
    return this.all().filter(record => record.kind === kind);
  }

  /** What the member has said since. */
  all(): RingRecord[] {
    const records: RingRecord[] = [];
    this.#receiver.drain((kind, aux, id, payload) => {
      records.push({ kind, aux, id, payload: Uint8Array.from(payload) });
    }, 100_000);
    return records;
  }
}

class Stage {
  readonly member: Member;
  readonly host: End;
  readonly leader: End;
  /** What the host reads. */
  readonly cells = new StatusCells();
  readonly #metrics = new MetricCells();
  readonly #encoder = new MessageEncoder();
  #nowMs = 1_000;
  #acknowledged = 0;

  constructor(directory: string, alone = false) {
    const bell = createDoorbell();
    const doorbell = new Doorbell(bell);
    this.host = new End(doorbell);
    this.leader = new End(doorbell);
    const { link: fromPeer, back: toPeer } = this.leader;
    const boot: MemberBoot = {
      ...{
        position: 0,
        session: 1n,
        clusterId: 1n,
        identity: self,
        founding: alone ? [self] : founding,
        directory,
        mayFound: true,
      },
      ...{ settings, incarnation: 1, startTimeMs: 1, seed: 1, doorbell: bell, hostDoorbell: this.host.bell },
      ...{ cells: this.cells.buffer, metrics: this.#metrics.buffer, diskFaults: new SharedArrayBuffer(16) },
      ...{ fromHost: this.host.link, toHost: this.host.back },
      peers: alone ? [] : [{ position: 1, id: leader.id, doorbell: this.leader.bell, fromPeer, toPeer }],
    };
    this.member = new Member(boot, lmdbDiskUnsynced);
  }

  /** One turn: how far it may rest, and how far it has come. */
  turn(): { readonly restMs: number; readonly appended: number; readonly applied: number } {
    this.#nowMs += 1;
    const restMs = this.member.turn(this.#nowMs, false);
    for (const { payload } of this.leader.heard(EnvelopeKind.Raft)) {
      const message = decodeMessage(payload);
      if (message.type === MessageType.AppResp) this.#acknowledged = message.index;
    }
    return { restMs, appended: this.#acknowledged, applied: this.#metrics.get(Scalar.proposalsApplied) };
  }

  /** Sends the entries as a leader does: in messages of limited weight. */
  append(entries: readonly Entry[], commit: number): void {
    let part: Entry[] = [];
    let bytes = 0;
    const send = () => {
      const index = (part[0]?.index ?? 0) - 1;
      const logTerm = index < firstIndex ? 1 : term;
      const draft = draftMessage(MessageType.App, leader.id, self.id, term);
      const message = this.#encoder.encode({ ...draft, index, logTerm, entries: part, commit });
      assert.ok(this.leader.sender.trySend(EnvelopeKind.Raft, 0, 0, message), 'the ring has room');
      [part, bytes] = [[], 0];
    };
    for (const entry of entries) {
      if (bytes + entryBytes(entry) > weightPerTurn) send();
      part.push(entry);
      bytes += entryBytes(entry);
    }
    send();
    this.leader.sender.flush();
  }

  commit(index: number): void {
    const draft = draftMessage(MessageType.Heartbeat, leader.id, self.id, term);
    this.leader.sender.trySend(EnvelopeKind.Raft, 0, 0, this.#encoder.encode({ ...draft, commit: index }));
    this.leader.sender.flush();
  }

  request(id: number, method: number, payload: Uint8Array): void {
    this.host.sender.send(EnvelopeKind.Open, method, id, payload, undefined, FLAG_END);
    this.host.sender.flush();
  }

  /** Whether this member has a key. */
  has(key: string): boolean {
    this.host.all();
    this.request(901, Method.KvRange, encodeRange(key, { serializable: true }));
    turnsOf(this, 'applied');
    const answer = this.host.heard(EnvelopeKind.Reply).find(({ id }) => id === 901);
    assert.ok(answer !== undefined, 'the range is answered');
    return decode('etcdserverpb.RangeResponse', answer.payload).kvs.length > 0;
  }
}

async function stageOf(context: TestContext, alone = false): Promise<Stage> {
  const stage = new Stage(await temporaryDirectory(context), alone);
  context.after(() => {
    stage.member.end('stop');
    return stage.member.close();
  });
  return stage;
}

function puts(count: number, valueBytes: number): Entry[] {
  const value = Buffer.alloc(valueBytes, 'v');
  return Array.from({ length: count }, (_, at) => {
    const data = encodeInternalRequest(InternalField.Put, encodePut(`key-${at}`, value, undefined), 7, at + 1);
    return { type: EntryType.Normal, term, index: firstIndex + at, data };
  });
}

/** Turns until the member may rest; how far each came. */
function turnsOf(stage: Stage, what: 'appended' | 'applied'): number[] {
  const reached: number[] = [];
  for (let done = false; !done; ) {
    const turn = stage.turn();
    reached.push(turn[what]);
    done = turn.restMs > 0;
  }
  return reached;
}

/** What each turn came further by. */
function steps(reached: readonly number[], from: number): number[] {
  return reached.map((index, at) => index - (reached[at - 1] ?? from));
}

test('what a leader sends is written in bounded pieces, with no wait between them', async context => {
  const stage = await stageOf(context);
  stage.turn();
  const entries = puts(20_000, 20);
  stage.append(entries, 0);
  const appended = steps(turnsOf(stage, 'appended'), founding.length);
  assert.ok(Math.max(...appended) <= 2 * recordsPerTurn, `a turn wrote ${Math.max(...appended)} entries`);
  assert.ok(appended.filter(step => step > 0).length >= 3, `${appended} entries in the turns`);
  assert.equal(
    appended.reduce((sum, step) => sum + step),
    entries.length,
    'it rests when it has all',
  );
});

test('what is committed is applied in bounded pieces, and clients are answered between them', async context => {
  const stage = await stageOf(context);
  stage.turn();
  const entries = puts(20_000, 20);
  stage.append(entries, 0);
  turnsOf(stage, 'appended');
  stage.commit(entries.length + founding.length);
  const before = stage.turn().applied;
  assert.ok(before < entries.length, `${before} applied in the first turn`);
  stage.host.heard(EnvelopeKind.Reply);
  stage.request(9, Method.KvRange, encodeRange('key-0', { serializable: true }));
  const { applied } = stage.turn();
  assert.deepEqual(
    stage.host.heard(EnvelopeKind.Reply).map(({ id }) => id),
    [9],
  );
  assert.ok(applied < entries.length, 'the answer came before the end');
  const pieces = steps(turnsOf(stage, 'applied'), applied);
  assert.ok(Math.max(...pieces, applied - before) <= 2 * recordsPerTurn, `a turn applied ${Math.max(...pieces)}`);
  assert.equal(stage.turn().applied, entries.length + founding.length, 'it rests when it has applied all');
});

test('large entries are bounded by their bytes', async context => {
  const stage = await stageOf(context);
  stage.turn();
  const entries = puts(60, 100_000);
  stage.append(entries, entries.length + founding.length);
  const perTurn = Math.ceil((2 * weightPerTurn) / 100_000);
  const applied = steps(turnsOf(stage, 'applied'), founding.length);
  assert.ok(Math.max(...applied) <= perTurn, `${applied} entries in the turns`);
  assert.equal(
    applied.reduce((sum, step) => sum + step),
    entries.length,
  );
});

test('what clients send is taken in bounded pieces', async context => {
  const stage = await stageOf(context, true);
  stage.turn();
  stage.member.campaign();
  turnsOf(stage, 'applied');
  const value = Buffer.alloc(50_000, 'v');
  for (let id = 1; id <= 60; id += 1) stage.request(id, Method.KvPut, encodePut(`key-${id}`, value, undefined));
  const answers: number[] = [];
  for (let done = false; !done; ) {
    done = stage.turn().restMs > 0;
    answers.push(stage.host.heard(EnvelopeKind.Reply).length);
  }
  const perTurn = Math.ceil((2 * bytesPerTurn) / value.length);
  assert.ok(Math.max(...answers) <= perTurn, `${answers} answers in the turns`);
  assert.equal(
    answers.reduce((sum, count) => sum + count),
    60,
  );
});

/** A member that leads alone and has `count` keys with values of 50,000 bytes. */
async function stageWithKeys(context: TestContext, count: number): Promise<Stage> {
  const stage = await stageOf(context, true);
  stage.turn();
  stage.member.campaign();
  turnsOf(stage, 'applied');
  const value = Buffer.alloc(50_000, 'v');
  for (let id = 1; id <= count; id += 1) stage.request(id, Method.KvPut, encodePut(`key-${id}`, value, undefined));
  turnsOf(stage, 'applied');
  stage.host.all();
  return stage;
}

/** Turns until call `id` is answered: its answer, what each turn said, and `between` after the first of them. */
function answerTo(stage: Stage, id: number, between: () => void): { answer: Uint8Array; turns: RingRecord[][] } {
  const turns: RingRecord[][] = [];
  let parts: Uint8Array[] = [];
  for (;;) {
    stage.turn();
    const said = stage.host.all();
    turns.push(said);
    for (const { kind, aux, payload } of said.filter(record => record.id === id)) {
      assert.ok(kind === EnvelopeKind.Part || kind === EnvelopeKind.Reply, `kind ${kind}`);
      if (kind === EnvelopeKind.Part && aux === 1) parts = [];
      parts.push(payload);
      if (kind === EnvelopeKind.Reply) return { answer: Buffer.concat(parts), turns };
    }
    if (turns.length === 1) between();
  }
}

for (const [order, sortOrder] of [
  ['by key', 'none'],
  ['sorted', 'descend'],
] as const) {
  test(`a large range is read in bounded pieces, and others are answered between them (${order})`, async context => {
    const stage = await stageWithKeys(context, 100);
    const range = { key: Buffer.from('key'), range_end: Buffer.from('kez'), serializable: true };
    const sort = sortOrder === 'none' ? {} : { sort_order: SortOrder.Descend, sort_target: SortTarget.Key };
    stage.request(500, Method.KvRange, encode('etcdserverpb.RangeRequest', { ...range, ...sort }));
    const { answer, turns } = answerTo(stage, 500, () => {
      stage.request(501, Method.KvPut, encodePut('key-1', 'new', undefined));
      stage.request(502, Method.KvRange, encodeRange('key-2', { serializable: true }));
    });
    const { kvs, count } = decode('etcdserverpb.RangeResponse', answer);
    const keys = Array.from({ length: 100 }, (_, at) => `key-${at + 1}`).sort();
    assert.deepEqual(
      kvs.map(({ key }) => Buffer.from(key).toString()),
      sortOrder === 'none' ? keys : keys.reverse(),
    );
    assert.equal(count, 100n);
    assert.ok(
      kvs.every(({ value }) => value.length === 50_000),
      'all of one revision',
    );
    const bytes = turns.map(said => said.reduce((sum, { payload }) => sum + payload.length, 0));
    assert.ok(Math.max(...bytes) < 2 * TURN_BYTES_MAX || sortOrder !== 'none', `${bytes} bytes in the turns`);
    const small = turns.findIndex(said => said.some(({ id }) => id === 502));
    assert.ok(small !== -1 && small < turns.length - 1, `the small read is answered in turn ${small}`);
  });
}

for (const [what, asked, readings] of [
  ['only keys', { keys_only: true }, 1],
  ['sorted: once to find them all, once to write them', { sort_order: 2, sort_target: SortTarget.Value }, 2],
] as const) {
  test(`what a range reads is bounded, however little of it comes out (${what})`, async context => {
    const stage = await stageWithKeys(context, 100);
    const range = { key: Buffer.from('key'), range_end: Buffer.from('kez'), serializable: true, ...asked };
    stage.request(500, Method.KvRange, encode('etcdserverpb.RangeRequest', range));
    const { answer, turns } = answerTo(stage, 500, () => undefined);
    assert.equal(decode('etcdserverpb.RangeResponse', answer).kvs.length, 100);
    const turnsMin = (readings * 100 * 50_000) / (2 * TURN_BYTES_MAX);
    assert.ok(turns.length >= turnsMin, `${turns.length} turns, not ${turnsMin}`);
  });
}

test('a large range that a compaction overtakes begins anew', async context => {
  const stage = await stageWithKeys(context, 100);
  stage.request(500, Method.KvRange, encodeRange({ prefix: 'key' }, { serializable: true }));
  const { answer, turns } = answerTo(stage, 500, () => {
    stage.request(501, Method.KvPut, encodePut('key-99', 'new', undefined));
    const newest = encode('etcdserverpb.CompactionRequest', { revision: 102n, physical: false });
    stage.request(502, Method.KvCompact, newest);
  });
  const { header, kvs } = decode('etcdserverpb.RangeResponse', answer);
  assert.equal(kvs.length, 100);
  assert.equal(Buffer.from(kvs.at(-1)?.value ?? []).toString(), 'new');
  assert.equal(header?.revision, 102n);
  assert.equal(turns.flat().filter(({ kind, aux }) => kind === EnvelopeKind.Part && aux === 1).length, 2);
});

test('ranges of a transaction are read in bounded pieces at one revision, and begin anew likewise', async context => {
  const stage = await stageWithKeys(context, 100);
  const range = { key: Buffer.from('key'), range_end: Buffer.from('kez'), serializable: true };
  const success = [{ request_range: range }, { request_range: { ...range, limit: 1n } }, { request_range: range }];
  const valuesOf = (answer: Uint8Array): (number | undefined)[][] =>
    decode('etcdserverpb.TxnResponse', answer).responses.map(
      ({ response_range }) => response_range?.kvs.map(({ value }) => value.length) ?? [],
    );
  stage.request(500, Method.KvTxn, encode('etcdserverpb.TxnRequest', { success }));
  const first = answerTo(stage, 500, () => {
    stage.request(501, Method.KvPut, encodePut('key-99', 'new', undefined));
    stage.request(502, Method.KvRange, encodeRange('key-2', { serializable: true }));
  });
  const old = Array<number>(100).fill(50_000);
  assert.deepEqual(valuesOf(first.answer), [old, [50_000], old]);
  const bytes = first.turns.map(said => said.reduce((sum, { payload }) => sum + payload.length, 0));
  assert.ok(Math.max(...bytes) < 2 * TURN_BYTES_MAX, `${bytes} bytes in the turns`);
  const small = first.turns.findIndex(said => said.some(({ id }) => id === 502));
  assert.ok(small !== -1 && small < first.turns.length - 1, `the small read is answered in turn ${small}`);

  stage.request(503, Method.KvTxn, encode('etcdserverpb.TxnRequest', { success }));
  const second = answerTo(stage, 503, () => {
    stage.request(504, Method.KvPut, encodePut('key-98', 'newer', undefined));
    stage.request(505, Method.KvCompact, encode('etcdserverpb.CompactionRequest', { revision: 103n }));
  });
  assert.deepEqual(valuesOf(second.answer), [[...old.slice(0, -2), 5, 3], [50_000], [...old.slice(0, -2), 5, 3]]);
  assert.equal(decode('etcdserverpb.TxnResponse', second.answer).header?.revision, 103n);
});

test('what a member found before the state went back has no effect after it; what clients ask has', async context => {
  const stage = await stageOf(context);
  stage.turn();
  const lab = (request: MessageInput<'kvorumpb.LabRequest'>) =>
    [InternalField.Lab, encode('kvorumpb.LabRequest', { session: 1n, ...request })] as const;
  const alarm = { action: AlarmAction.Activate, memberID: 7n, alarm: AlarmType.NoSpace };
  const requests = [
    [InternalField.LeaseGrant, encode('etcdserverpb.LeaseGrantRequest', { ID: 5n, TTL: 60n })],
    [InternalField.Put, encodePut('leased', 'x', { lease: { id: 5n } })],
    lab({ number: 1, keep: true }),
    lab({ number: 2, restore: 1 }),
    [InternalField.LeaseRevoke, encode('kvorumpb.LeaseExpiry', { ID: 5n, restores: 0 })],
    [InternalField.Alarm, encode('kvorumpb.ConditionalAlarm', { ...alarm, restores: 0 })],
    [InternalField.LeaseRevoke, encode('etcdserverpb.LeaseRevokeRequest', { ID: 5n })],
    [InternalField.Alarm, encode('etcdserverpb.AlarmRequest', alarm)],
  ] as const;
  const entries = requests.map(([field, body], at) => {
    return {
      type: EntryType.Normal,
      term,
      index: firstIndex + at,
      data: encodeInternalRequest(field, body, 7, at + 1),
    };
  });
  stage.append(entries, firstIndex + 5);
  turnsOf(stage, 'applied');
  assert.ok(stage.has('leased'));
  assert.equal(stage.cells.get(Cell.alarms), 0);
  stage.commit(firstIndex + 7);
  turnsOf(stage, 'applied');
  assert.ok(!stage.has('leased'));
  assert.equal(stage.cells.get(Cell.alarms), alarmBit(AlarmType.NoSpace));
});
