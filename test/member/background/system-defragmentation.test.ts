/**
 * Tests defragmentation with manually driven turns: when calls get their response, a full disk, and a snapshot from the
 * leader that replaces the state at any point (R20, etcd #20271).
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { Prng } from '../../../src/base/prng.js';
import { CompactionTimer } from '../../../src/member/background/compaction-timer.js';
import { Defragmentation } from '../../../src/member/background/defragmentation.js';
import type { HostLink } from '../../../src/member/host-link.js';
import type { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import {
  createImporter,
  type OpenMember,
  openMember,
  openReceivedState,
  replaceState,
} from '../../../src/member/open.js';
import { OpenCalls } from '../../../src/member/pending/open-calls.js';
import { EntryType } from '../../../src/member/raft/types.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { StateExporter } from '../../../src/member/transfer/exporter.js';
import type { MemberBoot } from '../../../src/transport/control.js';
import { EtcdErrorCode } from '../../../src/wire/errors.js';
import {
  decodeInternalRequest,
  encodeInternalRequest,
  InternalField,
  newInternalRequest,
} from '../../../src/wire/internal.js';
import { encode } from '../../../src/wire/schema.js';
import { temporaryDirectory } from '../../support/directory.js';

const settings = {
  heartbeatIntervalMs: 100,
  electionTimeoutMs: 1_000,
  snapshotCount: 10_000,
  snapshotCatchUpEntries: 5_000,
  maxTxnOps: 128,
  maxRequestBytes: 1_572_864,
  quotaBackendBytes: 0,
  leaseCheckpointIntervalMs: 0,
  durable: false,
};

/** Opens a single member without a thread. Its state holds `records` records of 1 kB. */
function open(directory: string, records: number, appliedIndex = 1): OpenMember {
  const identity = { id: 0xa1n, name: 'm1', peerUrls: ['http://127.0.0.1:12380'], clientUrls: [] };
  const stores = { directory, mayBootstrap: true, settings, seed: 1 };
  const boot = { position: 0, clusterId: 1n, identity, initialMembers: [identity], peers: [], ...stores };
  const member = openMember(boot as unknown as MemberBoot, lmdbDiskUnsynced);
  const { store } = member.state;
  for (let main = 2; main < records + 2; main += 1) store.putRecord(main, 0, false, record(main));
  if (records > 0) store.setApplied(appliedIndex, 1);
  store.commit();
  return member;
}

/** A KeyValue with only a key and a value. */
function record(main: number): Uint8Array {
  const key = Buffer.from(`key ${main}`);
  const value = Buffer.alloc(1_000, main);
  const length = Buffer.from([0x2a, 0xe8, 0x07]);
  return Buffer.concat([Buffer.from([0x0a, key.length]), key, Buffer.from([0x10, 2, 0x18, 2, 0x20, 1]), length, value]);
}

/**
 * Opens a member with one key written once, one deleted and one written `times` times, and schedules a compaction.
 * Subsequent background work removes the records.
 */
function compacted(directory: string, times: number): OpenMember {
  const member = open(directory, 0);
  const { applier, store } = member.state;
  const write = (change: (mvcc: Mvcc) => void): void => {
    applier.mvcc.begin();
    change(applier.mvcc);
    applier.mvcc.end();
  };
  write(mvcc => mvcc.put(Buffer.from('first'), Buffer.alloc(0), 0n));
  write(mvcc => mvcc.put(Buffer.from('gone'), Buffer.alloc(10), 0n));
  write(mvcc => mvcc.deleteRange(Buffer.from('gone'), undefined));
  for (let time = 0; time < times; time += 1) {
    write(mvcc => mvcc.put(Buffer.from('key'), Buffer.alloc(1_000, time), 0n));
  }
  compact(member, times + 4);
  store.commit();
  return member;
}

/** The logical step of a compaction. */
function compact({ state }: OpenMember, revision: number): void {
  const body = encode('etcdserverpb.CompactionRequest', { revision });
  const data = encodeInternalRequest(InternalField.Compaction, body, 1, 1);
  const request = newInternalRequest();
  decodeInternalRequest(data, request);
  const index = state.store.appliedIndex + 1;
  state.applier.apply({ type: EntryType.Normal, term: 1, index, data }, request, 1, false);
}

class Fixture {
  readonly replies: number[] = [];
  readonly failures: string[] = [];
  readonly defragmentation: Defragmentation;

  readonly calls: OpenCalls;

  constructor(readonly member: OpenMember) {
    const host = {
      log: () => {},
      reply: (id: number) => this.replies.push(id),
      end: (id: number, _code: number, detail: string) => this.failures.push(`${id} ${detail}`),
    } as unknown as HostLink;
    this.calls = new OpenCalls(host);
    this.defragmentation = new Defragmentation(host, member);
  }

  request(id: number): void {
    this.defragmentation.request(this.calls.open(id, undefined, 0, 0));
  }

