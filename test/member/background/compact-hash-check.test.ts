/**
 * Tests the compaction hash check with scripted peers: which requests are sent, how responses are handled, and that a
 * member without a hash never counts as healthy.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CompactHashCheck, type CompactHashCheckContext } from '../../../src/member/background/compact-hash-check.js';
import { type PeerCaller, PeerRequest } from '../../../src/member/pending/peer-calls.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';

const intervalMs = 60_000;
const requestTimeoutMs = 7_000;

/** Member 1 is the leader. By default the hash at a revision equals the revision. */
class Fixture {
  readonly check: CompactHashCheck;
  readonly raft = { isLeader: true, term: 3 };
  readonly mvcc = { currentRevision: 40 };
  hashes = [10, 20, 30].map(revision => ({ hash: revision, revision, compactRevision: revision - 10 }));
  alarms: { memberID: bigint; alarm: number }[] = [];
  readonly raised: bigint[] = [];
  readonly logged: [msg: string, fields: Record<string, unknown>][] = [];
  readonly sent: [errorCode: number, hash: number][] = [];
  /** Calls in flight. */
  calls: [to: bigint, revision: number, caller: PeerCaller][] = [];
  #nowMs = 0;

  constructor(compactHashCheckIntervalMs = intervalMs) {
    const members = [1n, 2n, 3n].map(id => ({ id }));
    const context = {
      requestTimeoutMs,
      host: {
        log: (_level: string, msg: string, fields: Record<string, unknown>) => this.logged.push([msg, fields]),
      },
      open: {
        identity: { id: 1n },
        raft: this.raft,
        boot: { settings: { compactHashCheckIntervalMs } },
        state: {
          members: { list: () => members },
          applier: {
            mvcc: this.mvcc,
            alarms: () => this.alarms,
            compactionHashes: () => this.hashes,
            hashKvReply: (hash: { hash: number }) => Uint8Array.of(hash.hash),
          },
        },
      },
      calls: {
        call: (to: bigint, method: number, payload: Uint8Array, caller: PeerCaller) => {
          assert.equal(method, Method.KvCompact);
          this.calls.push([to, Number(decode('etcdserverpb.HashKVRequest', payload).revision), caller]);
        },
      },
      raise: (id: bigint) => this.raised.push(id),
    };
    this.check = new CompactHashCheck(context as unknown as CompactHashCheckContext);
  }

