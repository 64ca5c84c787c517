/**
 * Compares the log with a model under power cuts. The WAL files are on a simulated disk that retains an arbitrary
 * subset of the unsynced sectors. LMDB commits (unsynced, for speed) are cut before or after they happen. A write that
 * returned must be present afterwards, exactly. A write that threw must be either complete or absent, except that a new
 * term is written before its entries.
 */
import assert from 'node:assert/strict';
import * as fs from 'node:fs/promises';
import * as path from 'node:path';
import { test } from 'node:test';
import { crc32c } from '../../../src/base/crc32c.js';
import { Prng } from '../../../src/base/prng.js';
import { RaftLog } from '../../../src/member/log/raft-log.js';
import type { ConfState, Entry, HardState } from '../../../src/member/raft/types.js';
import { lmdbDiskUnsynced } from '../../../src/member/store/lmdb-disk.js';
import { temporaryDirectory } from '../../support/directory.js';
import { type EventCounts, requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';
import { watchedDisk } from '../../support/watched-disk.js';
import { SimulatedFiles } from './simulated-files.js';
import { confStateOf, entries, STAMP } from './support.js';

const STEPS = 200;

/** The expected state. Immutable, because after an interrupted step either of two models is valid. */
interface Model {
  readonly compacted: number;
  readonly compactedTerm: number;
  readonly entries: readonly Entry[];
  readonly hardState: HardState;
  /** The learner of the configuration, and the entry that created it. */
  readonly learner: bigint;
  readonly confIndex: number;
  readonly generation: number;
}

class PowerCut extends Error {}

test('every completed log write survives a power cut', async context => {
  const events = requireEvents(context, ['snapshots', 'compactions', 'power cuts'], ['power cuts in a snapshot']);
  for (const seed of seeds(3, 12)) {
    const directory = path.join(temporaryDirectory(context), `seed-${seed}`);
    await fs.mkdir(directory);
    runSeed(seed, directory, events);
  }
});

function runSeed(seed: number, directory: string, events: EventCounts): void {
  const prng = new Prng(seed);
  const files = new SimulatedFiles();
  let writesUntilCut = Number.POSITIVE_INFINITY;
  const countdown = () => {
    writesUntilCut -= 1;
    if (writesUntilCut < 0) throw new PowerCut();
  };
  files.beforeSync = countdown;
  const disk = { ...watchedDisk(lmdbDiskUnsynced, countdown), durable: true, files };
  const open = () =>
    RaftLog.open({
      directory,
      stamp: STAMP,
      disk,
      moveEntriesMax: 7,
      walFileBytes: 24 << 10,
      cacheBytesMax: prng.nextBelow(2) * 4096,
    });
  let log = open();
  let model: Model = {
    compacted: 0,
    compactedTerm: 0,
    entries: [],
    hardState: { term: 1, vote: 0n, commit: 0 },
    learner: 1n,
    confIndex: 0,
    generation: 1,
  };
  log.bootstrap([], model.hardState, confStateFor(1n));
  for (let step = 0; step < STEPS; step += 1) {
    if (prng.nextBelow(8) === 0) writesUntilCut = prng.nextBelow(4);
    const after = nextModel(model, prng);
    try {
      perform(log, model, after, prng);
      if (after.generation !== model.generation) events.count('snapshots');
      else if (after.compacted !== model.compacted) events.count('compactions');
      model = after;
      compare(log, [model], seed, step);
    } catch (error) {
      if (!hasPowerCut(error)) throw error;
      events.count(after.generation === model.generation ? 'power cuts' : 'power cuts in a snapshot');
      void log.abandon();
      files.crash(() => prng.nextBelow(2) === 0);
      writesUntilCut = Number.POSITIVE_INFINITY;
      log = open();
      const termOnly = { ...model, hardState: { ...after.hardState, commit: model.hardState.commit } };
      model = compare(log, [after, model, termOnly], seed, step);
    }
  }
  void log.abandon();
}

/** The member is the only voter, so it marks its records, and no power cut may make one count as lost. */
function confStateFor(learner: bigint): ConfState {
  return { ...confStateOf(STAMP.memberId), learners: [learner] };
}

function hasPowerCut(error: unknown): boolean {
  return error instanceof PowerCut || (error instanceof Error && hasPowerCut(error.cause));
}

function lastIndexOf(model: Model): number {
  return model.compacted + model.entries.length;
}

function nextModel(model: Model, prng: Prng): Model {
  const last = lastIndexOf(model);
  const { commit, term } = model.hardState;
  switch (prng.nextBelow(10)) {
    case 0: // a conflict: the tail from some uncommitted index on is replaced
      if (last > commit) {
        const from = commit + 1 + prng.nextBelow(last - commit);
        const kept = model.entries.slice(0, from - 1 - model.compacted);
        const added = entries(from, from + prng.nextBelow(6), term + 1, prng.nextBelow(300));
        return { ...model, entries: [...kept, ...added], hardState: { ...model.hardState, term: term + 1, vote: 0n } };
      }
      return model;
    case 1: // a vote
      return { ...model, hardState: { term: term + 1, vote: BigInt(prng.nextBelow(3)), commit } };
    case 2: // compaction
      if (commit > model.compacted) {
        const to = model.compacted + 1 + prng.nextBelow(commit - model.compacted);
        return {
          ...model,
          compacted: to,
          compactedTerm: model.entries[to - 1 - model.compacted]!.term,
          entries: model.entries.slice(to - model.compacted),
        };
      }
      return model;
    case 3: // a snapshot
      if (prng.nextBelow(4) === 0) {
        const index = commit + 1 + prng.nextBelow(50);
        return {
          compacted: index,
          compactedTerm: term,
          entries: [],
          hardState: { ...model.hardState, commit: index },
          learner: model.learner + 1n,
          confIndex: index,
          generation: model.generation + 1,
        };
      }
      return model;
    case 4: // a configuration
      return commit > model.confIndex ? { ...model, learner: model.learner + 1n, confIndex: commit } : model;
    default: {
      const added = entries(last + 1, last + 1 + prng.nextBelow(20), term, prng.nextBelow(400));
      const committed = commit + prng.nextBelow(last - commit + 1);
      return { ...model, entries: [...model.entries, ...added], hardState: { ...model.hardState, commit: committed } };
    }
  }
}

/** Applies the change from `before` to `after` to the log, and runs some maintenance. */
function perform(log: RaftLog, before: Model, after: Model, prng: Prng): void {
  if (after.generation !== before.generation) {
    const metadata = { index: after.compacted, term: after.compactedTerm, confState: confStateFor(after.learner) };
    log.installSnapshot(metadata, after.generation, after.hardState);
  } else if (after.compacted !== before.compacted) {
    log.compact(after.compacted);
  } else if (after.learner !== before.learner) {
    log.setConfState(confStateFor(after.learner), before.hardState.commit);
  } else if (after !== before) {
    const common = after.entries.findIndex((entry, at) => entry !== before.entries[at]);
    log.append(common < 0 ? [] : after.entries.slice(common).map(addChecksum), after.hardState, true);
  }
  const nowMs = prng.nextBelow(3) === 0 ? prng.nextBelow(100_000_000) : 0;
  log.flushIfDue(nowMs);
}

/** Adds a checksum to most entries, because checksummed entries take a different write path. */
function addChecksum(entry: Entry): Entry {
  return entry.index % 3 === 0 ? entry : { ...entry, checksum: crc32c(entry.data) };
}

/** The first candidate that the log agrees with; fails when there is none. */
function compare(log: RaftLog, candidates: readonly Model[], seed: number, step: number): Model {
  const found = {
    compacted: log.firstIndex() - 1,
    last: log.lastIndex(),
    generation: log.stateGeneration,
    term: log.initialState().hardState.term,
    vote: log.initialState().hardState.vote,
    learner: log.initialState().confState.learners[0]!,
  };
  for (const model of candidates) {
    const sameCompaction = candidates.length === 1 ? found.compacted === model.compacted : true;
    const { term, vote } = model.hardState;
    const matches =
      sameCompaction &&
      found.last === lastIndexOf(model) &&
      found.generation === model.generation &&
      found.term === term &&
      found.vote === vote &&
      found.learner === model.learner;
    if (!matches) continue;
    // A compaction alone is not durable, so after a crash the log may begin earlier.
    const from = Math.max(found.compacted, model.compacted);
    assert.ok(candidates.length === 1 || found.compacted <= model.compacted);
    const content = from < found.last ? log.entries(from + 1, found.last + 1, Number.MAX_SAFE_INTEGER) : [];
    if (!same(content, model.entries.slice(from - model.compacted))) continue;
    return { ...model, hardState: log.initialState().hardState, ...compactionOf(log, model) };
  }
  assert.fail(`seed ${seed} step ${step}: ${describe(found)} is none of ${candidates.map(describe).join(' | ')}`);
}

function same(left: readonly Entry[], right: readonly Entry[]): boolean {
  if (left.length !== right.length) return false;
  return left.every(({ index, term, data }, at) => {
    const other = right[at]!;
    return index === other.index && term === other.term && Buffer.compare(data, other.data) === 0;
  });
}

function compactionOf(log: RaftLog, model: Model): Partial<Model> {
  const compacted = log.firstIndex() - 1;
  if (compacted === model.compacted) return {};
  const all = log.entries(compacted + 1, log.lastIndex() + 1, Number.MAX_SAFE_INTEGER);
  return { compacted, compactedTerm: log.term(compacted)!, entries: all };
}

function describe(value: object): string {
  return JSON.stringify(value, (key, part: unknown) =>
    typeof part === 'bigint' ? String(part) : key === 'entries' ? (part as unknown[]).length : part,
  );
}
