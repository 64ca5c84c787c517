/**
 * Lets the members of a cluster share one flush of the drive's cache. On macOS a plain fsync only sends a file's data to
 * the drive, and a flush (F_FULLFSYNC) persists all data that were fsynced on that device before.
 *
 *     fsync ──> wait for the announced syncs, ──> has a flush begun since the fsync? ── yes ──> wait for its result
 *               and for the flush in progress                                        └─ no ───> flush
 *
 * The first wait only pays if the drive runs one flush at a time, so it is skipped unless concurrent flushes have been
 * slower than a single one. A member holds no lock, and both waits are limited, so it may stop or be terminated at any
 * step.
 *
 * A sync in the background is not announced, and no member waits for it. It needs no flush of its own while the WALs have
 * theirs.
 *
 * Invariants (S11):
 *   - A sync succeeds only through a flush that began after its fsync had returned. A flush takes its number before it
 *     begins, and a sync reads the next number after its fsync.
 *   - A sync fails if any flush has failed since the sync began, because the drive may have dropped its cache.
 *
 * A sync yields its blocking steps to the caller, so that a simulation can interleave the steps of several members.
 */

/** A wait that ends after `timeoutMs`, or when {@link SharedFlush.changes} differs from `changes`. */
export interface FlushWait {
  readonly changes: number;
  readonly timeoutMs: number;
}

/** The blocking steps of a sync. The caller throws the error of a step into the generator. */
export type SyncSteps = Generator<'fsync' | 'flush' | FlushWait, void, void>;

/** The device of the first sync, in two cells. */
const DEVICE = 0;
/** Counts the events that end a wait. */
const CHANGES = 2;
/** The number of the last flush that has begun. Numbers wrap around, so only their difference counts. */
const BEGUN = 3;
const FAILURES = 4;
/** The duration of the last flush that began while no other was in progress. */
const SINGLE_FLUSH_US = 5;
/** Rises with each concurrent flush that was queued, and falls with each that was not. A lost update is harmless. */
const QUEUE_SCORE = 6;
/** The number of announced syncs that have not finished their fsync. */
const ANNOUNCED = 7;
/** A ring with the numbers of the last flushes that have ended. */
const ENDED = 8;
const ENDED_SLOTS = 16;

/** Members that have shared a flush often need another at the same time, as after the header of a WAL file. */
const UNANNOUNCED_WAIT_FLUSHES = 1 / 8;
/** Keeps one stall of the drive from lengthening the next wait. */
const FLUSH_MS_MAX = 50;
/** A concurrent flush counts as queued if it takes this many times as long as a single one. */
const QUEUED_RATIO_MIN = 1.25;
/** Members wait for each other in the upper half of the score's range, which a few stalls of a thread do not reach. */
const QUEUE_SCORE_MAX = 7;
/** After this time a member no longer relies on the flush of another, whose thread may have been terminated. */
const RESULT_TIMEOUT_MS = 500;
/** After this time without a flush, a sync in the background makes its own. */
const BACKGROUND_WAIT_MS = 200;

export class SharedFlush {
  readonly buffer: SharedArrayBuffer;
  readonly #cells: Int32Array;
  readonly #device: BigInt64Array;

  constructor(buffer = new SharedArrayBuffer(4 * (ENDED + ENDED_SLOTS))) {
    this.buffer = buffer;
    this.#cells = new Int32Array(buffer);
    this.#device = new BigInt64Array(buffer, 4 * DEVICE, 1);
  }

