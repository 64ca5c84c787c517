/**
 * Decides what a member may write to a disk that is filling up. The WAL and the environments ask it. It has no I/O or
 * clock of its own, so the simulator runs it too.
 *
 *   reported free space:
 *     ------------- 1 GiB -------------- 4 MiB -------------------- 1 MiB ------------------ 0
 *      LMDB writes  |  blocks are        |  clients' writes are     |  nothing is committed,
 *      directly     |  allocated before  |  rejected; accepted ones |  reads are served
 *                   |  each commit       |  are committed           |
 *
 * The margins cover what six environments and the WAL files of three members may write at the same time.
 *
 * The system may reject a write nevertheless: the free space shows no quota, another process may take it, and a
 * copy-on-write file system needs new blocks even to overwrite the WAL. The disk then counts as full for all members on
 * it, until one of them can write a probe. A WAL record and a reserved commit cannot wait for that. They are repeated in
 * the space of a spare file, which is kept on every file system, because overlayfs hides the type of the one below it.
 * If they do not fit in that space, their member fails and is restarted.
 *
 * Invariants (S12):
 *   - While the disk counts as full, no commit begins unless it was reserved.
 *   - A reservation ends with the next commit, whether that succeeds or not.
 *   - A write sleeps for at most a tenth of the election timeout.
 */
import { isNoSpaceError } from '../../runtime/file-errors.js';
import { NO_SPACE_REMEDY } from '../../transport/failure.js';
import type { RejectedWrites } from '../../transport/rejected-writes.js';
import { StorageError, StorageErrorKind } from './storage-error.js';

const MEBIBYTE = 2 ** 20;
/** The free space above which the blocks of a commit that can wait are not allocated in advance. */
const AMPLE_UNITS = 1024;
/** The free space that clients' writes must leave. */
const RESERVE_UNITS = 4;
/** The free space that commits must leave, for the host's own files and for file systems that never write in place. */
const MARGIN_UNITS = 1;
/** Enough for three members to write the largest request that is allowed by default. */
const SPARE_UNITS = 5;
/** More than the spare files of three members, so that freeing them does not end the shortage. */
const PROBE_UNITS = 16;
/** Each byte of a client is written by several members, to the log and to the state, and pages are not full. */
const WRITE_AMPLIFICATION = 16;
const REJECTED = 'it is full, or a quota is used up';
const PROBE_INTERVAL_MS = 1_000;
/** A file system may free space late, and the probe of another member may occupy it for a moment. */
const RETRY_DELAYS_MS = [0, 10, 30, 60];
/** With a shorter election timeout, the delays are shorter in proportion. */
const FULL_DELAYS_FROM_ELECTION_TIMEOUT_MS = 1_000;

export interface SpacePolicyOptions {
  readonly readFreeBytes: (directory: string) => number;
  /** Whether the host has injected a full disk. */
  readonly hasFullFault?: () => boolean;
  /** The unit of all sizes; default 1 MiB. */
  readonly unitBytes?: number;
}

/** What the policy needs to keep a member running after a rejected write. */
export interface RunningMember {
  readonly clock: { wallMs(): number; sleep(durationMs: number): void };
  readonly electionTimeoutMs: number;
  readonly rejections: RejectedWrites;
  /** The spare file, which is also the probe. `extend` returns false if a file of `bytes` does not fit. */
  readonly spare: { extend(bytes: number): boolean; free(): void };
  /** If false, the file is only used for probes. */
  readonly keepsSpare: boolean;
}

/** The system has rejected a write for lack of space, although it had reported enough. No data have changed. */
export class RejectedWriteError extends StorageError {
  constructor(directory: string) {
    super(StorageErrorKind.NoSpace, formatNoSpace(directory, REJECTED));
  }
}

export class SpacePolicy {
  readonly #readFreeBytes: (directory: string) => number;
  readonly #hasFullFault: (() => boolean) | undefined;
  readonly #unitBytes: number;
  /** Undefined unless a member is running. A rejected write is then only an error. */
  #member: RunningMember | undefined;
  /** The largest spare file for which the disk has had space. A probe is in proportion, so that it fits on any disk. */
  #spareBytesMax = 0;

