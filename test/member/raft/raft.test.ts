/**
 * Tests for the Raft class: the guarantees of a Ready, the required call order, and assertions on impossible input.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { EMPTY_CONF_STATE } from '../../../src/member/raft/conf-change.js';
import { draftMessage } from '../../../src/member/raft/outbox.js';
import { Raft } from '../../../src/member/raft/raft.js';
import { READS_WAITING_MAX } from '../../../src/member/raft/reads.js';
import {
  type Entry,
  EntryType,
  type Message,
  MessageType,
  type RaftOptions,
  type Ready,
} from '../../../src/member/raft/types.js';
import { bootstrapEntries } from './support/bootstrap.js';
import { MemoryLog } from './support/memory-log.js';

const ASSERTION_ERROR = { name: 'AssertionError' };

interface Fixture {
  readonly raft: Raft;
  readonly log: MemoryLog;
  /** Processes all pending Readies and returns them. */
  readonly drain: () => readonly Ready[];
}

/** Creates one manually driven Raft core of a bootstrapped cluster, with the bootstrap entries applied. */
function createFixture(
  voters: readonly bigint[],
  options: Partial<RaftOptions> = {},
  extra: readonly Entry[] = [],
): Fixture {
  const log = new MemoryLog();
  const entries = [...bootstrapEntries(voters), ...extra];
  log.bootstrap(entries, { term: 1, vote: 0n, commit: voters.length }, { ...EMPTY_CONF_STATE, voters });
  const raft = new Raft({
    id: 1n,
    storage: log,
    electionTicks: 10,
    heartbeatTicks: 1,
    preVote: false,
    checkQuorum: false,
    messageBytesMax: 1 << 20,
    inflightMessagesMax: 64,
    uncommittedBytesMax: 1 << 20,
    appliedIndex: voters.length,
    prng: new Prng(1),
    ...options,
  });
  return { raft, log, drain: () => drain(raft, log) };
}

function drain(raft: Raft, log: MemoryLog): readonly Ready[] {
  const readies: Ready[] = [];
  while (raft.hasReady()) {
    const ready = raft.ready();
    readies.push(ready);
    if (ready.snapshot !== undefined) log.installSnapshot(ready.snapshot);
    log.append(ready.entries, ready.hardState, ready.mustSync);
    raft.advance(ready);
  }
  return readies;
}

function createLeader(voters: readonly bigint[], options: Partial<RaftOptions> = {}): Fixture {
  const fixture = createFixture(voters, options);
  fixture.raft.campaign();
  fixture.drain();
  for (const id of voters.slice(1, Math.floor(voters.length / 2) + 1)) {
    fixture.raft.step(draftMessage(MessageType.VoteResp, id, 1n, 2));
  }
  fixture.drain();
  assert.equal(fixture.raft.isLeader, true);
  const index = fixture.raft.status.lastIndex;
  for (const from of voters.slice(1)) fixture.raft.step(createMessage(MessageType.AppResp, { from, index }));
  fixture.drain();
  return fixture;
}

function createMessage(type: MessageType, fields: Partial<Message>): Message {
  return { ...draftMessage(type, 2n, 1n, 2), ...fields };
}

const normal = (text: string) => ({ type: EntryType.Normal, data: Buffer.from(text) });
const entry = (index: number, term: number): Entry => ({ type: EntryType.Normal, term, index, data: Buffer.from('x') });

test('Ready.mustSync is true unless only the commit index changed (raft 0675f3d)', () => {
  const { raft, drain } = createLeader([1n, 2n, 3n]);
  raft.propose([normal('a')]);
  assert.deepEqual(
    drain().map(ready => ready.mustSync),
    [true],
    'entries',
  );
  raft.step(createMessage(MessageType.AppResp, { index: 5 }));
  const [commit] = drain();
  assert.equal(commit!.mustSync, false, 'commit');
  assert.deepEqual(commit!.hardState, { term: 2, vote: 1n, commit: 5 });
  raft.step(createMessage(MessageType.Heartbeat, { term: 3 }));
  const [term] = drain();
  assert.equal(term!.mustSync, true, 'term');
  assert.deepEqual(term!.hardState, { term: 3, vote: 0n, commit: 5 });
  raft.readIndex(1);
  assert.deepEqual(
    drain().map(ready => [ready.mustSync, ready.hardState]),
    [[false, undefined]],
    'messages only',
  );
});

