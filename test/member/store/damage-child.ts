/**
 * Damages an LMDB file in many ways, by seed, and uses real LMDB on each result. It runs as a child process, because
 * damage that the validation misses can end the process with a signal.
 *
 *   node damage-child.js DIRECTORY state|log SEED TRIALS
 *
 * Prints each damage before it is tried, and the number of each outcome at the end. Fails if a damaged file gives a
 * wrong result, or any error but a StorageError that names the file.
 */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync, writeSync } from 'node:fs';
import { Prng } from '../../../src/base/prng.js';
import { ENABLED_KEY } from '../../../src/member/auth/records.js';
import { emptyMeta, LogEnvironment } from '../../../src/member/log/log-environment.js';
import { Mvcc } from '../../../src/member/mvcc/mvcc.js';
import { dataFileIn } from '../../../src/member/store/disk.js';
import { checkLmdbFile } from '../../../src/member/store/lmdb-check.js';
import { lmdbDiskUnsynced as disk } from '../../../src/member/store/lmdb-disk.js';
import { StateStore } from '../../../src/member/store/state-store.js';
import { StorageError } from '../../../src/member/store/storage-error.js';
import { checkTableKeys } from '../../../src/member/table-keys.js';
import { encodeLeaseRecord, leaseKey } from '../../../src/wire/lease-record.js';
import { entry, STAMP } from '../log/support.js';

/** A store under test. Each step is one commit, and always makes the same changes. */
interface Subject {
  /** The number of steps whose commit the store has. */
  readonly steps: number;
  step(): void;
  /** Reads everything. */
  content(): string[];
  close(): Promise<void>;
}

const STEPS = 12;
/** The commits after the damage, which make LMDB use its free list. */
const LATER_STEPS = 4;
const MAP_SIZE_BYTES = 1 << 28;
const SECTOR_BYTES = 512;

const [directory = '', kind, seed, trials] = process.argv.slice(2);
const file = dataFileIn(directory);
const prng = new Prng(Number(seed));
const pageBytes = Number(seed) % 3 === 0 ? 16_384 : 4096;

/** Most values are small, and some need overflow pages. */
function valueBytes(number: number): number {
  return number % 11 === 0 ? pageBytes + number : 20 + ((number * 37 + Number(seed)) % 300);
}

function openState(mustExist: boolean): Subject {
  const withPageSize = { ...disk, open: options => disk.open({ ...options, pageBytes }) } satisfies typeof disk;
  const store = StateStore.open({
    disk: withPageSize,
    directory,
    stamp: STAMP,
    mustExist,
    mapSizeBytes: MAP_SIZE_BYTES,
  });
  try {
    checkTableKeys(store);
    const mvcc = new Mvcc(store);
    return {
      get steps() {
        return store.appliedIndex;
      },
      step() {
        const step = store.appliedIndex + 1;
        for (let put = 0; put < 12; put += 1) {
          mvcc.begin();
          const number = step * 12 + put;
          for (const key of [`a${number}`, `b${number}`]) {
            mvcc.put(Buffer.from(key), new Uint8Array(valueBytes(number)).fill(number), 0n);
          }
          if (put === 11) mvcc.deleteRange(Buffer.from(`a${number}`), Buffer.from(`a${number}\0`));
          mvcc.end();
        }
        if (step > 3) for (let put = 0; put < 9; put += 1) store.deleteRecord((step - 4) * 12 + 2 + put, 1, false);
        const id = BigInt(step) * 1000n;
        store.put('lease', leaseKey(id), encodeLeaseRecord({ id, ttlSeconds: 60, remainingSeconds: 0 }));
        store.put('auth', ENABLED_KEY, new Uint8Array([1]));
        store.setApplied(step, 1);
        store.commit();
      },
      content() {
        const found = [`revision ${mvcc.currentRevision}`];
        const view = store.holdView();
        try {
          view.scan(new Uint8Array([0]), new Uint8Array([0xff]), (key, value) => found.push(hex(key) + hex(value)) > 0);
        } finally {
          view.done();
        }
        // A scan follows the leaves, and a lookup follows the keys of the branch pages.
        for (let main = 2; main <= mvcc.currentRevision; main += 1) found.push(hex(mvcc.record(main, 0)));
        return found;
      },
      close: () => store.close(),
    };
  } catch (error) {
    void store.close();
    throw error;
  }
}