  constructor({ readFreeBytes, hasFullFault, unitBytes = MEBIBYTE }: SpacePolicyOptions) {
    this.#readFreeBytes = readFreeBytes;
    this.#hasFullFault = hasFullFault;
    this.#unitBytes = unitBytes;
  }

  start(member: RunningMember): void {
    this.#member = member;
  }

  stop(): void {
    this.#member?.spare.free();
    this.#member = undefined;
  }

  /** Returns how many bytes clients may add before this must be called again. Also restores the spare file. */
  admissibleBytes(directory: string): number {
    if (this.#explainFull(directory) !== undefined) return 0;
    const admissibleBytes = this.#readUsableBytes(directory) / WRITE_AMPLIFICATION;
    // On a small disk, fewer bytes are in flight, and the spare files must not take the clients' space.
    const spareBytes = Math.min(SPARE_UNITS * this.#unitBytes, 2 * admissibleBytes);
    this.#spareBytesMax = Math.max(this.#spareBytesMax, spareBytes);
    if (!this.#member?.keepsSpare || this.#member.spare.extend(spareBytes)) return admissibleBytes;
    this.#recordRejection(0);
    return 0;
  }

  /** Returns the reason why a client may not add `bytes`, or undefined if it may. */
  explainRejection(directory: string, bytes: number): string | undefined {
    const neededBytes = bytes * WRITE_AMPLIFICATION + RESERVE_UNITS * this.#unitBytes;
    return this.#explainFull(directory) ?? explainShortage(directory, this.#readFreeBytes(directory), neededBytes);
  }

  /** Returns whether optional data of `bytes` would leave plenty of free space. */
  hasAmpleSpace(directory: string, bytes: number): boolean {
    return this.#explainFull(directory) === undefined && this.#isAmple(this.#readFreeBytes(directory) - bytes);
  }

  /** Throws StorageError `noSpace` unless a new file or a commit of `bytes` fits. Returns whether space is ample. */
  requireSpace(directory: string, bytes: number, what: 'file' | 'commit'): boolean {
    const fullReason = this.#explainFull(directory);
    const freeBytes = this.#readFreeBytes(directory);
    const neededBytes = bytes + (what === 'file' ? RESERVE_UNITS : MARGIN_UNITS) * this.#unitBytes;
    const reason = fullReason ?? explainShortage(directory, freeBytes, neededBytes);
    if (reason !== undefined) throw new StorageError(StorageErrorKind.NoSpace, reason);
    return this.#isAmple(freeBytes - bytes);
  }

  /** Runs a write that can wait. Returns false if the system rejects it; the next probe then also covers `bytes`. */
  tryWrite(write: () => void, bytes = 0): boolean {
    return this.#findRejection(write, bytes) === undefined;
  }

  /** Runs a write that cannot wait, and repeats it after a rejection. Throws the error of the last attempt. */
  writeUrgently(write: () => void): void {
    for (let retries = 0; ; retries += 1) {
      const rejection = this.#findRejection(write, 0);
      if (rejection === undefined) return;
      const delayMs = RETRY_DELAYS_MS[retries];
      if (this.#member === undefined || delayMs === undefined) throw rejection;
      const { clock, electionTimeoutMs } = this.#member;
      clock.sleep(delayMs * Math.min(1, electionTimeoutMs / FULL_DELAYS_FROM_ELECTION_TIMEOUT_MS));
    }
  }

  #findRejection(write: () => void, bytes: number): unknown {
    try {
      write();
      return undefined;
    } catch (error) {
      if (!isNoSpaceError(error) && !(error instanceof RejectedWriteError)) throw error;
      this.#recordRejection(bytes);
      return error;
    }
  }

  #recordRejection(commitBytes: number): void {
    const probeBytes = (this.#spareBytesMax * PROBE_UNITS) / SPARE_UNITS + commitBytes;
    this.#member?.rejections.record(this.#member.clock.wallMs(), Math.ceil(probeBytes));
    this.#member?.spare.free();
  }

  #readUsableBytes(directory: string): number {
    return this.#readFreeBytes(directory) - RESERVE_UNITS * this.#unitBytes;
  }

  #isAmple(freeBytes: number): boolean {
    return freeBytes >= AMPLE_UNITS * this.#unitBytes;
  }

  /** Returns the reason why the disk counts as full whatever its free space, or undefined. */
  #explainFull(directory: string): string | undefined {
    if (this.#hasFullFault?.()) {
      return `no space left on the disk of ${directory}: it counts as full until that is taken back`;
    }
    const member = this.#member;
    if (member === undefined || member.rejections.wallMs === 0) return undefined;
    member.spare.free();
    return this.#probeIfDue(member, directory) ? undefined : formatNoSpace(directory, REJECTED);
  }