  /** Advances the clock by one interval. */
  advance(): void {
    this.check.turn(this.#nowMs);
    this.#nowMs += intervalMs;
    this.check.turn(this.#nowMs);
  }

  get requested(): string[] {
    return this.calls.map(([to, revision]) => `${to} at ${revision}`);
  }

  /** Responds with a hash per member; undefined means that the member has no hash. */
  respond(hashes: Readonly<Record<string, number | undefined>>): void {
    for (const [to, revision, caller] of this.calls.splice(0)) {
      const hash = hashes[String(to)];
      if (hash === undefined) caller.onError(EtcdErrorCode.Compacted);
      else {
        const fields = { hash, compact_revision: revision - 10, hash_revision: revision };
        caller.onResponse(encode('etcdserverpb.HashKVResponse', { header: { revision: 40 }, ...fields }));
      }
    }
  }

  get messages(): string[] {
    return this.logged.splice(0).map(([msg, { revision }]) => (revision === undefined ? msg : `${msg} ${revision}`));
  }
}

const SKIPPED = 'skipped revision in compaction hash check; was not able to check all peers';

test('the newest compaction on which all members agree is checked only once', () => {
  const fixture = new Fixture();
  fixture.advance();
  assert.deepEqual(fixture.requested, ['2 at 30', '3 at 30']);
  fixture.respond({ 2: 30, 3: 30 });
  assert.deepEqual(fixture.messages, [
    'successfully checked hash on whole cluster 30',
    'finished compaction hash check',
  ]);
  fixture.advance();
  assert.deepEqual([fixture.requested, fixture.messages], [[], []]);
  fixture.hashes.push({ hash: 40, revision: 40, compactRevision: 30 });
  fixture.advance();
  assert.deepEqual(fixture.requested, ['2 at 40', '3 at 40']);
  assert.deepEqual(fixture.raised, []);
});

test('if a member is unknown, older hashes are compared; a member that differs there gets the alarm', () => {
  const fixture = new Fixture();
  fixture.advance();
  fixture.respond({ 2: 30 });
  assert.deepEqual(fixture.requested, ['2 at 20', '3 at 20']);
  fixture.respond({ 2: 20, 3: 21 });
  assert.deepEqual(fixture.messages, [
    `${SKIPPED} 30`,
    'Detected compaction hash mismatch 20',
    'finished compaction hash check',
  ]);
  assert.deepEqual(fixture.raised, [3n]);
  fixture.alarms = [{ memberID: 3n, alarm: 2 }];
  fixture.advance();
  fixture.respond({ 2: 30, 3: 31 });
  assert.deepEqual(fixture.raised, [3n], 'an active alarm is not raised again');
});

test('if all other members are unknown, there is no result', () => {
  const fixture = new Fixture();
  fixture.advance();
  for (const revision of [30, 20, 10]) {
    assert.deepEqual(fixture.requested, [`2 at ${revision}`, `3 at ${revision}`]);
    fixture.respond({});
  }
  assert.deepEqual([fixture.requested, fixture.raised], [[], []]);
  assert.deepEqual(fixture.messages, [
    `${SKIPPED} 30`,
    `${SKIPPED} 20`,
    `${SKIPPED} 10`,
    'finished compaction hash check',
  ]);
});

test('a leader that differs from the majority gets the alarm; without a majority member 0 gets it', () => {
  const odd = new Fixture();
  odd.advance();
  odd.respond({ 2: 31, 3: 31 });
  assert.deepEqual(odd.raised, [1n]);
  const undecided = new Fixture();
  undecided.advance();
  undecided.respond({ 2: 31, 3: 32 });
  assert.deepEqual(undecided.raised, [0n]);
  const halved = new Fixture();
  halved.advance();
  halved.respond({ 2: 31 });
  assert.deepEqual(halved.raised, [0n]);
});

test('the compaction hash check runs only on the leader, ignores late responses and can be disabled', () => {
  const fixture = new Fixture();
  fixture.raft.isLeader = false;
  fixture.advance();
  assert.deepEqual(fixture.requested, []);
  fixture.raft.isLeader = true;
  fixture.advance();
  fixture.raft.isLeader = false;
  fixture.check.turn(3 * intervalMs);
  fixture.respond({ 2: 31, 3: 31 });
  assert.deepEqual(fixture.raised, []);
  const off = new Fixture(0);
  off.advance();
  assert.deepEqual(off.requested, []);
});

test('a peer returns its cached compaction hash and computes none', () => {
  const fixture = new Fixture();
  const sendReply = (_to: bigint, _id: number, error: number, bytes: Uint8Array): void =>
    void fixture.sent.push([error, bytes[0] ?? 0]);
  for (const revision of [20, 25]) {
    const waiter = new PeerRequest({ sendReply }, 2n, 7);
    fixture.check.peerCall(waiter, encode('etcdserverpb.HashKVRequest', { revision }));
  }
  assert.deepEqual(fixture.sent, [
    [0, 20],
    [EtcdErrorCode.Compacted, 0],
  ]);
});

test('revisions that recur after a rollback are checked again', () => {
  const fixture = new Fixture();
  fixture.advance();
  fixture.respond({ 2: 30, 3: 30 });
  fixture.advance();
  assert.deepEqual(fixture.requested, [], 'everything is checked');
  fixture.mvcc.currentRevision = 5;
  fixture.check.stateReplaced();
  fixture.advance();
  assert.equal(fixture.requested.length, 2);
});
