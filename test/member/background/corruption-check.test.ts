/**
 * Tests the corruption check with scripted peers: which requests are sent and retried, how responses are handled, and
 * that a member that does not respond never counts as healthy (R39).
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CorruptionCheck, type CorruptionCheckContext } from '../../../src/member/background/corruption-check.js';
import type { Waiter } from '../../../src/member/pending/open-calls.js';
import type { PeerCaller } from '../../../src/member/pending/peer-calls.js';
import type { Read } from '../../../src/member/pending/reads.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import { decode, encode } from '../../../src/wire/schema.js';

const electionTimeoutMs = 1_000;
const intervalMs = 10_000;

interface PeerHash {
  readonly hash: number;
  readonly revision?: number;
  readonly compactRevision?: number;
  readonly current?: number;
}

function response({ hash, revision = 20, compactRevision = 5, current = revision }: PeerHash): Uint8Array {
  const fields = { hash, compact_revision: compactRevision, hash_revision: revision };
  return encode('etcdserverpb.HashKVResponse', { header: { revision: current }, ...fields });
}

class Fixture {
  readonly check: CorruptionCheck;
  readonly raft = { leader: 1n, isLeader: true, term: 3 };
  own: PeerHash = { hash: 7 };
  readonly checkpoints = { restores: 0 };
  alarms: { memberID: bigint; alarm: number }[] = [];
  readonly raised: bigint[] = [];
  readonly logged: [msg: string, fields: Record<string, unknown>][] = [];
  /** Calls in flight, by member. */
  readonly calls = new Map<bigint, PeerCaller>();
  readonly requested: [to: bigint, revision: number][] = [];
  readonly reads: Read[] = [];
  #nowMs = 0;

  constructor(settings: { readonly initial?: boolean; readonly intervalMs?: number } = {}) {
    const members = [1n, 2n, 3n].map(id => ({ id }));
    const context = {
      host: {
        log: (_level: string, msg: string, fields: Record<string, unknown>) => this.logged.push([msg, fields]),
      },
      open: {
        identity: { id: 1n, name: 'm1' },
        raft: this.raft,
        boot: {
          settings: {
            electionTimeoutMs,
            corruptCheckIntervalMs: settings.intervalMs ?? intervalMs,
            initialCorruptCheck: settings.initial ?? false,
          },
        },
        state: {
          members: { list: () => members },
          checkpoints: this.checkpoints,
          applier: {
            alarms: () => this.alarms,
            hashKv: (_revision: number, _term: unknown, done: (bytes: Uint8Array) => void) => done(response(this.own)),
          },
        },
      },
      calls: {
        call: (to: bigint, _method: number, payload: Uint8Array, caller: PeerCaller) => {
          this.calls.set(to, caller);
          this.requested.push([to, Number(decode('kvorumpb.PeerHashRequest', payload).revision)]);
        },
      },
      reads: {
        add: (read: Read) => this.reads.push(read),
      },
      raise: (id: bigint) => this.raised.push(id),
    };
    this.check = new CorruptionCheck(context as unknown as CorruptionCheckContext);
  }

  /** Runs a turn every 100 ms for `ms`. */
  advance(ms: number): void {
    for (const untilMs = this.#nowMs + ms; this.#nowMs < untilMs; ) {
      this.#nowMs += 100;
      this.check.turn(this.#nowMs);
    }
  }

  respond(id: bigint, peerHash: PeerHash): void {
    this.#taken(id).onResponse(response(peerHash));
  }

  reject(id: bigint, error: EtcdErrorCode): void {
    this.#taken(id).onError(error);
  }

  lose(id: bigint): void {
    this.#taken(id).onLost();
  }

  /** The last check's outcome as it was logged. */
  outcome(): Record<string, unknown> | undefined {
    return this.logged.filter(([msg]) => msg === 'finished peer corruption check').at(-1)?.[1];
  }

  #taken(id: bigint): PeerCaller {
    const caller = this.calls.get(id);
    assert.ok(caller !== undefined, `member ${id} received a request`);
    this.calls.delete(id);
    return caller;
  }
}

test("the corruption check queries all members at the leader's revision and raises no alarm if they agree", () => {
  const fixture = new Fixture();
  fixture.advance(intervalMs + 300);
  assert.deepEqual(fixture.requested, [
    [2n, 20],
    [3n, 20],
  ]);
  fixture.respond(2n, { hash: 7 });
  fixture.respond(3n, { hash: 7 });
  assert.equal(fixture.reads.length, 0);
  fixture.advance(100);
  assert.equal(fixture.reads.length, 1);
  assert.equal(fixture.outcome(), undefined);
  fixture.reads.at(-1)?.confirmed();
  assert.deepEqual(fixture.outcome(), { revision: 20, agreeing: 2, different: 0, unknown: '' });
  assert.deepEqual(fixture.raised, []);
  fixture.advance(intervalMs);
  assert.equal(fixture.requested.length, 4, 'the check repeats');
});

test('a member that differs gets the alarm, once', () => {
  const fixture = new Fixture();
  for (let round = 0; round < 2; round++) {
    fixture.advance(intervalMs + 300);
    fixture.respond(2n, { hash: 7 });
    fixture.respond(3n, { hash: 8 });
    fixture.advance(100);
    fixture.reads.at(-1)?.confirmed();
    fixture.alarms = [{ memberID: 3n, alarm: 2 }];
  }
  assert.deepEqual(fixture.raised, [3n]);
});