test('Raft asserts on ready, tick and step while a Ready is outstanding, and on a wrong advance', () => {
  const { raft, log } = createLeader([1n, 2n, 3n]);
  raft.propose([normal('a')]);
  assert.equal(raft.hasReady(), true);
  const ready = raft.ready();
  assert.throws(() => raft.ready(), ASSERTION_ERROR);
  assert.throws(() => raft.tick(), ASSERTION_ERROR);
  assert.throws(() => raft.step(createMessage(MessageType.AppResp, { index: 4 })), ASSERTION_ERROR);
  assert.throws(() => raft.advance({ ...ready }), ASSERTION_ERROR);
  log.append(ready.entries, ready.hardState, ready.mustSync);
  raft.advance(ready);
  assert.throws(() => raft.advance(ready), ASSERTION_ERROR);
});

for (const voters of [[1n], [1n, 2n, 3n]]) {
  test(`a proposal made while a Ready is outstanding goes into the next Ready, voters: ${voters.length}`, () => {
    const { raft, log, drain } = createLeader(voters);
    raft.propose([normal('a')]);
    assert.equal(raft.hasReady(), true);
    const ready = raft.ready();
    const entries = [...ready.entries];
    const messages = [...ready.sendNow];
    assert.equal(messages.length, voters.length - 1);
    assert.equal(raft.propose([normal('b')]), 'accepted');
    assert.equal(raft.readIndex(1), 'accepted');
    assert.deepEqual(ready.entries, entries);
    assert.deepEqual(ready.sendNow, messages);
    log.append(ready.entries, ready.hardState, ready.mustSync);
    raft.advance(ready);
    assert.deepEqual(
      drain()[0]!.entries.map(({ data }) => `${Buffer.from(data)}`),
      ['b'],
    );
  });
}

test("a leader's own log counts only when it is on disk", () => {
  const { raft, log, drain } = createLeader([1n, 2n, 3n]);
  raft.propose([normal('a')]);
  assert.equal(raft.hasReady(), true);
  const ready = raft.ready();
  assert.deepEqual(
    ready.sendNow.map(message => message.entries.length),
    [1, 1],
    'sent before it is on disk',
  );
  assert.equal(raft.status.progress[0]!.match, 4);
  log.append(ready.entries, ready.hardState, ready.mustSync);
  raft.advance(ready);
  assert.equal(raft.status.progress[0]!.match, 5);
  drain();
});

test('committed entries arrive in ordered batches, and the commit index never decreases (raft 8ecce32)', () => {
  const { raft, drain } = createLeader([1n], { committedBytesMax: 520 });
  raft.propose(['aa', 'bb', 'cc', 'dd', 'ee'].map(normal));
  const readies = drain();
  assert.deepEqual(
    readies.map(ready => ready.committedEntries.map(({ index }) => index)),
    [[], [3, 4], [5, 6], [7]],
  );
  const commits = readies.flatMap(ready => (ready.hardState === undefined ? [] : [ready.hardState.commit]));
  assert.deepEqual(commits, [7]);
});

test('an entry is never applied in a Ready before the one that persists it', () => {
  const { raft, drain } = createFixture([1n, 2n, 3n]);
  const entries = [entry(4, 2), entry(5, 2)];
  raft.step(createMessage(MessageType.App, { index: 3, logTerm: 1, entries, commit: 5 }));
  const [ready] = drain();
  assert.deepEqual(ready!.entries, entries);
  assert.deepEqual(ready!.committedEntries, entries);
});

test('I1: Raft asserts on a second leader in a term', () => {
  const { raft } = createLeader([1n, 2n, 3n]);
  for (const type of [MessageType.App, MessageType.Heartbeat, MessageType.Snap]) {
    assert.throws(() => raft.step(createMessage(type, {})), ASSERTION_ERROR);
  }
  const follower = createFixture([1n, 2n, 3n]).raft;
  follower.step(createMessage(MessageType.Heartbeat, {}));
  assert.throws(() => follower.step(createMessage(MessageType.Heartbeat, { from: 3n })), ASSERTION_ERROR);
});

/** Returns a follower that has committed the entries 4 to 6 of term 2. */
function createFollower(): Fixture {
  const fixture = createFixture([1n, 2n, 3n]);
  const entries = [entry(4, 2), entry(5, 2), entry(6, 2)];
  fixture.raft.step(createMessage(MessageType.App, { index: 3, logTerm: 1, entries, commit: 6 }));
  fixture.drain();
  return fixture;
}

const snapshotAt = (index: number, term: number): Partial<Message> => ({
  type: MessageType.Snap,
  commit: 0,
  snapshot: { index, term, confState: { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] } },
});

