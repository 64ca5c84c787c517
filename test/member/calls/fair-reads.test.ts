import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  type FairRead,
  FairReads,
  PAUSED_BYTES_MAX,
  PAUSED_SHARE_BYTES,
  TURN_BYTES_MAX,
} from '../../../src/member/calls/fair-reads.js';

const MIB = 1024 * 1024;

/** Queues numbered reads and records the order in which they run. The test chooses the size of each response. */
class Fixture {
  readonly reads = new FairReads();
  readonly #byId = new Map<number, FairRead>();
  #ran: number[] = [];
  #bytesOf: (id: number) => number = () => 0;

  add(id: number, source: number, requestBytes = 0): boolean {
    const run = (): number => {
      this.#ran.push(id);
      return this.#bytesOf(id);
    };
    const read = { source, requestBytes, run };
    this.#byId.set(id, read);
    return this.reads.add(read);
  }

  /** Cancels a read. */
  remove(id: number): void {
    this.reads.remove(this.#byId.get(id) ?? { source: 1, requestBytes: 0, run: () => 0 });
  }

  /** Runs one turn, in which each read returns `bytesOf(id)` bytes. Returns the ids of the reads that ran. */
  turn(bytesOf: (id: number) => number, backlogBytes = 0): number[] {
    this.#ran = [];
    this.#bytesOf = bytesOf;
    this.reads.begin(backlogBytes);
    this.reads.serve();
    return this.#ran;
  }
}

test('reads run immediately until the byte limit of the turn is reached', () => {
  const reads = new FairReads();
  reads.begin(0);
  assert.ok(reads.mayServe(1));
  reads.spend(TURN_BYTES_MAX / 2);
  assert.ok(reads.mayServe(1));
  reads.spend(TURN_BYTES_MAX / 2);
  assert.ok(!reads.mayServe(1));
  reads.begin(0);
  assert.ok(reads.mayServe(1));
});

test('a new read does not overtake queued reads', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  reads.begin(0);
  fixture.add(1, 1);
  assert.ok(!reads.mayServe(1));
  assert.deepEqual(
    fixture.turn(() => 100),
    [1],
  );
  assert.ok(reads.mayServe(1));
});

test('a source with large reads does not delay other sources and is not starved', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  for (let id = 1; id <= 4; id += 1) fixture.add(id, 7);
  for (let id = 11; id <= 13; id += 1) fixture.add(id, 8);
  const bytesOf = (id: number): number => (id < 10 ? MIB : 200);
  const turns = [];
  while (reads.size > 0) turns.push(fixture.turn(bytesOf));
  assert.deepEqual(turns, [[1], [11, 12, 13, 2], [3], [4]]);
});

test('two sources with equal reads are served alternately', () => {
  const fixture = new Fixture();
  for (let id = 0; id < 10; id += 1) {
    fixture.add(100 + id, 1);
    fixture.add(200 + id, 2);
  }
  const sourceOf = (id: number): number => Math.floor(id / 100);
  const ran = fixture.turn(() => 64 * 1024).map(sourceOf);
  assert.deepEqual(ran, [1, 2, 1, 2, 1, 2, 1, 2]);
});

test('responses that the host has not consumed count toward the limit of the turn', () => {
  const fixture = new Fixture();
  fixture.add(1, 1);
  assert.deepEqual(
    fixture.turn(() => 100, TURN_BYTES_MAX),
    [],
  );
  assert.deepEqual(
    fixture.turn(() => 100, TURN_BYTES_MAX - 1),
    [1],
  );
});

test('a canceled read does not run', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  for (const id of [1, 2, 3]) fixture.add(id, 1);
  fixture.add(4, 2);
  fixture.remove(2);
  fixture.remove(4);
  fixture.remove(5);
  assert.equal(reads.size, 2);
  assert.deepEqual(
    fixture.turn(() => 100),
    [1, 3],
  );
  assert.deepEqual(
    fixture.turn(() => 100),
    [],
  );
});

const small = (): number => 100;

test('a paused source waits until it is resumed and does not block other sources', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  for (const id of [1, 2]) fixture.add(id, 7);
  fixture.add(3, 8);
  reads.pause(7);
  reads.pause(7);
  fixture.add(4, 7);
  assert.deepEqual([reads.size, reads.pausedSize], [1, 3], 'paused reads must not count toward size');
  assert.deepEqual(fixture.turn(small), [3]);
  assert.deepEqual([reads.mayServe(7), reads.mayServe(8)], [false, true]);
  assert.deepEqual(fixture.turn(small), []);
  reads.resume(7);
  reads.resume(7);
  assert.deepEqual([reads.size, reads.pausedSize], [3, 0]);
  assert.deepEqual([reads.mayServe(7), reads.mayServe(8)], [false, false]);
  assert.deepEqual(fixture.turn(small), [1, 2, 4]);
  assert.deepEqual([reads.mayServe(7), reads.mayServe(8)], [true, true]);
});

test('pausing a source without reads also pauses its next read', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  reads.resume(7);
  reads.pause(7);
  reads.begin(0);
  assert.deepEqual([reads.mayServe(7), reads.mayServe(8)], [false, true]);
  fixture.add(1, 7);
  assert.deepEqual(fixture.turn(small), []);
  fixture.remove(1);
  reads.resume(7);
  assert.equal(reads.size, 0);
  assert.deepEqual(fixture.turn(small), []);
  fixture.add(2, 7);
  assert.deepEqual(fixture.turn(small), [2]);
});

test('a resumed source keeps its deficit and is queued after the others', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  for (const id of [1, 2]) fixture.add(id, 7);
  for (let id = 11; id <= 14; id += 1) fixture.add(id, 8);
  const bytesOf = (id: number): number => (id < 10 ? MIB : 120 * 1024);
  assert.deepEqual(fixture.turn(bytesOf), [1]);
  reads.pause(7);
  reads.resume(7);
  assert.deepEqual(fixture.turn(bytesOf), [11, 12, 13, 14, 2]);
});

test('a paused read can be canceled', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  for (const id of [1, 2, 3]) fixture.add(id, 7);
  fixture.add(4, 8);
  reads.pause(7);
  fixture.remove(2);
  assert.deepEqual([reads.size, reads.pausedSize], [1, 2]);
  assert.deepEqual(fixture.turn(small), [4]);
  reads.resume(7);
  assert.deepEqual(fixture.turn(small), [1, 3]);
});

test('the memory of paused reads is bounded, except for sources below their share or not paused', () => {
  const fixture = new Fixture();
  const { reads } = fixture;
  for (const source of [7, 8]) reads.pause(source);
  let added = 0;
  while (fixture.add(added, 7, MIB)) added += 1;
  assert.equal(added, PAUSED_BYTES_MAX / MIB);
  let few = 0;
  while (fixture.add(1_000 + few, 8)) few += 1;
  assert.equal(few, PAUSED_SHARE_BYTES / 512 + 1);
  assert.ok(fixture.add(9_000, 9, MIB));
  fixture.remove(0);
  assert.ok(fixture.add(9_001, 7, MIB), 'canceling a read must free memory');
  assert.ok(!fixture.add(9_002, 7, MIB));
  reads.resume(7);
  assert.ok(fixture.add(9_003, 8, MIB), 'resuming a source must free memory');
});
