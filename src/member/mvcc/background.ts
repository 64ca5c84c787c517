/**
 * Runs compactions and hashes, which read all records, in slices interleaved with the member's other work.
 *
 *   step(recordsMax)   alternates between the oldest hash and the oldest compaction
 *
 * A compaction waits for the hashes that were requested before it, because they cover records that it removes. A later
 * hash leaves those records out (hash.ts), so a series of hashes cannot starve a compaction.
 *
 * Each compaction reads every record up to its revision. Of those that had to wait for another one, only the last runs,
 * because it does the work of the others.
 *
 * Compactions are paused while the store is copied: the copy omits the compacted records, so only the index has to be
 * swept afterwards. A sweep is also needed after the index was restored from a snapshot that predates a compaction.
 */
import { EtcdErrorCode } from '../../wire/errors.js';
import { CompactionJob } from './compaction.js';
import { HashCache, HashJob, type KvHash } from './hash.js';
import type { Mvcc } from './mvcc.js';
import { IndexSweep } from './retained-revisions.js';

interface ScheduledCompaction {
  readonly job: CompactionJob;
  /**
   * Whether the previous compaction had finished when this one was requested. Otherwise its hash does not cover all
   * records.
   */
  readonly hashCounts: boolean;
}

/** A hash computation in progress. */
interface SlicedHash<Result> {
  /** Hashes up to `recordsMax` records. Returns the result after the last slice. */
  step(recordsMax: number): Result | undefined;
}

/** The call that waits for a hash. Once it is closed, the hash is dropped, because it would delay compactions. */
export interface HashCaller {
  readonly closed: boolean;
}

interface QueuedHash {
  /** The compact revision when the hash was requested. */
  readonly compactRevision: number;
  readonly caller: HashCaller | undefined;
  /** Runs a slice. Returns true after the last one, when the result is delivered. */
  step(recordsMax: number): boolean;
}

export class Background {
  readonly #mvcc: Mvcc;
  #compactions: ScheduledCompaction[] = [];
  #sweep: IndexSweep | undefined;
  readonly #hashes: QueuedHash[] = [];
  readonly #cache = new HashCache();
  /** Whether a hash has the next slice if a compaction can run too. */
  #isHashNext = true;
  /** Compactions above this revision remove nothing yet, because a checkpoint needs their records. */
  heldAbove = Number.POSITIVE_INFINITY;

  /** Resumes a compaction that was unfinished when the member last stopped. */
  constructor(mvcc: Mvcc) {
    this.#mvcc = mvcc;
    const { compactRevision, finishedCompactRevision } = mvcc;
    if (compactRevision > finishedCompactRevision) {
      const job = new CompactionJob(mvcc, compactRevision, finishedCompactRevision);
      this.#compactions.push({ job, hashCounts: false });
    } else if (mvcc.needsSweep) {
      this.#sweep = new IndexSweep(mvcc, compactRevision);
    }
  }

  /** Whether step() has something to do. */
  get busy(): boolean {
    return this.isHashing || this.isSweeping || this.isRemoving;
  }

  /** Whether a compaction removes records in the next steps. */
  get isRemoving(): boolean {
    const next = this.#compactions[0];
    return next !== undefined && next.job.revision <= this.heldAbove;
  }

  /** Whether a hash is in progress. */
  get isHashing(): boolean {
    return this.#hashes.length > 0;
  }

  /** Whether the index still lists records that are gone. */
  get isSweeping(): boolean {
    return this.#sweep !== undefined;
  }