test('a lagging member is retried, and a silent member is logged as unknown', () => {
  const fixture = new Fixture();
  fixture.advance(intervalMs + 200);
  fixture.reject(2n, EtcdErrorCode.FutureRev);
  fixture.lose(3n);
  fixture.advance(200);
  assert.equal(fixture.requested.length, 4);
  fixture.respond(2n, { hash: 7 });
  fixture.advance(30 * electionTimeoutMs);
  assert.equal(fixture.reads.length, 1);
  fixture.reads.at(-1)?.confirmed();
  assert.deepEqual(fixture.outcome(), { revision: 20, agreeing: 1, different: 0, unknown: '3' });
  assert.deepEqual(fixture.raised, []);
});

test('a member that has compacted further, or returns an error, is unknown', () => {
  const fixture = new Fixture();
  fixture.advance(intervalMs + 200);
  fixture.reject(2n, EtcdErrorCode.Compacted);
  fixture.respond(3n, { hash: 1, compactRevision: 9 });
  fixture.advance(100);
  fixture.own = { hash: 7, revision: 30, compactRevision: 9 };
  fixture.reads.at(-1)?.confirmed();
  assert.deepEqual(fixture.outcome(), { revision: 20, agreeing: 0, different: 0, unknown: '2,3' });
  assert.deepEqual(fixture.raised, []);
});

test('the periodic check runs only on the leader and has no result if leadership is lost', () => {
  const fixture = new Fixture();
  fixture.raft.isLeader = false;
  fixture.advance(3 * intervalMs);
  assert.deepEqual(fixture.requested, []);
  fixture.raft.isLeader = true;
  fixture.advance(intervalMs + 200);
  fixture.respond(2n, { hash: 8 });
  fixture.respond(3n, { hash: 8 });
  fixture.advance(100);
  fixture.raft.isLeader = false;
  fixture.advance(100);
  fixture.reads.at(-1)?.confirmed();
  fixture.reads.at(-1)?.failed(EtcdErrorCode.LeaderChanged);
  assert.deepEqual(fixture.raised, []);
  assert.equal(fixture.outcome(), undefined);
});

test('a disabled corruption check sends no requests', () => {
  const fixture = new Fixture({ intervalMs: 0 });
  fixture.advance(100_000);
  assert.deepEqual(fixture.requested, []);
  assert.equal(fixture.check.passedInitial, true);
});

test('initial check: a member that agrees serves, one that differs from the majority stops', () => {
  const good = new Fixture({ initial: true, intervalMs: 0 });
  good.raft.isLeader = false;
  good.raft.leader = 0n;
  good.advance(2_000);
  assert.deepEqual(good.requested, [], 'it waits for a leader');
  good.raft.leader = 2n;
  good.advance(200);
  assert.equal(good.check.passedInitial, false);
  good.respond(2n, { hash: 7 });
  good.respond(3n, { hash: 8 });
  good.advance(100);
  assert.equal(good.check.passedInitial, true, 'member 3 is the one that differs');

  const odd = new Fixture({ initial: true });
  odd.advance(200);
  odd.respond(2n, { hash: 8 });
  odd.respond(3n, { hash: 8 });
  assert.throws(() => odd.advance(100), /member m1 \(1\) found data inconsistency with peers at revision 20/);

  const undecided = new Fixture({ initial: true });
  undecided.advance(200);
  undecided.respond(2n, { hash: 8 });
  undecided.lose(3n);
  assert.throws(() => undecided.advance(6 * electionTimeoutMs), /data inconsistency/);
});

test('initial check: a member serves and logs a warning if no peer responds', () => {
  const fixture = new Fixture({ initial: true });
  for (let at = 0; at < 10; at++) {
    fixture.advance(600);
    for (const id of [...fixture.calls.keys()]) fixture.lose(id);
  }
  assert.equal(fixture.check.passedInitial, true);
  const [msg, fields] = fixture.logged.at(-1) ?? [];
  assert.equal(msg, 'initial corruption checking is incomplete');
  assert.deepEqual(fields, { revision: 20, unknown: '2,3' });
});

test('a hash request is rejected until both members have applied the same checkpoint restores', () => {
  const fixture = new Fixture();
  const request = (restores: number): number | Uint8Array | undefined => {
    let received: number | Uint8Array | undefined;
    const waiter = {
      reply: (bytes: Uint8Array) => {
        received = bytes;
      },
      end: (error: number) => {
        received = error;
      },
    };
    const payload = encode('kvorumpb.PeerHashRequest', { revision: 20, restores });
    fixture.check.peerCall(waiter as unknown as Waiter, payload);
    return received;
  };
  assert.equal(request(1), EtcdErrorCode.FutureRev, 'this member lags');
  assert.deepEqual(request(0), response({ hash: 7 }));
  fixture.checkpoints.restores = 1;
  assert.equal(request(0), EtcdErrorCode.FutureRev, 'the requester lags');
  assert.deepEqual(request(1), response({ hash: 7 }));
});
