/**
 * Simulates members that share the flushes of one drive (transport/shared-flush.ts), until a power cut. A member's turn
 * cannot be interrupted in a simulated cluster, so these members only append to a file, one step of a sync at a time.
 */
import assert from 'node:assert/strict';
import { join, sep } from 'node:path';
import { Prng } from '../../src/base/prng.js';
import { SimulatedDisk } from '../../src/simulator/disk/disk.js';
import { VirtualTime } from '../../src/simulator/time.js';
import { type FlushWait, SharedFlush, type SyncSteps } from '../../src/transport/shared-flush.js';
import { EventCounts } from '../support/required-events.js';

export const FLUSH_MS = 18;
export const DRIVE_EVENTS = [
  'syncs without a flush of their own',
  'syncs that fail with the flush of another member',
  'members terminated in a flush',
  'flushes that overlap',
  'fsynced writes lost',
] as const;

const POLL_MS = 0.25;
/** Two waits, and a queue of flushes that each begin with a stall. */
const SYNC_MS_MAX = 2_000;

export class Drive {
  readonly disk: SimulatedDisk;
  readonly device: bigint;
  readonly #isSerial: boolean;
  #idleAtMs = 0;

  constructor(seed: number, device: bigint, isSerial: boolean) {
    this.disk = new SimulatedDisk(new Prng(seed));
    this.device = device;
    this.#isSerial = isSerial;
  }

  isBusy(nowMs: number): boolean {
    return this.#idleAtMs > nowMs;
  }

  /** Returns the duration of a flush that begins at `nowMs`. */
  queueFlush(nowMs: number): number {
    this.#idleAtMs = Math.max(this.#isSerial ? this.#idleAtMs : 0, nowMs) + FLUSH_MS;
    return this.#idleAtMs - nowMs;
  }
}

/** The state that the members of a run share. */
export class Machine {
  readonly time = new VirtualTime(1);
  readonly flush = new SharedFlush();
  readonly events = new EventCounts<(typeof DRIVE_EVENTS)[number]>();
  flushes = 0;
  failures = 0;
  /** Returns the time for which a thread does not run before its next step. */
  drawStallMs = (): number => 0;
  drawFailure = (): boolean => false;

  /** Lets the members measure their drive with concurrent syncs. */
  warmUp(writers: readonly Writer[]): void {
    for (let round = 0; round < 4; round += 1) {
      for (const writer of writers) {
        writer.append();
        this.run(1);
      }
      this.run(10 * FLUSH_MS);
    }
  }

  run(forMs: number): void {
    const { time } = this;
    const untilMs = time.nowMs + forMs;
    while (time.dueMs <= untilMs) {
      time.nowMs = time.dueMs;
      time.next();
    }
    time.nowMs = untilMs;
  }
}

/** A member that appends one byte with each sync. */
export class Writer {
  readonly drive: Drive;
  /** The length of the file at its last fsync, and at the end of its last successful sync. */
  fsyncedBytes = 0;
  durableBytes = 0;
  /** The start of the sync in progress. */
  beganMs: number | undefined;
  lastSyncMs = 0;
  isFlushing = false;
  isDown = false;
  readonly #machine: Machine;
  readonly #file: string;
  readonly #handle: number;
  #failuresBefore = 0;
  #hasFlushed = false;

  constructor(machine: Machine, drive: Drive, name: string) {
    this.drive = drive;
    this.#machine = machine;
    this.#file = join(sep, name);
    this.#handle = drive.disk.files.open(this.#file, true);
    drive.disk.files.syncDirectory(sep);
  }

