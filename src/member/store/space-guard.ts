/**
 * Keeps a member running when the system rejects a write although disk-space.ts has found space for it. The free space
 * says nothing about a user's quota, and a copy-on-write file system needs new blocks even to overwrite the WAL.
 *
 * After such a rejection the disk counts as full (full-disk.ts), until a probe file can be written. That applies to
 * all members of the cluster on the same device, and so does a probe that fails.
 *
 * Two writes cannot wait for that: a record of the WAL, and a commit whose space was reserved. On a copy-on-write file
 * system, a member of a permanent cluster therefore keeps a spare file, and repeats those writes. It frees the file when
 * the disk counts as full, so that only the writes in flight use the space. If they do not fit in it, their member fails
 * and is restarted.
 */
import { fstatSync, statSync } from 'node:fs';
import { isNoSpaceError } from '../../runtime/file-errors.js';
import { copiesOnWrite } from '../../runtime/file-systems.js';
import { sleepSync } from '../../runtime/sleep-sync.js';
import type { RejectedWrites } from '../../transport/rejected-writes.js';
import type { Disk, Environment, Writer } from './disk.js';
import { formatRejectedWrite, RejectedWriteError, usableBytes } from './disk-space.js';
import type { Files } from './files.js';
import { fullDisk } from './full-disk.js';
import { canWrite, createUnnamedFile } from './space-probe.js';

/** Enough for three members to write the largest request that is allowed by default. */
const SPARE_BYTES = 5 << 20;
/** More than the spare files of three members, so that freeing them does not end the shortage. */
const PROBE_BYTES = 16 << 20;
const PROBE_INTERVAL_MS = 1_000;
/** A file system may free space late, and the probe of another member may occupy it for a moment. */
const RETRY_DELAYS_MS = [0, 10, 50, 200, 700];

export class SpaceGuard {
  /** The disk for the member. */
  readonly disk: Disk;
  readonly #files: Files;
  readonly #directory: string;
  readonly #rejections: RejectedWrites;
  /** Undefined before the start. */
  #device: bigint | undefined;
  /** The time of the last rejection that this member knows of. */
  #rejectedWallMs = 0;
  #needsSpare = false;
  /** The handle of the spare file. */
  #spare: number | undefined;
  /** The size of the next probe; 0 unless the disk counts as full. */
  #probeBytes = 0;

  constructor(disk: Disk, directory: string, rejections: RejectedWrites) {
    const { files } = disk;
    this.#rejections = rejections;
    this.#files = files;
    this.#directory = directory;
    const guarded: Disk = {
      ...disk,
      files: {
        ...files,
        write: (handle, bytes, length, position) => {
          const isOverwrite = (): boolean => position + length <= fstatSync(handle).size;
          return this.#write(() => files.write(handle, bytes, length, position), 0, isOverwrite);
        },
        // Only records of the WAL are written in chunks.
        writeChunks: (handle, chunks, position) => this.#write(() => files.writeChunks(handle, chunks, position)),
      },
      open: options => this.#guardEnvironment(disk.open(options)),
    };
    this.disk = fullDisk(guarded, path => (this.#isFull() ? formatRejectedWrite(path) : undefined));
  }

  /** Creates the spare file where one is needed. The member's directory must exist. */
  start(isPermanent: boolean): void {
    this.#device = statSync(this.#directory, { bigint: true }).dev;
    this.#needsSpare = isPermanent && copiesOnWrite(this.#directory);
    if (!this.#ensureSpare()) this.#reportRejection(0);
  }

  /** Frees the spare file. */
  freeSpare(): void {
    if (this.#spare !== undefined) this.#files.close(this.#spare);
    this.#spare = undefined;
  }

  #guardEnvironment(environment: Environment): Environment {
    const { commit, requireSpace, reserve } = environment;
    let isReserved = false;
    return Object.assign(environment, {
      commit: (bytes: number, changes: (writer: Writer) => void, removals?: number): void => {
        const wasReserved = isReserved;
        isReserved = false;
        this.#write(
          () => commit.call(environment, bytes, changes, removals),
          bytes,
          () => wasReserved,
        );
      },
      requireSpace: (bytes: number, removals?: number): void =>
        this.#write(
          () => requireSpace.call(environment, bytes, removals),
          bytes,
          () => false,
        ),
      reserve: (bytes: number, removals: number): void => {
        this.#write(
          () => reserve.call(environment, bytes, removals),
          bytes,
          () => false,
        );
        isReserved = true;
      },
    });
  }

  /** Runs a write, and repeats it after a rejection if it `isUrgent`. The next probe also covers `commitBytes`. */
  #write<Result>(write: () => Result, commitBytes = 0, isUrgent = (): boolean => true): Result {
    for (let retries = 0; ; retries += 1) {
      try {
        return write();
      } catch (error) {
        if (!isNoSpaceError(error) && !(error instanceof RejectedWriteError)) throw error;
        this.#reportRejection(commitBytes);
        const delayMs = RETRY_DELAYS_MS[retries];
        if (!this.#needsSpare || delayMs === undefined || !isUrgent()) throw error;
        sleepSync(delayMs);
      }
    }
  }

  #reportRejection(commitBytes: number): void {
    const wallMs = Date.now();
    if (this.#device !== undefined) this.#rejections.record(this.#device, wallMs);
    this.#markFull(wallMs, commitBytes);
  }

  #markFull(wallMs: number, commitBytes: number): void {
    this.freeSpare();
    this.#rejectedWallMs = wallMs;
    // Pages are not full, so a commit writes up to twice its bytes.
    this.#probeBytes = Math.max(this.#probeBytes, PROBE_BYTES + 2 * commitBytes);
  }

  #isFull(): boolean {
    const sharedMs = this.#device === undefined ? 0 : this.#rejections.readWallMs(this.#device);
    if (sharedMs !== 0 && sharedMs !== this.#rejectedWallMs) this.#markFull(sharedMs, 0);
    if (this.#probeBytes === 0) return false;
    // A change of the clock only causes an earlier probe.
    if (Math.abs(Date.now() - this.#rejectedWallMs) < PROBE_INTERVAL_MS) return true;
    // With little free space, disk-space.ts decides about the rest. btrfs reports more than a file can get.
    const bytes = Math.min(this.#probeBytes, usableBytes(this.#directory) / 2);
    const mayFit = bytes > (this.#needsSpare ? SPARE_BYTES : 0);
    if (mayFit && canWrite(this.#files, this.#directory, bytes) && this.#ensureSpare()) this.#probeBytes = 0;
    else this.#reportRejection(0);
    return this.#probeBytes > 0;
  }

  /** Returns false if a spare file is needed and does not fit. */
  #ensureSpare(): boolean {
    if (this.#needsSpare) this.#spare ??= createUnnamedFile(this.#files, this.#directory, SPARE_BYTES);
    return !this.#needsSpare || this.#spare !== undefined;
  }
}