  /** Returns whether a probe has ended the rejection. */
  #probeIfDue({ clock, rejections, spare }: RunningMember, directory: string): boolean {
    const { wallMs, probeBytes } = rejections;
    const nowMs = clock.wallMs();
    // A change of the clock only causes an earlier probe. The new time keeps the other members from probing too.
    if (Math.abs(nowMs - wallMs) < PROBE_INTERVAL_MS || !rejections.replace(wallMs, nowMs)) return false;
    const usableBytes = this.#readUsableBytes(directory);
    // On a small disk, the free space decides about a large commit.
    const bytes = Math.min(probeBytes, Math.max(PROBE_UNITS * this.#unitBytes, usableBytes / 2));
    const fits = bytes <= usableBytes && spare.extend(bytes);
    spare.free();
    return fits && rejections.replace(nowMs, 0);
  }
}

/** The file of an environment. */
interface DataFile {
  readonly directory: string;
  /** Returns the most bytes that a commit of this size writes. Throws StorageError `mapFull`. */
  measureCommit(bytesEstimate: number, removals: number): number;
  /** Allocates blocks for `bytes` more, which no other process can take then. Throws the system's error. */
  preallocate(bytes: number): void;
}

/** Applies the policy to the commits of one environment, and keeps its reservation. */
export class CommitSpace {
  readonly #policy: SpacePolicy;
  readonly #file: DataFile;
  #reserved: { readonly bytes: number; readonly removals: number } | undefined;

  constructor(policy: SpacePolicy, file: DataFile) {
    this.#policy = policy;
    this.#file = file;
  }

  /** Implements Environment.reserve. */
  reserve(bytes: number, removals: number): void {
    this.#take(bytes, removals, true);
    this.#reserved = { bytes, removals };
  }

  /** Runs `write` if it fits. If the system rejects it, `write` must change nothing and throw RejectedWriteError. */
  commit(bytes: number, removals: number, write: () => void): void {
    const reserved = this.#reserved;
    this.#reserved = undefined;
    if (reserved !== undefined && bytes <= reserved.bytes && removals <= reserved.removals) {
      this.#policy.writeUrgently(write);
    } else this.#writeOrThrow(write, this.#take(bytes, removals, false));
  }

  /** Returns the most bytes that the commit writes. */
  #take(bytesEstimate: number, removals: number, isReservation: boolean): number {
    const bytes = this.#file.measureCommit(bytesEstimate, removals);
    const isAmple = this.#policy.requireSpace(this.#file.directory, bytes, 'commit');
    if (isReservation || !isAmple) this.#writeOrThrow(() => this.#file.preallocate(bytes), bytes);
    return bytes;
  }

  #writeOrThrow(write: () => void, bytes: number): void {
    if (!this.#policy.tryWrite(write, bytes)) throw new RejectedWriteError(this.#file.directory);
  }
}

function explainShortage(directory: string, freeBytes: number, neededBytes: number): string | undefined {
  if (freeBytes >= neededBytes) return undefined;
  const [free, needed] = [freeBytes, neededBytes].map(bytes => (bytes / MEBIBYTE).toFixed(1));
  return formatNoSpace(directory, `${free} MiB are free, ${needed} MiB are needed`);
}

function formatNoSpace(directory: string, detail: string): string {
  return `no space left on the disk of ${directory}: ${detail}; ${NO_SPACE_REMEDY}`;
}