  turns(max = 1_000): number {
    let made = 0;
    while (made < max && this.defragmentation.turn(made)) made += 1;
    return made;
  }
}

async function closed(member: OpenMember): Promise<void> {
  await Promise.all([member.log.close(), member.state.store.close()]);
}

function lastMain(member: OpenMember): number {
  let last = 0;
  member.state.store.scanRecords({ main: 0, sub: 0 }, main => {
    last = main;
    return true;
  });
  return last;
}

function stateDirectories(directory: string): string[] {
  return readdirSync(directory).filter(name => name.startsWith('state-'));
}

test('a run serves the requests made before it, the next run those made during it', async t => {
  const directory = temporaryDirectory(t);
  const fixture = new Fixture(open(directory, 2_000));
  assert.equal(fixture.defragmentation.turn(0), false, 'there is no request');
  fixture.request(1);
  fixture.request(2);
  fixture.request(9);
  fixture.calls.cancel(9);
  fixture.turns(2);
  fixture.request(3);
  assert.deepEqual(fixture.replies, []);
  while (fixture.replies.length === 0) fixture.defragmentation.turn(0);
  assert.deepEqual(fixture.replies, [1, 2]);
  assert.equal(fixture.member.log.stateGeneration, 2);
  fixture.turns();
  assert.deepEqual(fixture.replies, [1, 2, 3]);
  assert.equal(fixture.member.log.stateGeneration, 3);
  await nextRound();
  assert.deepEqual(stateDirectories(directory), ['state-3']);
  await closed(fixture.member);
});

test('defragmentation after a compaction skips the compacted records and completes the compaction', async t => {
  const directory = temporaryDirectory(t);
  const fixture = new Fixture(compacted(directory, 3_000));
  const { applier, store } = fixture.member.state;
  const before = store.sizeBytes();
  // Remove some of the records first.
  applier.background(500);
  store.commit();
  fixture.request(1);
  assert.ok(fixture.turns() < 5, 'the run copies only the retained records');
  assert.deepEqual(fixture.replies, [1]);
  assert.ok(store.sizeBytes() < before / 10, `${store.sizeBytes()} of ${before} bytes`);
  while (applier.background(1_000));
  assert.equal(applier.compacted(3_004), true);
  check(fixture.member);
  store.commit();
  await closed(fixture.member);
  const again = open(directory, 0);
  check(again);
  await closed(again);

  function check({ state }: OpenMember): void {
    const { mvcc } = state.applier;
    mvcc.index.check();
    assert.equal(mvcc.index.size, 2, 'the deleted key is removed from the index');
    assert.equal(Buffer.from(mvcc.get(Buffer.from('key')) ?? []).includes(Buffer.alloc(1_000, 2_999)), true);
    assert.notEqual(mvcc.get(Buffer.from('first')), undefined);
  }
});

test('a defragmentation that is canceled during its search no longer pauses compactions', async t => {
  const { member, defragmentation, calls } = new Fixture(open(temporaryDirectory(t), 0));
  const { mvcc } = member.state.applier;
  mvcc.begin();
  for (let key = 0; key < 20_000; key += 1) mvcc.put(Buffer.from(`${key}`), Buffer.alloc(0), 0n);
  mvcc.end();
  compact(member, mvcc.currentRevision);
  defragmentation.request(calls.open(1, undefined, 0, 0));
  defragmentation.turn(0);
  assert.equal(defragmentation.isRunning, true);
  calls.cancel(1);
  assert.equal(defragmentation.turn(1), false);
  assert.equal(defragmentation.isRunning, false);
  await closed(member);
});

for (const seed of [1, 2, 3, 4, 5, 6]) {
  test(`a defragmentation at any moment of writes and compactions has no visible effect (${seed})`, async t => {
    const fixture = new Fixture(open(temporaryDirectory(t), 0));
    const other = open(temporaryDirectory(t), 0);
    const members = [fixture.member, other];
    const prng = new Prng(seed);
    for (let round = 0; round < 60; round += 1) {
      for (let times = prng.nextBelow(60); times > 0; times -= 1) {
        const [key, length] = [Buffer.from(`key ${prng.nextBelow(90)}`), prng.nextBelow(3_000)];
        const deletes = prng.nextBelow(4) === 0;
        for (const { mvcc } of members.map(({ state }) => state.applier)) {
          mvcc.begin();
          if (deletes) mvcc.deleteRange(key, Buffer.from('key 9'));
          else for (const name of [key, Buffer.from('each')]) mvcc.put(name, Buffer.alloc(length, times), 0n);
          mvcc.end();
        }
      }
      const { compactRevision, currentRevision } = other.state.applier.mvcc;
      const revision = currentRevision - prng.nextBelow(30);
      if (prng.nextBelow(3) === 0 && revision > compactRevision)
        for (const member of members) compact(member, revision);
      if (prng.nextBelow(4) === 0) fixture.request(round);
      fixture.defragmentation.turn(round);
      if (!fixture.defragmentation.isRunning) fixture.member.state.applier.background(prng.nextBelow(200) + 1);
      if (prng.nextBelow(2) === 0) fixture.member.state.store.commit();
    }
    fixture.turns();
    assert.ok(fixture.replies.length > 5 && fixture.failures.length === 0, fixture.failures.join());
    const seen = members.map(({ state: { applier, store } }) => {
      while (applier.background(1_000));
      applier.mvcc.index.check();
      const records: string[] = [];
      store.scanRecords({ main: 0, sub: 0 }, (main, sub, tombstone, _value, checksum) => {
        records.push(`${main}_${sub}_${tombstone}_${checksum}`);
        return true;
      });
      return { records, keys: applier.mvcc.index.size, finished: applier.mvcc.finishedCompactRevision };
    });
    assert.deepEqual(seen[0], seen[1]);
    for (const member of members) await closed(member);
  });
}

