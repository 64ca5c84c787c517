/** A member with manually driven turns, and the comparison of its index with one that a start rebuilds. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { Defragmentation } from '../../../src/member/background/defragmentation.js';
import { IndexSnapshotWriter } from '../../../src/member/background/index-snapshot-writer.js';
import type { HostLink } from '../../../src/member/host-link.js';
import type { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { type OpenMember, openMember } from '../../../src/member/open.js';
import { lmdbDisk, lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import type { MemberBoot } from '../../../src/transport/control.js';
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
  durable: true,
};
/** Enough records to make a snapshot worthwhile. */
export const MANY = 6_000;
export const intervalMs = 10_000;
const value = Buffer.alloc(10);

/** One run of a single member, opened without a thread. */
export class MemberRun {
  readonly member: OpenMember;
  readonly writer: IndexSnapshotWriter;
  readonly defragmentation: Defragmentation;
  readonly log: string[] = [];
  nowMs = 0;

  constructor(directory: string, durable = true) {
    const identity = { id: 0xa1n, name: 'm1', peerUrls: ['http://127.0.0.1:12380'], clientUrls: [] };
    const stores = { directory, mayBootstrap: true, settings, seed: 1 };
    const boot = { position: 0, clusterId: 1n, identity, initialMembers: [identity], peers: [], ...stores };
    this.member = openMember(boot as unknown as MemberBoot, durable ? lmdbDisk : lmdbDiskUnsynced);
    const { store } = this.member.state;
    if (store.appliedIndex === 0) store.setApplied(1, 1);
    const host = { log: (level: string, text: string) => this.log.push(`${level} ${text}`), reply: () => {} };
    this.writer = new IndexSnapshotWriter(host as unknown as HostLink, this.member);
    this.defragmentation = new Defragmentation(host as unknown as HostLink, this.member);
    this.writer.turn(this.nowMs);
  }

  get mvcc(): Mvcc {
    return this.member.state.applier.mvcc;
  }

  /** The revision of the committed index snapshot. */
  get snapshotRevision(): number | undefined {
    return this.member.state.store.indexSnapshot?.revision;
  }

  /** Writes keys and commits. */
  put(from: number, count: number): void {
    const { store } = this.member.state;
    for (let number = from; number < from + count; number += 1) {
      this.mvcc.begin();
      this.mvcc.put(Buffer.from(`key ${(number * 7_919) % 10_007}`), value, BigInt(number % 3));
      if (number % 5 === 0) this.mvcc.deleteRange(Buffer.from(`key ${number % 10_007}`), undefined);
      this.mvcc.end();
    }
    store.commit();
  }

  /** Writes keys in one revision, and commits. */
  putAtOnce(count: number): void {
    this.mvcc.begin();
    for (let number = 0; number < count; number += 1) this.mvcc.put(Buffer.from(`key ${number}`), value, 0n);
    this.mvcc.end();
    this.member.state.store.commit();
  }

  /** Advances one interval and runs turns until no work remains, with `writes` writes between turns. */
  turns(writes = 0): void {
    this.nowMs += intervalMs;
    for (let turn = 0; this.writer.turn(this.nowMs); turn += 1) {
      if (writes > 0) this.put(turn * writes, writes);
    }
    this.member.state.store.commitSync.sync();
  }

  async close(): Promise<void> {
    await Promise.all([this.member.log.close(), this.member.state.store.close()]);
  }
}

/** Starts a member from a directory and describes its index. With `bare`, removes the index snapshots first. */
export async function describeStartup(
  directory: string,
  bare = false,
): Promise<{ lines: string[]; log: string[]; indexSnapshot: number }> {
  if (bare) for (const file of listSnapshotFiles(directory)) rmSync(file);
  const run = new MemberRun(directory);
  const { index, currentRevision, indexSnapshotRevision } = run.mvcc;
  const { table } = index;
  const { lessor } = run.member.state.applier;
  const lines = [`revision ${currentRevision}, compacted ${run.mvcc.compactRevision}`];
  index.check();
  index.visitAll(slot => {
    const key = Buffer.from(table.key(slot)).toString();
    const revisions = Array.from({ length: table.count(slot) }, (_, at) => table.mainAt(slot, at));
    lines.push(`${key}: ${revisions.join(' ')}, created ${table.createdMain(slot)}, version ${table.version(slot)}`);
    return true;
  });
  for (const lease of [1n, 2n]) {
    const slots = lessor.slotsOf(lease);
    lines.push(
      slots
        .map(slot => Buffer.from(table.key(slot)).toString())
        .sort()
        .join(' '),
    );
  }
  await run.close();
  return { lines, log: run.log, indexSnapshot: indexSnapshotRevision };
}

export async function assertSameAsRebuild(directory: string, what: string): Promise<void> {
  const found = await describeStartup(directory);
  assert.deepEqual(found.lines, (await describeStartup(directory, true)).lines, what);
}

export function listSnapshotFiles(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter(name => /^state-\d+[\\/]index-/.test(name)).map(name => join(directory, name));
}

/** Creates a directory whose index snapshot is MANY writes behind. */
export async function prepareDirectory(t: TestContext): Promise<string> {
  const directory = join(temporaryDirectory(t), 'm1');
  const run = new MemberRun(directory);
  run.put(0, MANY);
  run.turns();
  run.put(MANY, MANY);
  await run.close();
  assert.equal(listSnapshotFiles(directory).length, 1);
  return directory;
}