  /** The number of bytes at the start of the file that are intact. */
  get storedBytes(): number {
    return [...this.drive.disk.files.read(this.#file)!, 0].indexOf(0);
  }

  append(method: 'sync' | 'syncInBackground' = 'sync'): void {
    const { flush, time, failures } = this.#machine;
    if (this.isDown || this.beganMs !== undefined) return;
    this.beganMs = time.nowMs;
    this.#failuresBefore = failures;
    this.#hasFlushed = false;
    this.drive.disk.files.write(this.#handle, Uint8Array.of(1), 1, this.durableBytes);
    this.#step(flush[method](this.drive.device, () => time.nowMs));
  }

  #step(steps: SyncSteps, failure?: Error): void {
    const machine = this.#machine;
    let step: ReturnType<SyncSteps['next']>;
    try {
      if (failure !== undefined) machine.failures += 1;
      step = failure === undefined ? steps.next() : steps.throw(failure);
    } catch (error) {
      assert.equal((error as NodeJS.ErrnoException).code, 'EIO');
      if (error !== failure) machine.events.count('syncs that fail with the flush of another member');
      this.isDown = true;
      return;
    }
    const { value } = step;
    if (value === undefined) this.#succeed();
    else if (value === 'fsync') this.#after(0, () => this.#fsync(steps));
    else if (value === 'flush') this.#after(0, () => this.#flush(steps));
    else this.#wait(steps, value, machine.time.nowMs + value.timeoutMs);
  }

  #fsync(steps: SyncSteps): void {
    this.drive.disk.files.datasync(this.#handle, 'batched');
    this.fsyncedBytes = this.durableBytes + 1;
    this.#after(0, () => this.#step(steps));
  }

  #flush(steps: SyncSteps): void {
    const machine = this.#machine;
    const { drive } = this;
    const { nowMs } = machine.time;
    machine.flushes += 1;
    if (drive.isBusy(nowMs)) machine.events.count('flushes that overlap');
    this.isFlushing = true;
    this.#hasFlushed = true;
    drive.disk.files.datasync(this.#handle, 'batched');
    const end = drive.disk.beginFlush();
    this.#after(drive.queueFlush(nowMs), () => {
      this.isFlushing = false;
      const fails = drive.device === 1n && machine.drawFailure();
      if (!fails) end();
      this.#step(steps, fails ? Object.assign(new Error('injected'), { code: 'EIO' }) : undefined);
    });
  }

  #wait(steps: SyncSteps, wait: FlushWait, untilMs: number): void {
    const { flush, time } = this.#machine;
    if (flush.changes !== wait.changes || time.nowMs >= untilMs) this.#after(0, () => this.#step(steps));
    else time.after(POLL_MS, () => this.#wait(steps, wait, untilMs));
  }

  #succeed(): void {
    const { events, failures, time } = this.#machine;
    assert.ok(this.drive.device !== 1n || failures === this.#failuresBefore, 'S11: a failed flush fails its waiters');
    if (!this.#hasFlushed) events.count('syncs without a flush of their own');
    this.durableBytes += 1;
    this.lastSyncMs = time.nowMs - this.beganMs!;
    this.beganMs = undefined;
  }

  #after(delayMs: number, action: () => void): void {
    this.#machine.time.after(delayMs + this.#machine.drawStallMs(), () => this.isDown || action());
  }
}

/** Runs random syncs, announcements and faults, cuts the power, and checks the files. Returns the events of the run. */
export function runUntilPowerCut(seed: number): Machine['events'] {
  const prng = new Prng(seed);
  const machine = new Machine();
  const { events, flush, time } = machine;
  const drives = [1n, 2n].map(device => new Drive(seed, device, prng.nextBelow(2) === 0));
  const writers = [0, 0, 0, prng.nextBelow(2)].map((at, name) => new Writer(machine, drives[at]!, `m${name}`));
  // The first sync decides which device is shared.
  machine.warmUp(writers);
  machine.drawStallMs = () => prng.nextFloat() * (prng.nextBelow(20) === 0 ? 40 : 1);
  machine.drawFailure = () => prng.nextBelow(40) === 0;
  for (let actions = prng.nextBelow(80); actions > 0; actions -= 1) {
    const writer = writers[prng.nextBelow(writers.length)]!;
    const action = prng.nextBelow(40);
    if (action === 0) {
      if (writer.isFlushing && !writer.isDown) events.count('members terminated in a flush');
      writer.isDown = true;
    } else if (action < 8) flush.announceAppends(1 + prng.nextBelow(3));
    else writer.append(action < 18 ? 'syncInBackground' : 'sync');
    machine.run(prng.nextFloat() * 12);
  }
  if (prng.nextBelow(4) === 0) machine.run(SYNC_MS_MAX);
  for (const { disk } of drives) disk.cutPower();
  for (const { isDown, beganMs = time.nowMs, storedBytes, durableBytes, fsyncedBytes } of writers) {
    assert.ok(storedBytes >= durableBytes, 'S11: a synced write survives a power cut');
    assert.ok(isDown || time.nowMs - beganMs < SYNC_MS_MAX, 'no member blocks another');
    if (storedBytes < fsyncedBytes) events.count('fsynced writes lost');
  }
  return events;
}