test('a member that stops during a defragmentation keeps its previous state', async t => {
  const directory = temporaryDirectory(t);
  const fixture = new Fixture(open(directory, 2_000));
  fixture.request(1);
  fixture.turns(2);
  fixture.request(2);
  fixture.calls.endAll(EtcdErrorCode.Stopped);
  fixture.defragmentation.stateReplaced();
  assert.equal(fixture.turns(), 0, 'no call waits for another run');
  assert.deepEqual([fixture.replies.length, fixture.failures.length], [0, 2]);
  assert.deepEqual(stateDirectories(directory), ['state-1']);
  await closed(fixture.member);
});

test('R20: a snapshot that replaces the state at any turn is defragmented (etcd #20271)', async t => {
  for (let turns = 0; turns < 12; turns += 1) await replacedAfter(t, turns);
});

test('R20: a snapshot that began to arrive before a defragmentation ended is still installed (etcd #20271)', async t => {
  const directory = temporaryDirectory(t);
  const fixture = new Fixture(open(directory, 2_000));
  const install = await snapshotFor(t, fixture.member, 700);
  fixture.request(1);
  fixture.turns();
  assert.deepEqual(fixture.replies, [1]);
  install();
  fixture.defragmentation.stateReplaced();
  await checkReplaced(directory, fixture.member);
});

async function replacedAfter(t: TestContext, turns: number): Promise<void> {
  const directory = temporaryDirectory(t);
  const fixture = new Fixture(open(directory, 2_000));
  fixture.request(1);
  fixture.turns(turns);
  const early = fixture.replies.length;
  const install = await snapshotFor(t, fixture.member, 700);
  install();
  fixture.defragmentation.stateReplaced();
  fixture.turns();
  assert.deepEqual(fixture.replies, [1], `after ${turns} turns, ${early} of them`);
  await checkReplaced(directory, fixture.member);
}

/** Receives the state of another member, applied to entry 500; the returned function installs it. */
async function snapshotFor(t: TestContext, member: OpenMember, records: number): Promise<() => void> {
  const leader = open(temporaryDirectory(t), 0);
  const { store } = leader.state;
  for (let main = 2; main < records + 2; main += 1) store.putRecord(main, 0, false, record(main));
  store.setApplied(500, 1);
  const exporter = StateExporter.start(store);
  const importer = createImporter(member);
  for (let frame = exporter.next(); frame !== undefined; frame = exporter.next()) importer.write(frame);
  exporter.close();
  const received = openReceivedState(member, importer.finish());
  await closed(leader);
  return () => {
    member.log.installSnapshot({ index: 500, term: 1, confState: member.raft.confState }, importer.generation);
    replaceState(member, received);
  };
}

/** Asserts that new writes survive a restart and that no other state directory remains. */
async function checkReplaced(directory: string, member: OpenMember): Promise<void> {
  assert.equal(lastMain(member), 701);
  member.state.store.putRecord(702, 0, false, record(702));
  member.state.store.commit();
  await nextRound();
  const generation = member.log.stateGeneration;
  assert.deepEqual(stateDirectories(directory), [`state-${generation}`]);
  await closed(member);
  const again = open(directory, 0);
  assert.equal(again.log.stateGeneration, generation);
  assert.equal(lastMain(again), 702);
  await closed(again);
}

for (const defragments of [false, true]) {
  test(`a compaction logs its end once ${defragments ? 'after' : 'without'} a defragmentation`, async t => {
    const member = compacted(temporaryDirectory(t), 20);
    const fixture = new Fixture(member);
    if (defragments) fixture.request(1);
    fixture.turns();
    const logged: unknown[] = [];
    const log: HostLink['log'] = (_, message, fields) => {
      if (message === 'finished scheduled compaction') logged.push([fields?.['compact-revision'], fields?.took]);
    };
    const timer = new CompactionTimer({ log } as HostLink, member);
    for (let turn = 1; turn <= 10; turn += 1) timer.step(10, true, turn * 1_000);
    await closed(member);
    assert.deepEqual(logged, [[24, defragments ? '0s' : '2s']]);
  });
}
