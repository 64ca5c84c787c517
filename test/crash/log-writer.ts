/**
 * Applies random operations to a Raft log until the power is cut. Run by long-log-cuts.test.ts.
 *
 *   node log-writer.js DIRECTORY SEED
 *
 * Prints one JSON line before each operation, which describes it, and one after it has completed.
 */
import { writeSync } from 'node:fs';
import { crc32c } from '../../src/base/crc32c.js';
import { Prng } from '../../src/base/prng.js';
import { RaftLog } from '../../src/member/log/raft-log.js';
import { type ConfState, type Entry, EntryType, type HardState } from '../../src/member/raft/types.js';
import { lmdbDisk } from '../../src/member/store/lmdb-disk.js';
import { FORMAT_VERSION, type Stamp } from '../../src/member/store/stamp.js';

/** An append: entries [from, to] of `term` replace the log from `from` on. It has no entries if `to` < `from`. */
export interface Operation {
  readonly from: number;
  readonly to: number;
  readonly term: number;
  readonly commit: number;
  /** The log is then compacted up to this index. */
  readonly compactTo: number;
}

const stamp: Stamp = { clusterId: 0xc1n, memberId: 0xa1n, formatVersion: FORMAT_VERSION };
const confState: ConfState = { voters: [0xa1n], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false };
/** Small, so that the files are reused many times in a second. */
const WAL_FILE_BYTES = 64 << 10;

export function openLog(directory: string): RaftLog {
  return RaftLog.open({ disk: lmdbDisk, directory, stamp, walFileBytes: WAL_FILE_BYTES });
}

/** Returns the entry for an index and term, deterministically. */
export function entryOf(index: number, term: number): Entry {
  const prng = new Prng(index * 1_000 + term);
  const choice = prng.nextBelow(100);
  const bytes = choice < 90 ? prng.nextBelow(300) : prng.nextBelow(choice < 99 ? 6_000 : 100_000);
  const data = Buffer.alloc(bytes, `${index}/${term};`);
  return { type: EntryType.Normal, term, index, data, ...(choice >= 95 && { checksum: crc32c(data) }) };
}

export function hardStateOf(term: number, commit: number): HardState {
  return { term, vote: BigInt(term), commit };
}

function nextOperation(prng: Prng, log: RaftLog): Operation {
  const { hardState } = log.initialState();
  const last = log.lastIndex();
  const replaces = prng.nextBelow(10) === 0;
  const from = replaces ? hardState.commit + 1 + prng.nextBelow(last - hardState.commit + 1) : last + 1;
  const to = from - 1 + prng.nextBelow(5);
  const newTerm = hardState.term + (replaces || prng.nextBelow(20) === 0 ? 1 : 0);
  const end = to >= from ? to : last;
  const commit = Math.max(hardState.commit, end - prng.nextBelow(8));
  const compactTo = prng.nextBelow(5) === 0 ? commit - prng.nextBelow(50) : 0;
  return { from, to, term: newTerm, commit, compactTo };
}

function perform(log: RaftLog, { from, to, term, commit, compactTo }: Operation): void {
  const entries: Entry[] = [];
  for (let index = from; index <= to; index++) entries.push(entryOf(index, term));
  log.append(entries, hardStateOf(term, commit), true);
  if (compactTo > 0) log.compact(compactTo);
}

function print(line: object): void {
  writeSync(1, `${JSON.stringify(line)}\n`);
}

function main(directory: string, seed: number): void {
  const prng = new Prng(seed);
  const log = openLog(directory);
  if (!log.bootstrapped) log.bootstrap([entryOf(1, 1)], hardStateOf(1, 1), confState);
  print({ opened: true });
  for (let nowMs = 0; ; nowMs += prng.nextBelow(300)) {
    const operation = nextOperation(prng, log);
    print(operation);
    perform(log, operation);
    print({ done: true });
    // On this simulated clock, the log appears idle for a second every few operations.
    log.flushIfDue(nowMs);
  }
}

if (process.argv[1] === import.meta.filename) main(process.argv[2]!, Number(process.argv[3]));
