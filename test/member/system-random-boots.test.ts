/**
 * R21 (etcd #10219, #11888: after a crash between persisting the hard state and its snapshot, the member never started
 * again) and R24 (etcd #16596: a power cut while the first files were created): a member that crashes between any two
 * steps reopens with all acknowledged state and continues.
 *
 * One run covers every kind of write: the member bootstraps, elects itself, appends, applies, compacts its log,
 * defragments and installs a leader's snapshot. Each applied entry writes a record whose revision is its index, so a
 * state shows which entries it holds.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextRound } from 'node:timers/promises';
import { Defragmentation } from '../../src/member/background/defragmentation.js';
import type { HostLink } from '../../src/member/host-link.js';
import {
  applyConfChange,
  createImporter,
  type OpenMember,
  openMember,
  openReceivedState,
  replaceState,
} from '../../src/member/open.js';
import { OpenCalls } from '../../src/member/pending/open-calls.js';
import { draftMessage } from '../../src/member/raft/outbox.js';
import { type Entry, EntryType, MessageType, type Ready } from '../../src/member/raft/types.js';
import { lmdbDiskUnsynced } from '../../src/member/store/lmdb-disk.js';
import { StateExporter } from '../../src/member/transfer/exporter.js';
import type { ImportedState } from '../../src/member/transfer/importer.js';
import type { MemberBoot } from '../../src/transport/control.js';
import { CrashPoints } from '../support/crash-points.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEvents } from '../support/required-events.js';
import { fewOrMany, singleSeed } from '../support/seeds.js';

const identity = { id: 0xa1n, name: 'm1', peerUrls: ['http://127.0.0.1:12380'], clientUrls: [] };
const LEADER_ID = 0xb2n;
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
/** The leader's snapshot covers more than the member ever had. */
const SNAPSHOT_AT = { index: 20, term: 5 } as const;

/** The state that a member has acknowledged, which must survive any crash. */
class AcknowledgedState {
  mayBootstrap = true;
  term = 0;
  lastIndex = 0;
  appliedDurably = 0;

  note({ log, state }: OpenMember): void {
    this.mayBootstrap = false;
    this.term = log.initialState().hardState.term;
    this.lastIndex = log.lastIndex();
    this.appliedDurably = state.store.durableAppliedIndex;
  }

  check({ log, state }: OpenMember): void {
    assert.ok(log.initialState().hardState.term >= this.term, `term ${log.initialState().hardState.term}`);
    assert.ok(log.lastIndex() >= this.lastIndex, `the log ends at ${log.lastIndex()}, not at ${this.lastIndex}`);
    assert.ok(state.store.appliedIndex >= this.appliedDurably, `applied up to ${state.store.appliedIndex}`);
    checkState(state.store);
  }
}

function open(directory: string, acknowledged: AcknowledgedState): OpenMember {
  const boot = { position: 0, clusterId: 1n, identity, initialMembers: [identity], directory, settings, seed: 1 };
  const member = openMember(
    { ...boot, mayBootstrap: acknowledged.mayBootstrap } as unknown as MemberBoot,
    lmdbDiskUnsynced,
  );
  acknowledged.check(member);
  acknowledged.note(member);
  return member;
}

/** A KeyValue with only a key and a value. */
function record(index: number): Uint8Array {
  const key = Buffer.from(`key ${index}`);
  const value = Buffer.alloc(1_000, index);
  const length = Buffer.from([0x2a, 0xe8, 0x07]);
  return Buffer.concat([Buffer.from([0x0a, key.length]), key, Buffer.from([0x10, 2, 0x18, 2, 0x20, 1]), length, value]);
}

/** The bootstrap entry is the only one without a record. */
function checkState(store: OpenMember['state']['store']): void {
  let next = 2;
  store.scanRecords({ main: 0, sub: 0 }, main => {
    assert.equal(main, next, 'each entry has its record');
    next += 1;
    return true;
  });
  assert.equal(next - 1, Math.max(1, store.appliedIndex), 'no record is missing, and none is extra');
}

/** Processes all pending Ready batches in the same order as the member. */
function processReady(member: OpenMember, acknowledged: AcknowledgedState, received?: ImportedState): void {
  const { raft, log } = member;
  while (raft.hasReady()) {
    const ready = raft.ready();
    if (ready.snapshot !== undefined) install(member, ready, received as ImportedState);
    else log.append(ready.entries, ready.hardState, ready.mustSync);
    acknowledged.note(member);
    for (const entry of ready.committedEntries) apply(member, entry);
    raft.advance(ready);
  }
}

function apply(member: OpenMember, entry: Entry): void {
  const { store, applier } = member.state;
  if (entry.type !== EntryType.Normal) {
    applyConfChange(member, entry);
    return;
  }
  store.putRecord(entry.index, 0, false, record(entry.index));
  applier.applyEmpty(entry);
}