function openLog(mustExist: boolean): Subject {
  const log = LogEnvironment.open(disk, { what: 'log', directory, mustExist, mapSizeBytes: MAP_SIZE_BYTES, pageBytes });
  try {
    let meta = log.readMeta() ?? emptyMeta(STAMP);
    const indexes = (after: number, last: number) => Array.from({ length: last - after }, (_, at) => after + 1 + at);
    return {
      get steps() {
        return meta.lastIndex / 20;
      },
      step() {
        const lastIndex = meta.lastIndex + 20;
        const compactedIndex = Math.max(0, lastIndex - 140);
        const remove = indexes(meta.compactedIndex, compactedIndex);
        const append = indexes(meta.lastIndex, lastIndex).map(index => entry(index, 1, valueBytes(index)));
        meta = { ...meta, lastIndex, compactedIndex };
        log.commit(meta, { remove, append });
      },
      content: () => indexes(meta.compactedIndex, meta.lastIndex).map(index => hex(log.readEntry(index).data)),
      close: () => log.close(),
    };
  } catch (error) {
    void log.close();
    throw error;
  }
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('hex');
}

/** Returns a position in the file. Most are in the few bytes that have no checksum. */
function choosePosition(bytes: Buffer): number {
  const page = (2 + prng.nextBelow(bytes.length / pageBytes - 2)) * pageBytes;
  const choice = prng.nextBelow(10);
  if (choice < 2) return prng.nextBelow(2) * pageBytes + prng.nextBelow(168);
  if (choice < 4) return page + prng.nextBelow(24);
  const nodes = bytes.readUInt16LE(page + 20) / 2;
  const hasNodes = [1, 2].includes(bytes.readUInt16LE(page + 18)) && nodes >= 1 && 24 + 2 * nodes < pageBytes;
  if (choice === 9 || !hasNodes) return page + prng.nextBelow(pageBytes);
  const pointer = page + 24 + 2 * prng.nextBelow(Math.floor(nodes));
  if (choice === 4) return pointer + prng.nextBelow(2);
  return Math.min(page + 24 + bytes.readUInt16LE(pointer) + prng.nextBelow(56), bytes.length - 1);
}

function damage(intact: Buffer): [description: string, bytes: Buffer] {
  const bytes = Buffer.from(intact);
  const position = choosePosition(bytes);
  const sector = position - (position % SECTOR_BYTES);
  const choice = prng.nextBelow(20);
  if (choice === 0) return [`truncated to ${sector} bytes`, bytes.subarray(0, sector)];
  if (choice <= 2) return [`zeroed the sector at ${sector}`, bytes.fill(0, sector, sector + SECTOR_BYTES)];
  const bit = prng.nextBelow(8);
  bytes[position]! ^= 1 << bit;
  return [`flipped bit ${bit} of byte ${position % pageBytes} of page ${Math.floor(position / pageBytes)}`, bytes];
}

const open = kind === 'log' ? openLog : openState;
const original = open(false);
/** The content after each number of steps. */
const expected = [original.content()];
let intact = Buffer.alloc(0);
while (original.steps < STEPS + LATER_STEPS) {
  original.step();
  expected.push(original.content());
  if (original.steps === STEPS) intact = readFileSync(file);
}
await original.close();

const outcomes = { rejectedAtOpen: 0, rejectedAtRead: 0, harmless: 0, previousCommit: 0 };
for (let trial = 0; trial < Number(trials); trial += 1) {
  const [description, bytes] = damage(intact);
  writeSync(1, `${description}\n`);
  writeFileSync(file, bytes);
  let subject: Subject | undefined;
  let outcome: keyof typeof outcomes;
  try {
    subject = open(true);
    // A wrong transaction id can select the previous commit. The member's log then replays the last one.
    assert.ok(subject.steps >= STEPS - 1);
    outcome = subject.steps === STEPS ? 'harmless' : 'previousCommit';
    assert.deepEqual(subject.content(), expected[subject.steps]);
    while (subject.steps < STEPS + LATER_STEPS) subject.step();
    assert.deepEqual(subject.content(), expected[subject.steps]);
  } catch (error) {
    if (!(error instanceof StorageError) || !['corrupt', 'inconsistent'].includes(error.kind)) throw error;
    assert.ok(error.message.includes(file), error.message);
    outcome = subject === undefined ? 'rejectedAtOpen' : 'rejectedAtRead';
  }
  await subject?.close();
  if (outcome === 'harmless') checkLmdbFile(file);
  if (outcome === 'rejectedAtOpen') assert.ok(readFileSync(file).equals(bytes), 'a rejected file is not changed');
  outcomes[outcome] += 1;
}
writeSync(1, `${JSON.stringify(outcomes)}\n`);