  get changes(): number {
    return Atomics.load(this.#cells, CHANGES);
  }

  /** Announces that `members` are about to sync their WALs. That replaces the previous announcement. */
  announceAppends(members: number): void {
    Atomics.store(this.#cells, ANNOUNCED, members);
  }

  /** Blocks the thread for a wait of {@link sync}. */
  block({ changes, timeoutMs }: FlushWait): void {
    Atomics.wait(this.#cells, CHANGES, changes, timeoutMs);
  }

  /** Returns the steps that make a file on `device`, which is that of `stat`, durable. */
  *sync(device: bigint, nowMs: () => number): SyncSteps {
    const cells = this.#cells;
    if (!this.#isSharedDevice(device)) {
      this.#arrive();
      this.#notify();
      return yield 'flush';
    }
    const failures = Atomics.load(cells, FAILURES);
    yield 'fsync';
    const previous = Atomics.load(cells, BEGUN);
    const number = (previous + 1) | 0;
    const hasBegun = (): boolean => Atomics.load(cells, BEGUN) !== previous;
    const waitMs = this.#chooseWaitMs();
    if (!this.#arrive()) yield* this.#waitUntil(hasBegun, UNANNOUNCED_WAIT_FLUSHES * waitMs, nowMs);
    const isDue = (): boolean => hasBegun() || (Atomics.load(cells, ANNOUNCED) === 0 && this.#hasEnded(previous));
    if (!(yield* this.#waitUntil(isDue, waitMs, nowMs))) Atomics.store(cells, ANNOUNCED, 0);
    if (Atomics.compareExchange(cells, BEGUN, previous, number) === previous) {
      yield* this.#flush(number, nowMs);
    } else if (!(yield* this.#waitUntil(() => this.#hasEnded(number), RESULT_TIMEOUT_MS, nowMs))) {
      yield* this.#flush((Atomics.add(cells, BEGUN, 1) + 1) | 0, nowMs);
    }
    this.#checkFailures(failures);
  }

  /** Like {@link sync}, for a caller that polls the steps. It may poll late, so no other sync relies on its flush. */
  *syncInBackground(device: bigint, nowMs: () => number): SyncSteps {
    const cells = this.#cells;
    if (!this.#isSharedDevice(device)) return yield 'flush';
    const failures = Atomics.load(cells, FAILURES);
    yield 'fsync';
    const next = (Atomics.load(cells, BEGUN) + 1) | 0;
    if (!(yield* this.#waitUntil(() => this.#hasEnded(next), BACKGROUND_WAIT_MS, nowMs))) yield* this.#flushDrive();
    this.#checkFailures(failures);
  }

  #checkFailures(failuresBefore: number): void {
    if (Atomics.load(this.#cells, FAILURES) === failuresBefore) return;
    const message = 'EIO: i/o error in the flush of another member, fdatasync';
    throw Object.assign(new Error(message), { code: 'EIO', syscall: 'fdatasync' });
  }

  #isSharedDevice(device: bigint): boolean {
    // 0 marks the cell as unset.
    const own = BigInt.asIntN(64, device + 1n);
    Atomics.compareExchange(this.#device, 0, 0n, own);
    return own !== 0n && Atomics.load(this.#device, 0) === own;
  }

  /** Counts a sync against the announced ones, if there are any. Returns whether there were. */
  #arrive(): boolean {
    for (;;) {
      const announced = Atomics.load(this.#cells, ANNOUNCED);
      if (announced === 0) return false;
      if (Atomics.compareExchange(this.#cells, ANNOUNCED, announced, announced - 1) === announced) return true;
    }
  }

  *#flush(number: number, nowMs: () => number): SyncSteps {
    const beganMs = nowMs();
    const isSingle = this.#hasEnded((number - 1) | 0);
    try {
      yield* this.#flushDrive();
      this.#recordDuration(1_000 * (nowMs() - beganMs), isSingle);
    } finally {
      this.#end(number);
    }
  }

  *#flushDrive(): SyncSteps {
    try {
      yield 'flush';
    } catch (error) {
      Atomics.add(this.#cells, FAILURES, 1);
      throw error;
    }
  }

  #recordDuration(flushUs: number, isSingle: boolean): void {
    const cells = this.#cells;
    if (isSingle) return void Atomics.store(cells, SINGLE_FLUSH_US, flushUs);
    const change = flushUs >= QUEUED_RATIO_MIN * Atomics.load(cells, SINGLE_FLUSH_US) ? 1 : -1;
    const score = Atomics.load(cells, QUEUE_SCORE) + change;
    Atomics.store(cells, QUEUE_SCORE, Math.max(0, Math.min(QUEUE_SCORE_MAX, score)));
  }

  /** The longest wait for the announced syncs, which is one flush. */
  #chooseWaitMs(): number {
    if (Atomics.load(this.#cells, QUEUE_SCORE) < QUEUE_SCORE_MAX / 2) return 0;
    return Math.min(FLUSH_MS_MAX, Atomics.load(this.#cells, SINGLE_FLUSH_US) / 1_000);
  }

  /** Whether this flush has ended, or a later one that shares its slot. */
  #hasEnded(number: number): boolean {
    return ((Atomics.load(this.#cells, slotOf(number)) - number) | 0) >= 0;
  }

  #end(number: number): void {
    Atomics.store(this.#cells, slotOf(number), number);
    this.#notify();
  }

  /** Returns false if `isMet` is still false after `timeoutMs`. */
  *#waitUntil(isMet: () => boolean, timeoutMs: number, nowMs: () => number): Generator<FlushWait, boolean, void> {
    const deadlineMs = nowMs() + timeoutMs;
    for (;;) {
      // Read first, so that the wait returns at once if a change follows.
      const { changes } = this;
      if (isMet()) return true;
      const leftMs = deadlineMs - nowMs();
      if (leftMs <= 0) return false;
      yield { changes, timeoutMs: leftMs };
    }
  }

  #notify(): void {
    Atomics.add(this.#cells, CHANGES, 1);
    Atomics.notify(this.#cells, CHANGES);
  }
}

function slotOf(number: number): number {
  return ENDED + (number & (ENDED_SLOTS - 1));
}
