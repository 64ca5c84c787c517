/**
 * Tests that turns are bounded: a member with a large backlog receives, writes and applies it in batches, and serves
 * clients in between.
 *
 * A real member runs in the test's thread. The test acts as its leader and its host.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { encodePut, encodeRange } from '../../src/client/kv/requests.js';
import { AlarmAction, AlarmType } from '../../src/member/apply/alarms.js';
import { TURN_BYTES_MAX } from '../../src/member/calls/fair-reads.js';
import { decodeMessage, MessageEncoder } from '../../src/member/raft/codec.js';
import { draftMessage } from '../../src/member/raft/outbox.js';
import { type Entry, EntryType, entryBytes, MessageType } from '../../src/member/raft/types.js';
import { Member } from '../../src/member/server/member.js';
import { lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import { BYTES_PER_TURN, OUTPUT_PER_TURN, RECORDS_PER_TURN, WEIGHT_PER_TURN } from '../../src/member/turn-limits.js';
import { alarmBit, Cell, StatusCells } from '../../src/transport/control.js';
import { EnvelopeKind, FLAG_END } from '../../src/transport/envelope.js';
import { MetricCells, Scalar } from '../../src/transport/metric-cells.js';
import { encodeInternalRequest, InternalField } from '../../src/wire/internal.js';
import { SortOrder, SortTarget } from '../../src/wire/kv.js';
import { Method } from '../../src/wire/methods.js';
import { decode, encode, type MessageInput } from '../../src/wire/schema.js';
import { temporaryDirectory } from '../support/directory.js';
import { createBoot, INITIAL_MEMBERS, type RingEnd, type RingRecord } from './in-thread.js';

const [self, leader] = INITIAL_MEMBERS;
const term = 2;
const firstIndex = INITIAL_MEMBERS.length + 1;

class Fixture {
  readonly member: Member;
  readonly host: RingEnd;
  readonly leader: RingEnd;
  /** The status cells that the host reads. */
  readonly cells: StatusCells;
  readonly #metrics: MetricCells;
  readonly #encoder = new MessageEncoder();
  #nowMs = 1_000;
  #acknowledged = 0;

  constructor(directory: string, alone = false) {
    const { boot, host, peers } = createBoot(directory, alone);
    this.host = host;
    [this.leader] = peers;
    this.cells = new StatusCells(boot.cells);
    this.#metrics = new MetricCells(boot.metrics);
    this.member = new Member(boot, lmdbDiskUnsynced);
  }

  /** Runs one turn. Returns the permitted sleep time and the member's progress. */
  turn(): { readonly sleepMs: number; readonly appended: number; readonly applied: number } {
    this.#nowMs += 1;
    const sleepMs = this.member.turn(this.#nowMs, false);
    for (const { payload } of this.leader.received(EnvelopeKind.Raft)) {
      const message = decodeMessage(payload);
      if (message.type === MessageType.AppResp) this.#acknowledged = message.index;
    }
    return { sleepMs, appended: this.#acknowledged, applied: this.#metrics.get(Scalar.proposalsApplied) };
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
      assert.ok(this.leader.sender.trySend(EnvelopeKind.Raft, 0, 0, message), 'the ring is not full');
      [part, bytes] = [[], 0];
    };
    for (const entry of entries) {
      if (bytes + entryBytes(entry) > WEIGHT_PER_TURN) send();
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
    runUntilIdle(this, 'applied');
    const response = this.host.received(EnvelopeKind.Reply).find(({ id }) => id === 901);
    assert.ok(response !== undefined, 'the range has a response');
    return decode('etcdserverpb.RangeResponse', response.payload).kvs.length > 0;
  }
}

async function createFixture(context: TestContext, alone = false): Promise<Fixture> {
  const fixture = new Fixture(temporaryDirectory(context), alone);
  context.after(() => {
    fixture.member.end('stop');
    return fixture.member.close();
  });
  return fixture;
}

function puts(count: number, valueBytes: number): Entry[] {
  const value = Buffer.alloc(valueBytes, 'v');
  return Array.from({ length: count }, (_, at) => {
    const data = encodeInternalRequest(InternalField.Put, encodePut(`key-${at}`, value, undefined), 7, at + 1);
    return { type: EntryType.Normal, term, index: firstIndex + at, data };
  });
}

/** Runs turns until the member may sleep. Returns the index reached after each. */
function runUntilIdle(fixture: Fixture, what: 'appended' | 'applied'): number[] {
  const reached: number[] = [];
  for (let done = false; !done; ) {
    const turn = fixture.turn();
    reached.push(turn[what]);
    done = turn.sleepMs > 0;
  }
  return reached;
}

/** Returns the progress made in each turn. */
function steps(reached: readonly number[], from: number): number[] {
  return reached.map((index, at) => index - (reached[at - 1] ?? from));
}

test('entries from the leader are written in bounded batches without sleeping in between', async context => {
  const fixture = await createFixture(context);
  fixture.turn();
  const entries = puts(20_000, 20);
  fixture.append(entries, 0);
  const appended = steps(runUntilIdle(fixture, 'appended'), INITIAL_MEMBERS.length);
  assert.ok(Math.max(...appended) <= 2 * RECORDS_PER_TURN, `a turn wrote ${Math.max(...appended)} entries`);
  assert.ok(appended.filter(step => step > 0).length >= 3, `${appended} entries in the turns`);
  assert.equal(
    appended.reduce((sum, step) => sum + step),
    entries.length,
    'the member sleeps only after the last entry',
  );
});

test('small entries that store large values are applied and committed in bounded batches', async context => {
  const fixture = await createFixture(context);
  fixture.turn();
  const copy = encodeInternalRequest(InternalField.Put, encodePut('key-0', '', { ignoreValue: true }), 7, 1);
  const entries = puts(40, OUTPUT_PER_TURN / 8).map((entry, at) => (at === 0 ? entry : { ...entry, data: copy }));
  fixture.append(entries, 0);
  runUntilIdle(fixture, 'appended');
  fixture.commit(entries.length + INITIAL_MEMBERS.length);
  for (let applied = 8; applied <= entries.length; applied += 8) {
    assert.equal(fixture.turn().sleepMs, 0);
    assert.equal(fixture.member.state.store.durableAppliedIndex, INITIAL_MEMBERS.length + applied);
  }
});

test('committed entries are applied in bounded batches, and clients are served in between', async context => {
  const fixture = await createFixture(context);
  fixture.turn();
  const entries = puts(20_000, 20);
  fixture.append(entries, 0);
  runUntilIdle(fixture, 'appended');
  fixture.commit(entries.length + INITIAL_MEMBERS.length);
  const before = fixture.turn().applied;
  assert.ok(before < entries.length, `${before} applied in the first turn`);
  fixture.host.received(EnvelopeKind.Reply);
  fixture.request(9, Method.KvRange, encodeRange('key-0', { serializable: true }));
  const { applied } = fixture.turn();
  assert.deepEqual(
    fixture.host.received(EnvelopeKind.Reply).map(({ id }) => id),
    [9],
  );
  assert.ok(applied < entries.length, 'the response precedes the last batch');
  const batches = steps(runUntilIdle(fixture, 'applied'), applied);
  assert.ok(Math.max(...batches, applied - before) <= 2 * RECORDS_PER_TURN, `a turn applied ${Math.max(...batches)}`);
  assert.equal(
    fixture.turn().applied,
    entries.length + INITIAL_MEMBERS.length,
    'the member sleeps only after the last entry',
  );
});

test('large entries are bounded by their bytes', async context => {
  const fixture = await createFixture(context);
  fixture.turn();
  const entries = puts(60, 100_000);
  fixture.append(entries, entries.length + INITIAL_MEMBERS.length);
  const perTurn = Math.ceil((2 * WEIGHT_PER_TURN) / 100_000);
  const applied = steps(runUntilIdle(fixture, 'applied'), INITIAL_MEMBERS.length);
  assert.ok(Math.max(...applied) <= perTurn, `${applied} entries in the turns`);
  assert.equal(
    applied.reduce((sum, step) => sum + step),
    entries.length,
  );
});

test('client requests are consumed in bounded batches', async context => {
  const fixture = await createFixture(context, true);
  fixture.turn();
  fixture.member.campaign();
  runUntilIdle(fixture, 'applied');
  const value = Buffer.alloc(50_000, 'v');
  for (let id = 1; id <= 60; id += 1) fixture.request(id, Method.KvPut, encodePut(`key-${id}`, value, undefined));
  const responses: number[] = [];
  for (let done = false; !done; ) {
    done = fixture.turn().sleepMs > 0;
    responses.push(fixture.host.received(EnvelopeKind.Reply).length);
  }
  const perTurn = Math.ceil((2 * BYTES_PER_TURN) / value.length);
  assert.ok(Math.max(...responses) <= perTurn, `${responses} responses in the turns`);
  assert.equal(
    responses.reduce((sum, count) => sum + count),
    60,
  );
});

/** Creates a single-member leader with `count` keys with values of 50,000 bytes. */
async function createFixtureWithKeys(context: TestContext, count: number): Promise<Fixture> {
  const fixture = await createFixture(context, true);
  fixture.turn();
  fixture.member.campaign();
  runUntilIdle(fixture, 'applied');
  const value = Buffer.alloc(50_000, 'v');
  for (let id = 1; id <= count; id += 1) fixture.request(id, Method.KvPut, encodePut(`key-${id}`, value, undefined));
  runUntilIdle(fixture, 'applied');
  fixture.host.all();
  return fixture;
}

/** Runs turns until call `id` completes, and `between` after the first. Returns the response and each turn's output. */
function runUntilResponse(
  fixture: Fixture,
  id: number,
  between: () => void,
): { response: Uint8Array; turns: RingRecord[][] } {
  const turns: RingRecord[][] = [];
  let parts: Uint8Array[] = [];
  for (;;) {
    fixture.turn();
    const records = fixture.host.all();
    turns.push(records);
    for (const { kind, aux, payload } of records.filter(record => record.id === id)) {
      assert.ok(kind === EnvelopeKind.Part || kind === EnvelopeKind.Reply, `kind ${kind}`);
      if (kind === EnvelopeKind.Part && aux === 1) parts = [];
      parts.push(payload);
      if (kind === EnvelopeKind.Reply) return { response: Buffer.concat(parts), turns };
    }
    if (turns.length === 1) between();
  }
}

for (const [order, sortOrder] of [
  ['by key', 'none'],
  ['sorted', 'descend'],
] as const) {
  test(`a large range is read in bounded chunks, and other calls are served in between (${order})`, async context => {
    const fixture = await createFixtureWithKeys(context, 100);
    const range = { key: Buffer.from('key'), range_end: Buffer.from('kez'), serializable: true };
    const sort = sortOrder === 'none' ? {} : { sort_order: SortOrder.Descend, sort_target: SortTarget.Key };
    fixture.request(500, Method.KvRange, encode('etcdserverpb.RangeRequest', { ...range, ...sort }));
    const { response, turns } = runUntilResponse(fixture, 500, () => {
      fixture.request(501, Method.KvPut, encodePut('key-1', 'new', undefined));
      fixture.request(502, Method.KvRange, encodeRange('key-2', { serializable: true }));
    });
    const { kvs, count } = decode('etcdserverpb.RangeResponse', response);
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
    const bytes = turns.map(records => records.reduce((sum, { payload }) => sum + payload.length, 0));
    assert.ok(Math.max(...bytes) < 2 * TURN_BYTES_MAX || sortOrder !== 'none', `${bytes} bytes in the turns`);
    const small = turns.findIndex(records => records.some(({ id }) => id === 502));
    assert.ok(small !== -1 && small < turns.length - 1, `the small read completes in turn ${small}`);
  });
}

for (const [what, options, readings] of [
  ['only the keys, sorted by value', { keys_only: true, sort_order: 1, sort_target: SortTarget.Value }, 2],
  ['sorted, which takes two passes', { sort_order: 2, sort_target: SortTarget.Value }, 2],
] as const) {
  test(`the bytes that a range reads per turn are bounded, however small its output (${what})`, async context => {
    const fixture = await createFixtureWithKeys(context, 100);
    const range = { key: Buffer.from('key'), range_end: Buffer.from('kez'), serializable: true, ...options };
    fixture.request(500, Method.KvRange, encode('etcdserverpb.RangeRequest', range));
    const { response, turns } = runUntilResponse(fixture, 500, () => undefined);
    assert.equal(decode('etcdserverpb.RangeResponse', response).kvs.length, 100);
    const turnsMin = (readings * 100 * 50_000) / (2 * TURN_BYTES_MAX);
    assert.ok(turns.length >= turnsMin, `${turns.length} turns, not ${turnsMin}`);
  });
}

test('a large range restarts if a compaction overtakes it', async context => {
  const fixture = await createFixtureWithKeys(context, 100);
  fixture.request(500, Method.KvRange, encodeRange({ prefix: 'key' }, { serializable: true }));
  const { response, turns } = runUntilResponse(fixture, 500, () => {
    fixture.request(501, Method.KvPut, encodePut('key-99', 'new', undefined));
    const newest = encode('etcdserverpb.CompactionRequest', { revision: 102n, physical: false });
    fixture.request(502, Method.KvCompact, newest);
  });
  const { header, kvs } = decode('etcdserverpb.RangeResponse', response);
  assert.equal(kvs.length, 100);
  assert.equal(Buffer.from(kvs.at(-1)?.value ?? []).toString(), 'new');
  assert.equal(header?.revision, 102n);
  assert.equal(turns.flat().filter(({ kind, aux }) => kind === EnvelopeKind.Part && aux === 1).length, 2);
});

test('transaction ranges are read in chunks at one revision, and restart after a compaction', async context => {
  const fixture = await createFixtureWithKeys(context, 100);
  const range = { key: Buffer.from('key'), range_end: Buffer.from('kez'), serializable: true };
  const success = [{ request_range: range }, { request_range: { ...range, limit: 1n } }, { request_range: range }];
  const valuesOf = (response: Uint8Array): (number | undefined)[][] =>
    decode('etcdserverpb.TxnResponse', response).responses.map(
      ({ response_range }) => response_range?.kvs.map(({ value }) => value.length) ?? [],
    );
  fixture.request(500, Method.KvTxn, encode('etcdserverpb.TxnRequest', { success }));
  const first = runUntilResponse(fixture, 500, () => {
    fixture.request(501, Method.KvPut, encodePut('key-99', 'new', undefined));
    fixture.request(502, Method.KvRange, encodeRange('key-2', { serializable: true }));
  });
  const old = Array<number>(100).fill(50_000);
  assert.deepEqual(valuesOf(first.response), [old, [50_000], old]);
  const bytes = first.turns.map(records => records.reduce((sum, { payload }) => sum + payload.length, 0));
  assert.ok(Math.max(...bytes) < 2 * TURN_BYTES_MAX, `${bytes} bytes in the turns`);
  const small = first.turns.findIndex(records => records.some(({ id }) => id === 502));
  assert.ok(small !== -1 && small < first.turns.length - 1, `the small read completes in turn ${small}`);

  fixture.request(503, Method.KvTxn, encode('etcdserverpb.TxnRequest', { success }));
  const second = runUntilResponse(fixture, 503, () => {
    fixture.request(504, Method.KvPut, encodePut('key-98', 'newer', undefined));
    fixture.request(505, Method.KvCompact, encode('etcdserverpb.CompactionRequest', { revision: 103n }));
  });
  assert.deepEqual(valuesOf(second.response), [[...old.slice(0, -2), 5, 3], [50_000], [...old.slice(0, -2), 5, 3]]);
  assert.equal(decode('etcdserverpb.TxnResponse', second.response).header?.revision, 103n);
});

test('a checkpoint restore voids stale member-initiated entries, but not client requests', async context => {
  const fixture = await createFixture(context);
  fixture.turn();
  const checkpoint = (request: MessageInput<'kvorumpb.HostRequest'>) =>
    [InternalField.Checkpoint, encode('kvorumpb.HostRequest', { session: 1n, ...request })] as const;
  const alarm = { action: AlarmAction.Activate, memberID: 7n, alarm: AlarmType.NoSpace };
  const requests = [
    [InternalField.LeaseGrant, encode('etcdserverpb.LeaseGrantRequest', { ID: 5n, TTL: 60n })],
    [InternalField.Put, encodePut('leased', 'x', { lease: { id: 5n } })],
    checkpoint({ number: 1, keep: true }),
    checkpoint({ number: 2, restore: 1 }),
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
  fixture.append(entries, firstIndex + 5);
  runUntilIdle(fixture, 'applied');
  assert.ok(fixture.has('leased'));
  assert.equal(fixture.cells.get(Cell.alarms), 0);
  fixture.commit(firstIndex + 7);
  runUntilIdle(fixture, 'applied');
  assert.ok(!fixture.has('leased'));
  assert.equal(fixture.cells.get(Cell.alarms), alarmBit(AlarmType.NoSpace));
});