  /** Returns whether a hash in progress covers records that the compaction at `revision` removes. */
  hasHashBefore(revision: number): boolean {
    return (this.#hashes[0]?.compactRevision ?? revision) < revision;
  }

  /** Reports that the store was replaced by a copy without the records that compactions up to `revision` remove. */
  removed(revision: number): void {
    this.#compactions = this.#compactions.filter(({ job }) => job.revision > revision);
    this.#sweep = new IndexSweep(this.#mvcc, revision);
  }

  /** Does the logical step of a compaction, or returns the error. The records are removed in later steps. */
  compact(revision: number): EtcdErrorCode | undefined {
    const mvcc = this.#mvcc;
    const previous = mvcc.compactRevision;
    if (revision <= previous) return EtcdErrorCode.Compacted;
    if (revision > mvcc.currentRevision) return EtcdErrorCode.FutureRev;
    const hashCounts = mvcc.finishedCompactRevision === previous;
    mvcc.scheduleCompaction(revision);
    this.#compactions.push({ job: new CompactionJob(mvcc, revision, previous), hashCounts });
    return undefined;
  }

  /**
   * Hashes the store at `revision`; 0 means the latest. `done` is called immediately if a compaction has cached the
   * hash, otherwise in a later step. `currentRevision` is the latest revision when hashing started. Returns an error if
   * the revision cannot be hashed. `fresh` bypasses the cache, whose hashes refer to the previous compact revision.
   */
  hashKv(
    revision: number,
    done: (hash: KvHash, currentRevision: number) => void,
    fresh = false,
    caller?: HashCaller,
  ): EtcdErrorCode | undefined {
    const mvcc = this.#mvcc;
    const { currentRevision } = mvcc;
    const cached = revision === 0 || fresh ? undefined : this.#cache.get(revision);
    if (cached !== undefined) {
      done(cached, currentRevision);
      return undefined;
    }
    if (revision > 0 && revision < mvcc.compactRevision) return EtcdErrorCode.Compacted;
    if (revision > currentRevision) return EtcdErrorCode.FutureRev;
    const job = new HashJob(mvcc, revision === 0 ? currentRevision : revision);
    this.hash(job, hash => done(hash, currentRevision), caller);
    return undefined;
  }

  /** The hashes that the last compactions have computed, oldest first. */
  compactionHashes(): readonly KvHash[] {
    return this.#cache.hashes;
  }

  /** Queues a hash job. `done` is called in a later step. */
  hash<Result>(job: SlicedHash<Result>, done: (result: Result) => void, caller?: HashCaller): void {
    const step = (recordsMax: number): boolean => {
      const result = job.step(recordsMax);
      if (result === undefined) return false;
      done(result);
      return true;
    };
    this.#hashes.push({ compactRevision: this.#mvcc.compactRevision, caller, step });
  }

  /**
   * Runs one slice of one job, at most `recordsMax` records. If `compacts` is false, only hashes run. Returns whether
   * work remains.
   */
  step(recordsMax: number, compacts = true): boolean {
    while (this.#hashes[0]?.caller?.closed) this.#hashes.shift();
    const queued = this.#hashes[0];
    const mayCompact = compacts && (this.isSweeping || this.#mayRun(this.#compactions[0]));
    if (queued !== undefined && (this.#isHashNext || !mayCompact)) {
      this.#isHashNext = false;
      if (queued.step(recordsMax)) this.#hashes.shift();
      return this.busy;
    }
    if (!mayCompact) return false;
    this.#isHashNext = true;
    if (this.#sweep === undefined) this.#stepCompaction(recordsMax);
    else if (this.#sweep.step(recordsMax)) this.#sweep = undefined;
    return this.busy;
  }

  #mayRun(compaction: ScheduledCompaction | undefined): boolean {
    const revision = compaction?.job.revision;
    return revision !== undefined && revision <= this.heldAbove && !this.hasHashBefore(revision);
  }

  #stepCompaction(recordsMax: number): void {
    const { job, hashCounts } = this.#compactions[0]!;
    const hash = job.step(recordsMax);
    if (hash === undefined) return;
    do this.#compactions.shift();
    while (this.#mayRun(this.#compactions[1]));
    if (hashCounts) this.#cache.add(hash);
    if (this.#mvcc.needsSweep) this.#sweep = new IndexSweep(this.#mvcc, hash.revision);
  }
}
