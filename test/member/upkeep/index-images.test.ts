/**
 * Images of the key index beside a member's state, with the member's turns made by hand: when they are written, and
 * that every start knows what one without an image knows, whatever happened to the files.
 */
import assert from 'node:assert/strict';
import nodeFs, { cpSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { HostLink } from '../../../src/member/host-link.js';
import type { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { createImporter, type OpenMember, openMember, replaceState } from '../../../src/member/open.js';
import { lmdbDisk, lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { StateExporter } from '../../../src/member/transfer/exporter.js';
import { Defragmentation } from '../../../src/member/upkeep/defragmentation.js';
import { IndexImages } from '../../../src/member/upkeep/index-images.js';
import type { MemberBoot } from '../../../src/transport/control.js';
import { CrashPoints } from '../../support/crash-points.js';
import { ToldCalls } from '../../support/open-calls.js';
import { temporaryDirectory } from '../log/support.js';

const settings = {
  ...{ heartbeatIntervalMs: 100, electionTimeoutMs: 1_000, snapshotCount: 10_000, snapshotCatchUpEntries: 5_000 },
  ...{ maxTxnOps: 128, maxRequestBytes: 1_572_864, quotaBackendBytes: 0, leaseCheckpointIntervalMs: 0, durable: true },
};
/** So many are worth an image. */
const many = 6_000;
const intervalMs = 10_000;
const value = Buffer.alloc(10);

/** A member alone, opened without a thread. */
class Life {
  readonly member: OpenMember;
  readonly images: IndexImages;
  readonly defragmentation: Defragmentation;
  readonly log: string[] = [];
  nowMs = 0;

  constructor(directory: string, durable = true) {
    const identity = { id: 0xa1n, name: 'm1', peerUrls: ['http://127.0.0.1:12380'], clientUrls: [] };
    const stores = { directory, mayFound: true, settings, seed: 1 };
    const boot = { position: 0, clusterId: 1n, identity, founding: [identity], peers: [], ...stores };
    this.member = openMember(boot as unknown as MemberBoot, durable ? lmdbDisk : lmdbDiskUnsynced);
    const { store } = this.member.state;
    if (store.appliedIndex === 0) store.setApplied(1, 1);
    const host = { log: (level: string, text: string) => this.log.push(`${level} ${text}`), reply: () => {} };
    this.images = new IndexImages(host as unknown as HostLink, this.member);
    this.defragmentation = new Defragmentation(host as unknown as HostLink, this.member);
    this.images.turn(this.nowMs);
  }

  get mvcc(): Mvcc {
    return this.member.state.applier.mvcc;
  }

  /** The revision that the state's image shows. */
  get named(): number | undefined {
    return this.member.state.store.image?.revision;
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

  /** The turns of an interval, until nothing is left to do; writes go on between them. */
  turns(writes = 0): void {
    this.nowMs += intervalMs;
    for (let turn = 0; this.images.turn(this.nowMs); turn += 1) {
      if (writes > 0) this.put(turn * writes, writes);
    }
  }

  async close(): Promise<void> {
    await Promise.all([this.member.log.close(), this.member.state.store.close()]);
  }
}

/** What a member knows when it starts from a directory; `bare`: from the records alone. */
async function knowledge(directory: string, bare = false): Promise<{ lines: string[]; log: string[]; image: number }> {
  if (bare) for (const file of imagesIn(directory)) rmSync(file);
  const life = new Life(directory);
  const { index, currentRevision, indexSnapshotRevision } = life.mvcc;
  const { table } = index;
  const { lessor } = life.member.state.applier;
  const lines = [`revision ${currentRevision}, compacted ${life.mvcc.compactRevision}`];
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
  await life.close();
  return { lines, log: life.log, image: indexSnapshotRevision };
}

async function assertKnows(directory: string, what: string): Promise<void> {
  const found = await knowledge(directory);
  assert.deepEqual(found.lines, (await knowledge(directory, true)).lines, what);
}

function imagesIn(directory: string): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter(name => /^state-\d+\/index-/.test(name)).map(name => join(directory, name));
}

/** A directory whose image is `many` writes behind. */
async function prepared(t: TestContext): Promise<string> {
  const directory = join(await temporaryDirectory(t), 'm1');
  const life = new Life(directory);
  life.put(0, many);
  life.turns();
  life.put(many, many);
  await life.close();
  assert.equal(imagesIn(directory).length, 1);
  return directory;
}

test('an image is written once it is worth it, while writes go on, and takes the place of the former', async t => {
  const directory = join(await temporaryDirectory(t), 'm1');
  const life = new Life(directory);
  life.put(0, 100);
  life.turns();
  assert.deepEqual(imagesIn(directory), []);
  life.put(100, many);
  life.turns(10);
  const [first] = imagesIn(directory);
  assert.ok(first !== undefined);
  life.turns();
  assert.deepEqual(imagesIn(directory), [first]);
  life.put(0, many);
  life.turns(10);
  const [second, ...others] = imagesIn(directory);
  assert.ok(second !== first && others.length === 0);
  life.put(3, 50);
  await life.close();
  const { image, log } = await knowledge(directory);
  assert.ok(image > many, `the start began at revision ${image}`);
  assert.deepEqual(log, []);
  await assertKnows(directory, 'after two images');
});

test('the stop leaves an image; a throw-away member has none', async t => {
  for (const durable of [true, false]) {
    const directory = join(await temporaryDirectory(t), 'm1');
    const life = new Life(directory, durable);
    life.put(0, many);
    life.images.close();
    await life.close();
    assert.equal(imagesIn(directory).length, durable ? 1 : 0);
    if (durable) assert.equal((await knowledge(directory)).image, many + 1);
  }
});

test('F4: a crash at any step of an image leaves a member that knows everything', async t => {
  const origin = await prepared(t);
  const points = new CrashPoints(t);
  const stepsMax = 10_000;
  const live = async (steps: number): Promise<number> => {
    const directory = join(await temporaryDirectory(t), 'm1');
    cpSync(origin, directory, { recursive: true });
    let made = steps;
    await points.live(() => {
      const life = new Life(directory);
      points.crashAfter(steps);
      life.turns();
      made = steps - points.left;
    });
    await points.live(() => assertKnows(directory, `crash at step ${steps}`));
    return made;
  };
  const steps = await live(stepsMax);
  t.diagnostic(`${steps} steps`);
  assert.ok(steps > 50 && steps < stepsMax, `${steps} steps`);
  // Between the first and the last ones it writes piece after piece.
  for (const step of [0, 1, 2, steps >> 1, ...Array.from({ length: 8 }, (_, at) => steps - 8 + at)]) await live(step);
});

test('F5: an image that a power cut has torn costs its time, and one line of the log', async t => {
  const origin = await prepared(t);
  const [name] = imagesIn(origin).map(file => file.slice(origin.length));
  const length = readFileSync(join(origin, name!)).length;
  const damages: [string, (file: string) => void][] = [
    ['missing', file => rmSync(file)],
    ['cut', file => truncateSync(file, length - 4_096)],
    ['empty', file => truncateSync(file, 0)],
    ['with a page of zeros', file => overwrite(file, length - 8_192, Buffer.alloc(4_096))],
    ['with another byte', file => overwrite(file, 100_000, Buffer.from([77]))],
  ];
  for (const [damage, make] of damages) {
    const directory = join(await temporaryDirectory(t), 'm1');
    cpSync(origin, directory, { recursive: true });
    make(join(directory, name!));
    const { lines, log, image } = await knowledge(directory);
    assert.equal(image, 0, damage);
    assert.deepEqual(log, ['warn rebuilt the key index from all records: its image is damaged or missing'], damage);
    assert.deepEqual(lines, (await knowledge(origin)).lines, damage);
    assert.deepEqual(imagesIn(directory), [], damage);
  }
});

function overwrite(file: string, at: number, bytes: Buffer): void {
  const content = readFileSync(file);
  assert.notDeepEqual(content.subarray(at, at + bytes.length), bytes);
  bytes.copy(content, at);
  writeFileSync(file, content);
}

test('F5: an image that is newer than the state is ignored', async t => {
  const origin = await prepared(t);
  const later = join(await temporaryDirectory(t), 'm1');
  cpSync(origin, later, { recursive: true });
  const life = new Life(later);
  life.put(17, 100);
  life.images.close();
  await life.close();
  const [newer] = imagesIn(later);
  cpSync(newer!, newer!.replace(later, origin));
  for (const file of imagesIn(origin)) if (!file.endsWith(newer!.slice(later.length))) rmSync(file);
  const { image, lines } = await knowledge(origin);
  assert.equal(image, 0);
  assert.deepEqual(lines, (await knowledge(origin, true)).lines);
});

test('a version that knows of no images leaves none behind', async t => {
  const directory = await prepared(t);
  const older = new Life(directory);
  // What such a version does: it writes, and names none.
  older.member.state.store.nameImage(undefined);
  older.put(5, 30);
  await older.close();
  assert.equal(imagesIn(directory).length, 1);
  const { image, log } = await knowledge(directory);
  assert.equal(image, 0);
  assert.deepEqual(log, ['info rebuilt the key index from all records: it has no image']);
  await assertKnows(directory, 'after an older version');
});

/** Compacts at a revision, records and all. */
function compact(life: Life, revision: number): void {
  const { state } = life.member;
  life.mvcc.scheduleCompaction(revision);
  state.store.commit();
}

test('what compactions remove behind an image makes it void, and what they remove before it leaves the index', async t => {
  for (const [revision, isVoid] of [
    [many - 10, false],
    [many + 500, true],
  ] as const) {
    const directory = await prepared(t);
    const life = new Life(directory);
    compact(life, revision);
    await life.close();
    const resumed = new Life(directory);
    assert.ok(resumed.mvcc.indexSnapshotRevision > 0, 'no record is gone yet');
    while (resumed.member.state.applier.background(1_000));
    resumed.member.state.store.commit();
    await resumed.close();
    const next = new Life(directory);
    assert.equal(next.mvcc.indexSnapshotRevision === 0, isVoid, `compacted at ${revision}`);
    while (next.member.state.applier.background(1_000));
    const swept = next.mvcc.index.size;
    await next.close();
    for (const file of imagesIn(directory)) rmSync(file);
    const bare = new Life(directory);
    assert.equal(swept, bare.mvcc.index.size);
    bare.turns();
    assert.equal(imagesIn(directory).length, 1, 'the next image does not wait for more records');
    await bare.close();
    await assertKnows(directory, `compacted at ${revision}`);
  }
});

test('a defragmented state and one from the leader get an image of their own', async t => {
  const directory = await prepared(t);
  const life = new Life(directory);
  life.defragmentation.request(new ToldCalls().make(1));
  while (life.defragmentation.turn(life.nowMs));
  life.images.turn(life.nowMs);
  const copy = `state-${life.member.log.stateGeneration}/`;
  assert.ok(!imagesIn(directory).some(file => file.includes(copy)));
  assert.equal(life.named, undefined);
  life.turns();
  assert.equal(life.named, life.mvcc.currentRevision);

  const { log } = life.member;
  life.member.state.store.setApplied(20, 5);
  const exporter = StateExporter.start(life.member.state.store);
  const importer = createImporter(life.member);
  for (let frame = exporter.next(); frame !== undefined; frame = exporter.next()) importer.write(frame);
  exporter.close();
  const { appliedIndex: index, appliedTerm: term } = importer.finish();
  log.installSnapshot({ index, term, confState: log.initialState().confState }, importer.generation);
  replaceState(life.member);
  life.images.turn(life.nowMs);
  assert.equal(life.named, undefined);
  life.turns();
  assert.equal(life.named, life.mvcc.currentRevision);
  await life.close();
  assert.deepEqual(
    life.log.filter(line => line.startsWith('warn')),
    [],
  );
  await assertKnows(directory, 'after a copy and a snapshot');
});

test('on a disk with little room no image is written, and one that was started is abandoned', async t => {
  let freeBytes = 2 ** 40;
  t.mock.method(nodeFs, 'statfsSync', () => {
    return { bavail: freeBytes / 512, bfree: freeBytes / 512, blocks: 2 ** 40, bsize: 512 };
  });
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  const directory = join(await temporaryDirectory(t), 'm1');
  const life = new Life(directory);
  life.put(0, many);
  freeBytes = 2 ** 30;
  life.turns();
  assert.deepEqual(imagesIn(directory), []);
  freeBytes = 2 ** 31;
  life.nowMs += intervalMs;
  assert.equal(life.images.turn(life.nowMs), true);
  assert.match(imagesIn(directory).join(), /index-new$/);
  freeBytes = 2 ** 29;
  assert.equal(life.images.turn(life.nowMs), false);
  assert.deepEqual(imagesIn(directory), []);
  await life.close();
  await assertKnows(directory, 'without room');
});

test('an image does not wait for its interval once writes have paused for a second', async t => {
  const life = new Life(join(await temporaryDirectory(t), 'm1'));
  const namedAt = (nowMs: number): number | undefined => {
    while (life.images.turn(nowMs));
    return life.named;
  };
  life.put(0, many);
  assert.equal(namedAt(2_000), undefined);
  life.put(many, 1);
  assert.deepEqual([3_000, 3_999, 4_000].map(namedAt), [undefined, undefined, life.mvcc.currentRevision]);
  await life.close();
});

test('records count for an image, however few transactions have written them, in this life or the last', async t => {
  const directory = join(await temporaryDirectory(t), 'm1');
  const life = new Life(directory);
  life.put(0, many);
  life.turns();
  life.putAtOnce(many);
  life.turns();
  assert.equal(life.named, many + 2);
  life.putAtOnce(many);
  await life.close();
  const next = new Life(directory);
  next.images.close();
  assert.equal(next.named, many + 3);
  await next.close();
});

test('records that a checkpoint has taken back do not count for an image', async t => {
  const life = new Life(join(await temporaryDirectory(t), 'm1'));
  life.put(0, many);
  life.turns();
  life.putAtOnce(many);
  life.mvcc.rollBack(many + 1, life.mvcc.compactRevision);
  life.putAtOnce(1);
  life.turns();
  assert.equal(life.named, many + 1);
  await life.close();
});

test('an image does not wait for its interval when records come fast', async t => {
  const life = new Life(join(await temporaryDirectory(t), 'm1'));
  const named: (number | undefined)[] = [];
  for (let round = 0; round < 4; round += 1) {
    life.putAtOnce(25_000);
    while (life.images.turn(life.nowMs));
    named.push(life.named);
  }
  assert.deepEqual(named, [undefined, 3, 3, 5]);
  await life.close();
});

test('a pause and the stop write an image for fewer records than an interval does', async t => {
  const life = new Life(join(await temporaryDirectory(t), 'm1'));
  life.putAtOnce(20 * many);
  life.turns();
  life.putAtOnce(many);
  life.turns();
  assert.equal(life.named, 2);
  life.turns();
  assert.equal(life.named, 3);
  life.putAtOnce(many);
  life.images.close();
  assert.equal(life.named, 4);
  await life.close();
});