function install(member: OpenMember, { snapshot, hardState }: Ready, imported: ImportedState): void {
  assert.ok(snapshot !== undefined);
  const state = openReceivedState(member, imported);
  member.log.installSnapshot(snapshot, imported.generation, hardState);
  replaceState(member, state);
}

/** Elects the member if necessary, then commits and applies some entries. */
function append(member: OpenMember, acknowledged: AcknowledgedState, entries: number): void {
  const { raft } = member;
  processReady(member, acknowledged); // Apply committed entries first: a member cannot campaign without a configuration.
  if (!raft.isLeader) raft.campaign();
  processReady(member, acknowledged);
  for (let i = 0; i < entries; i += 1) {
    raft.propose([{ type: EntryType.Normal, data: Buffer.from(`entry ${i}`) }]);
    processReady(member, acknowledged);
  }
  const { store } = member.state;
  assert.ok(raft.isLeader);
  assert.equal(store.appliedIndex, member.log.lastIndex());
  store.commit();
  acknowledged.note(member);
}

function compact({ log, state }: OpenMember, kept: number, nowMs: number): void {
  state.store.commitSync.sync();
  log.compact(state.store.durableAppliedIndex - kept);
  for (const later of [0, 2_000, 4_000]) while (log.flushIfDue(nowMs + later));
}

function defragment(member: OpenMember): void {
  const host = { log: () => {}, reply: () => {}, end: assert.fail } as unknown as HostLink;
  const defragmentation = new Defragmentation(host, member);
  defragmentation.request(new OpenCalls(host).open(1, undefined, 0, 0));
  while (defragmentation.turn(0));
}

/** Imports a leader's complete state and delivers the MsgSnap that installs it. */
function receive(member: OpenMember, acknowledged: AcknowledgedState, frames: readonly Uint8Array[]): void {
  const importer = createImporter(member);
  for (const frame of frames) importer.write(frame);
  const imported = importer.finish();
  const confState = { voters: [identity.id], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
  member.raft.step({
    ...draftMessage(MessageType.Snap, LEADER_ID, identity.id, SNAPSHOT_AT.term),
    snapshot: { ...SNAPSHOT_AT, confState },
  });
  processReady(member, acknowledged, imported);
  acknowledged.note(member);
  assert.equal(acknowledged.appliedDurably, SNAPSHOT_AT.index);
}

async function leaderFrames(t: TestContext): Promise<Uint8Array[]> {
  const leader = open(temporaryDirectory(t), new AcknowledgedState());
  const { store } = leader.state;
  for (let index = 2; index <= SNAPSHOT_AT.index; index += 1) store.putRecord(index, 0, false, record(index));
  store.setApplied(SNAPSHOT_AT.index, SNAPSHOT_AT.term);
  const exporter = StateExporter.start(store);
  const frames: Uint8Array[] = [];
  for (let frame = exporter.next(); frame !== undefined; frame = exporter.next()) frames.push(frame.slice());
  exporter.close();
  return frames;
}

/**
 * Runs `scenario` on a new directory and crashes it at every step; with few seeds, at every eighth step from an offset
 * that the seed gives. Returns the number of steps.
 */
async function crashEverywhere(
  t: TestContext,
  points: CrashPoints,
  scenario: (directory: string, acknowledged: AcknowledgedState) => void,
): Promise<number> {
  const root = temporaryDirectory(t);
  const stride = fewOrMany(8, 1);
  for (let step = singleSeed(t) % stride; ; step += stride) {
    const directory = join(root, `${step}`);
    const acknowledged = new AcknowledgedState();
    points.crashAfter(step);
    const isComplete = await points.live(() => scenario(directory, acknowledged));
    // Start twice, to check that the first recovery leaves a consistent directory.
    for (const start of ['first', 'second']) {
      await points
        .live(() => append(open(directory, acknowledged), acknowledged, 2))
        .catch((error: unknown) => {
          throw new Error(`${start} start after a crash at step ${step}: ${error}`, { cause: error });
        });
    }
    await nextRound();
    if (isComplete) return step;
  }
}

test('R24: a member whose first start crashes at any step bootstraps at the next (etcd #16596)', async t => {
  const steps = await crashEverywhere(t, new CrashPoints(t), (directory, acknowledged) => {
    open(directory, acknowledged);
  });
  requireEvents(t, { 'crash points': 21 }).count('crash points', steps);
});

test('R21: a member that crashes at any step opens again and continues (etcd #10219, #11888)', async t => {
  const points = new CrashPoints(t);
  let frames: Uint8Array[] = [];
  await points.live(async () => {
    frames = await leaderFrames(t);
  });
  const steps = await crashEverywhere(t, points, (directory, acknowledged) => {
    const member = open(directory, acknowledged);
    append(member, acknowledged, 6);
    compact(member, 3, 0);
    append(member, acknowledged, 2);
    defragment(member);
    append(member, acknowledged, 2);
    receive(member, acknowledged, frames);
    append(member, acknowledged, 3);
    compact(member, 1, 10_000);
  });
  requireEvents(t, { 'crash points': 101 }).count('crash points', steps);
});
