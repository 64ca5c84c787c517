/**
 * Cancels each maintenance call after every number of turns, and checks that the member keeps nothing of it.
 *
 * A real member runs in the test's thread. The test acts as its host.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { EMPTY_BYTES } from '../../../src/base/bytes.js';
import { encodePut } from '../../../src/client/kv/requests.js';
import { Member } from '../../../src/member/server/member.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { EnvelopeKind, FLAG_END, FLAG_INTERNAL } from '../../../src/transport/envelope.js';
import { MetricCells, Scalar } from '../../../src/transport/metric-cells.js';
import { Method } from '../../../src/wire/methods.js';
import { encode, type MessageInput } from '../../../src/wire/schema.js';
import { temporaryDirectory } from '../../support/directory.js';
import { createBoot, type RingEnd } from '../in-thread.js';

/** Enough for several slices of each call. A defragmentation's search needs far more, and has a test of its own. */
const KEYS = 2_100;
const VALUE_BYTES = 300;
const TURNS_MAX = 1_000;

class Fixture {
  readonly member: Member;
  readonly directory: string;
  readonly #host: RingEnd;
  readonly #metrics: MetricCells;
  /** The error code of each call that has ended; 0 for success. */
  readonly results = new Map<number, number>();
  #lastId = 0;
  #nowMs = 1_000;

  constructor(t: TestContext) {
    t.after(() => this.member.close());
    this.directory = temporaryDirectory(t);
    const { boot, host } = createBoot(join(this.directory, 'member'), true);
    this.#host = host;
    this.#metrics = new MetricCells(boot.metrics);
    this.member = new Member({ ...boot, settings: { ...boot.settings, maxTxnOps: KEYS } }, lmdbDiskUnsynced);
    this.turn();
    this.member.campaign();
    this.runUntilIdle();
    const value = Buffer.alloc(VALUE_BYTES);
    const success = Array.from({ length: KEYS }, (_, at) => ({ request_put: { key: Buffer.from(`${at}`), value } }));
    this.complete(this.open(Method.KvTxn, encode('etcdserverpb.TxnRequest', { success })));
  }

  /** Opens a call, and returns its id. */
  open(method: number, request: Uint8Array = EMPTY_BYTES): number {
    const flags = FLAG_INTERNAL | (method === Method.Snapshot ? 0 : FLAG_END);
    this.#host.sender.send(EnvelopeKind.Open, method, ++this.#lastId, request, undefined, flags);
    return this.#lastId;
  }