for (const [name, compactedTo, fields, isConflict] of [
  ['an entry that replaces a committed one', 0, { index: 4, logTerm: 2, entries: [entry(5, 3)] }, true],
  ['another term at the commit index', 0, { index: 6, logTerm: 3 }, true],
  ['an older term at a committed index', 0, { index: 5, logTerm: 1 }, true],
  ['a newer term at a compacted index', 6, { index: 3, logTerm: 1, entries: [entry(4, 3)] }, true],
  ['a snapshot that ends in another committed entry', 0, snapshotAt(5, 3), true],
  ['committed entries and new ones', 0, { index: 5, logTerm: 2, entries: [entry(6, 2), entry(7, 3)] }, false],
  ['compacted entries', 6, { index: 3, logTerm: 1, entries: [entry(4, 2)] }, false],
  ['a gap after the commit index', 0, { index: 7, logTerm: 3 }, false],
  ['a snapshot of committed entries', 0, snapshotAt(5, 2), false],
] as const) {
  test(`I4: a follower ${isConflict ? 'ignores' : 'follows'} a leader that sends ${name}`, () => {
    const { raft, log, drain } = createFollower();
    if (compactedTo > 0) log.compact(compactedTo, raft.confState);
    raft.step(createMessage(MessageType.App, { from: 3n, term: 3, commit: 7, ...fields }));
    raft.step(createMessage(MessageType.Heartbeat, { from: 3n, term: 3 }));
    const responses = drain().flatMap(ready => [...ready.sendNow, ...ready.sendAfterPersist]);
    assert.deepEqual(
      [raft.committedConflict, raft.leader, responses.length],
      isConflict ? [{ leader: 3n, term: 3 }, 0n, 0] : [undefined, 3n, 2],
    );
  });
}

test('I4: a follower only drops the append of a deposed leader whose conflicting entry is not committed', () => {
  const { raft, drain } = createFixture([1n, 2n, 3n], { preVote: true }, [entry(4, 1)]);
  raft.step(createMessage(MessageType.Heartbeat, { term: 2 }));
  raft.step(createMessage(MessageType.PreVote, { from: 3n, term: 4, index: 4, logTerm: 1, commit: 4, commitTerm: 1 }));
  drain();
  assert.deepEqual([raft.term, raft.committedIndex], [2, 4]);
  raft.step(createMessage(MessageType.App, { index: 3, logTerm: 1, entries: [entry(4, 2)], commit: 3 }));
  assert.deepEqual([drain(), raft.committedConflict], [[], undefined]);
});

test('I8: Raft asserts on a commit index beyond the log (etcd #13509)', () => {
  const { raft } = createFixture([1n, 2n, 3n]);
  assert.throws(() => raft.step(createMessage(MessageType.Heartbeat, { commit: 9 })), /corrupted, truncated or lost/);
});

test("I4: a committed entry is never overwritten, and an ack beyond the leader's log fails an assertion", () => {
  const { raft } = createFixture([1n, 2n, 3n]);
  const conflicting = createMessage(MessageType.App, { index: 2, logTerm: 1, entries: [entry(3, 2)] });
  raft.step(conflicting);
  assert.deepEqual(raft.hasReady() && raft.ready().entries, [], 'entry 3 is committed, so it must be ignored');
  const other = createFixture([1n, 2n, 3n], { appliedIndex: 3 });
  assert.throws(
    () => other.raft.step(createMessage(MessageType.App, { index: 3, logTerm: 1, entries: [entry(3, 2)] })),
    ASSERTION_ERROR,
  );
  assert.throws(
    () => createLeader([1n, 2n, 3n]).raft.step(createMessage(MessageType.AppResp, { index: 99 })),
    ASSERTION_ERROR,
  );
});

test('I16: Raft asserts on an echo of a read position that was never assigned', () => {
  const { raft } = createLeader([1n, 2n, 3n]);
  assert.throws(() => raft.step(createMessage(MessageType.HeartbeatResp, { context: 1 })), ASSERTION_ERROR);
});

test('the Raft constructor asserts on an inconsistent state or invalid options', () => {
  const lost = /was the log lost/;
  assert.throws(() => createFixture([1n, 2n, 3n], { appliedIndex: 4 }), lost, 'applied beyond the log');
  const compacted = () => {
    const log = new MemoryLog();
    log.installSnapshot({ index: 10, term: 2, confState: { ...EMPTY_CONF_STATE, voters: [1n] } });
    return log;
  };
  assert.throws(
    () => createFixture([1n], { storage: compacted(), appliedIndex: 9 }),
    ASSERTION_ERROR,
    'state older than the log',
  );
  assert.throws(() => createFixture([1n], { id: 0n }), ASSERTION_ERROR);
  assert.throws(() => createFixture([1n], { electionTicks: 1 }), ASSERTION_ERROR);
});

test('a log newer than the hard state, left by a crash during snapshot installation, raises the term', () => {
  const log = new MemoryLog();
  log.installSnapshot({ index: 10, term: 4, confState: { ...EMPTY_CONF_STATE, voters: [1n, 2n, 3n] } });
  const { raft, drain } = createFixture([1n, 2n, 3n], { storage: log, appliedIndex: 10 });
  assert.deepEqual([raft.term, raft.committedIndex], [4, 10]);
  assert.deepEqual(
    drain().map(ready => ready.hardState),
    [{ term: 4, vote: 0n, commit: 10 }],
  );
});

test('an ack for an older leader is dropped when the term changes (I10)', () => {
  const { raft, drain } = createFixture([1n, 2n, 3n]);
  raft.step(createMessage(MessageType.App, { index: 3, logTerm: 1, entries: [entry(4, 2)] }));
  raft.step(createMessage(MessageType.App, { from: 3n, term: 3, index: 3, logTerm: 1, entries: [entry(4, 3)] }));
  const [ready] = drain();
  assert.deepEqual(
    ready!.entries.map(({ term }) => term),
    [3],
  );
  assert.deepEqual(
    ready!.sendAfterPersist.map(({ to, term, index }) => [to, term, index]),
    [[3n, 3, 4]],
  );
});

test('merging acks never drops a rejection or replaces a higher ack with a lower one', () => {
  const { raft, drain } = createFixture([1n, 2n, 3n]);
  raft.step(createMessage(MessageType.App, { index: 4, logTerm: 9 }));
  raft.step(createMessage(MessageType.App, { index: 3, logTerm: 1, entries: [entry(4, 2), entry(5, 2)] }));
  raft.step(createMessage(MessageType.App, { index: 3, logTerm: 1, entries: [entry(4, 2)] }));
  const [ready] = drain();
  assert.deepEqual(
    ready!.sendAfterPersist.map(({ reject, index }) => [reject, index]),
    [
      [true, 4],
      [false, 5],
      [false, 4],
    ],
  );
});

test('readIndex drops requests beyond the limit of unconfirmed reads', () => {
  const { raft } = createLeader([1n, 2n, 3n]);
  for (let i = 1; i <= READS_WAITING_MAX; i++) assert.equal(raft.readIndex(i), 'accepted');
  assert.equal(raft.readIndex(READS_WAITING_MAX + 1), 'dropped');
  assert.throws(() => raft.readIndex(0), ASSERTION_ERROR);
});

test('hasReady is false on an idle member', () => {
  const { raft, drain } = createLeader([1n]);
  drain();
  assert.equal(raft.hasReady(), false);
  raft.campaign();
  assert.equal(raft.hasReady(), false, 'a leader does not campaign');
  raft.tick();
  assert.equal(raft.hasReady(), false, 'no peers to send heartbeats to');
});

test('campaigning scans for unapplied conf changes (I13) and reads each entry only once', context => {
  const data = new Uint8Array(10);
  const extra = [4, 5, 6].map(index => ({ type: EntryType.Normal, term: 1, index, data }));
  const { raft, log } = createFixture([1n, 2n, 3n], {}, extra);
  raft.step({ ...draftMessage(MessageType.Heartbeat, 2n, 1n, 1), commit: 6 });
  const reading = context.mock.method(log, 'entries').mock;
  for (let election = 1; election <= 5; election++) raft.campaign();
  assert.equal(raft.term, 6);
  assert.deepEqual(
    reading.calls.map(({ arguments: [low, high] }) => [low, high]),
    [[4, 7]],
  );
});

test('election timeouts cover exactly [electionTicks, 2 * electionTicks - 1]', () => {
  const seen = new Set<number>();
  for (let seed = 0; seed < 300; seed++) {
    const { raft } = createFixture([1n, 2n, 3n], { prng: new Prng(seed) });
    let ticks = 0;
    for (; raft.status.role === 0; ticks++) raft.tick();
    seen.add(ticks);
  }
  assert.deepEqual(
    [...seen].sort((a, b) => a - b),
    [10, 11, 12, 13, 14, 15, 16, 17, 18, 19],
  );
});