  openHostRequest(request: MessageInput<'kvorumpb.HostRequest'>): number {
    return this.open(
      Method.HostRequest,
      encode('kvorumpb.HostRequest', { session: 1n, number: this.#lastId + 1, ...request }),
    );
  }

  /** Writes a new revision, and opens a call that compacts it. */
  openCompaction(physical: boolean): number {
    this.complete(this.open(Method.KvPut, encodePut('key', 'value', undefined)));
    const revision = this.member.state.applier.currentRevision;
    return this.open(Method.KvCompact, encode('etcdserverpb.CompactionRequest', { revision, physical }));
  }

  cancel(id: number): void {
    this.#host.sender.send(EnvelopeKind.Cancel, 0, id, EMPTY_BYTES);
  }

  /** Runs a turn. Returns whether the member has more work. */
  turn(ticked = false): boolean {
    this.#host.sender.flush();
    const sleepMs = this.member.turn(++this.#nowMs, ticked);
    for (const { kind, id, aux, payload } of this.#host.all()) {
      if (kind === EnvelopeKind.Reply) this.results.set(id, 0);
      else if (kind === EnvelopeKind.End) this.results.set(id, aux);
      else if (kind === EnvelopeKind.Message) {
        this.#host.sender.send(EnvelopeKind.Credit, 0, id, new Uint8Array(Uint32Array.of(payload.length).buffer));
      }
    }
    return sleepMs === 0;
  }

  complete(id: number): void {
    for (let turns = 0; turns < TURNS_MAX && !this.results.has(id); turns += 1) this.turn();
    assert.equal(this.results.get(id), 0, 'the call succeeds');
  }

  /** Runs ticks until a few in a row have no work. */
  runUntilIdle(): void {
    for (let turns = 0, idle = 0; idle < 3; turns += 1) {
      assert.ok(turns < TURNS_MAX, 'the member becomes idle');
      idle = this.turn(true) ? 0 : idle + 1;
    }
  }

  /** Returns everything that a call could leave behind, once the member is idle. */
  async observe(): Promise<unknown> {
    this.runUntilIdle();
    // A replaced state's directory is removed asynchronously.
    await nextRound();
    const { store, applier } = this.member.state;
    return {
      files: readdirSync(join(this.directory, 'member')).map(name => name.replace(/^state-\d+$/, 'state')),
      views: store.heldViews,
      isHashing: applier.hasHashBefore(Number.POSITIVE_INFINITY),
      isCompacted: applier.mvcc.finishedCompactRevision === applier.mvcc.compactRevision,
      defragmentations: this.#metrics.get(Scalar.defragmentationsInflight),
      isSettled: this.member.isSettled(),
      hasTimedWork: this.member.hasTimedWork(0),
    };
  }
}

/** Each function opens a call. */
const CALLS: Record<string, (fixture: Fixture) => number> = {
  Defragment: fixture => fixture.open(Method.Defragment),
  Snapshot: fixture => fixture.open(Method.Snapshot),
  Hash: fixture => fixture.open(Method.Hash),
  HashKV: fixture => fixture.open(Method.HashKv),
  'a physical Compact': fixture => fixture.openCompaction(true),
  MoveLeader: fixture => fixture.open(Method.MoveLeader, encode('etcdserverpb.MoveLeaderRequest', { targetID: 1n })),
  Status: fixture => fixture.open(Method.Status),
  Alarm: fixture => fixture.open(Method.Alarm),
  Downgrade: fixture => fixture.open(Method.Downgrade, encode('etcdserverpb.DowngradeRequest', { action: 2 })),
  'a time jump': fixture => fixture.openHostRequest({ pass: { until_ms: 1_000 } }),
  'a report of ended leases': fixture => fixture.openHostRequest({ report_ended: true }),
  'a serving check': fixture => fixture.openHostRequest({ check_serving: true }),
  'a fork': fixture => {
    const directory = join(fixture.directory, `fork-${fixture.results.size}`);
    return fixture.openHostRequest({ fork: { members: [{ id: 1n, directory }] } });
  },
};

for (const [name, open] of Object.entries(CALLS)) {
  test(`${name} leaves nothing behind if it is canceled in any turn`, async t => {
    const fixture = new Fixture(t);
    fixture.complete(fixture.openCompaction(true));
    const before = await fixture.observe();
    for (const isCompacting of [false, true]) {
      for (let turns = 0, hasEnded = false; !hasEnded; turns += 1) {
        if (isCompacting) fixture.complete(fixture.openCompaction(false));
        const id = open(fixture);
        for (let turn = 0; turn < turns; turn += 1) fixture.turn();
        hasEnded = fixture.results.has(id);
        assert.equal(fixture.results.get(id) ?? 0, 0, 'the call does not fail');
        fixture.cancel(id);
        fixture.runUntilIdle();
        fixture.complete(fixture.openCompaction(true));
        assert.deepEqual(await fixture.observe(), before, `canceled after ${turns} turns`);
      }
    }
  });
}

test('canceled hashes are dropped in one turn, and do not affect other hashes', t => {
  const fixture = new Fixture(t);
  const openHashes = () => [Method.Hash, Method.HashKv, Method.Hash, Method.HashKv].map(each => fixture.open(each));
  const canceled = openHashes();
  fixture.turn();
  for (const id of canceled) fixture.cancel(id);
  fixture.turn();
  assert.equal(fixture.member.state.applier.hasHashBefore(Number.POSITIVE_INFINITY), false);
  const ids = openHashes();
  fixture.turn();
  for (const id of ids.slice(0, 2)) fixture.cancel(id);
  for (const id of ids.slice(2)) fixture.complete(id);
});
