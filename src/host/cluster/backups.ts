/**
 * Scheduled backups: writes snapshot files to a directory while the cluster runs, and keeps the latest ones.
 *
 *     reserve a name ──> list it ──> save, sync and verify the file ──> list its digest ──> remove older backups
 *
 * The name is listed first, so that the next start can finish or clean up after a kill. backup-policy.ts has the
 * schedule and the retention.
 *
 * Invariants:
 *   - A backup is removed only if the cluster's list has its name and its digest (data/backup-list.ts), and only after a
 *     later backup was saved.
 *   - A new cluster, which has no list yet, counts the interval from the newest backup with its id. Otherwise each run of
 *     an ephemeral cluster would add a file, and an empty backup would follow the loss of a data directory at once.
 *   - The list records that choice, so the later backups of other clusters cannot starve one that restarts often.
 */

import { accessSync, constants, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { sleep } from '../../runtime/clock.js';
import { findErrorCode } from '../../runtime/file-errors.js';
import { realClock } from '../../runtime/real-clock.js';
import { nameOf } from '../config/option-names.js';
import { BackupFolder } from '../data/backup-folder.js';
import { BackupList, type ListedBackup } from '../data/backup-list.js';
import type { DataDirectory } from '../data/directory.js';
import { makeDirectories } from '../data/files.js';
import type { SavedSnapshot } from '../member/snapshots.js';
import { type BackupCounts, registerBackupCounts } from '../metrics/backup-counts.js';
import type { BackupSettings } from '../resolve-options.js';
import {
  advanceSchedule,
  applyRetention,
  delayOf,
  type Instant,
  scheduleAfter,
  startSchedule,
} from './backup-policy.js';

/** Creates the directory. Throws StartError if that fails or the directory is not writable. */
export function prepareBackups({ directory }: BackupSettings): void {
  try {
    makeDirectories(directory);
    accessSync(directory, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (error) {
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `cannot write backups to ${directory}: ${findErrorCode(error)}; choose another ${nameOf('backupDir')}`,
    );
  }
}

/** The cluster whose backups are saved. */
interface BackupSource {
  readonly clusterId: string;
  /** Present if the other members run in other processes. */
  readonly memberId?: string | undefined;
  readonly directory: Pick<DataDirectory, 'saved' | 'checkOwned'>;
  readonly save: (path: string, signal: AbortSignal) => Promise<SavedSnapshot>;
  readonly logger: Logger;
}

export class Backups {
  readonly #settings: BackupSettings;
  readonly #source: BackupSource;
  readonly #folder: BackupFolder;
  readonly #list: BackupList;
  readonly #counts: BackupCounts;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  /** The cluster's own backups, in the order in which they were saved. */
  #listed: readonly ListedBackup[];
  /** The backup of another cluster that delays the first one. */
  #waitsAfter: string | undefined;
  /** Whether the last change of the list is on a disk. */
  #isRecorded = false;

  /** Starts the schedule. Failures are logged, and never thrown. */
  constructor(settings: BackupSettings, source: BackupSource) {
    this.#settings = settings;
    this.#source = source;
    this.#folder = new BackupFolder(settings.directory, source.clusterId, source.memberId);
    this.#counts = registerBackupCounts(source.clusterId, this.#stopping.signal);
    this.#list = new BackupList(source.directory.saved, this.#folder.path);
    const { backups, waitsAfter } = this.#list.initial ?? { backups: [], waitsAfter: this.#findNewest() };
    this.#listed = backups.filter(({ name }) => this.#folder.parseTime(name) !== undefined);
    this.#waitsAfter = waitsAfter;
    this.#settle();
    this.#running = this.#run();
  }

  /** Stops the schedule and cancels a backup that is being written. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error('the cluster is closing'));
    await this.#running;
    if (!this.#isRecorded) this.#record(this.#listed);
  }

  /** Returns the newest backup in the folder, apart from those from the future, whose age is unknown. */
  #findNewest(): string | undefined {
    const nowMs = realClock.wallMs();
    return this.#folder.list().findLast(name => (this.#folder.parseTime(name) as number) <= nowMs);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    const { intervalMs } = this.#settings;
    const own = this.#listed.filter(backup => this.#isPresent(backup)).map(({ name }) => name);
    const others = this.#folder.list().filter(name => !own.includes(name));
    this.#reportOthers(others);
    // A wait that is not recorded would begin again with each start.
    const last = own.at(-1) ?? others.find(name => this.#isRecorded && name === this.#waitsAfter);
    let schedule = startSchedule(intervalMs, this.#folder.parseTime(last ?? ''), readClocks());
    while (!signal.aborted) {
      const now = readClocks();
      schedule = advanceSchedule(schedule, now);
      const delayMs = delayOf(schedule);
      if (delayMs > 0) await sleep(realClock, delayMs, { signal, ref: false }).catch(() => {});
      else schedule = scheduleAfter(intervalMs, await this.#backUp(now), now);
    }
  }

  #reportOthers(names: readonly string[]): void {
    if (names.length === 0) return;
    const bytes = names.reduce((sum, name) => sum + this.#folder.readSize(name), 0);
    this.#source.logger.warn(
      { directory: this.#folder.path, count: names.length, bytes },
      'found backups of earlier or other clusters, which this one never removes; delete those that you no longer need',
    );
  }

  async #backUp(startedAt: Instant): Promise<boolean> {
    const { directory, save, logger } = this.#source;
    let path = this.#folder.path;
    try {
      // The backups may be inside the data directory.
      directory.checkOwned();
      const name = this.#folder.reserve(startedAt.wallMs);
      path = join(path, name);
      this.#waitsAfter = undefined;
      // The name of a deleted backup can be used again after the clock was set back.
      this.#record([...this.#listed.filter(other => other.name !== name), { name }]);
      const { bytes, revision } = await save(path, this.#stopping.signal).finally(() => this.#settle());
      this.#counts.saved += 1;
      this.#counts.lastSavedSeconds = realClock.wallMs() / 1_000;
      this.#counts.lastBytes = bytes;
      const took = `${Math.round(realClock.nowMs() - startedAt.monotonicMs)}ms`;
      logger.info({ path, bytes, revision, took }, 'backup saved');
      this.#prune();
      return true;
    } catch (error) {
      if (this.#stopping.signal.aborted) return false;
      this.#counts.failed += 1;
      logger.error({ path, err: error }, 'backup failed');
      return false;
    }
  }

  /** Records the list. The entry of an attempt that has ended is completed, or dropped if it has left no backup. */
  #settle(): void {
    const settled = this.#listed.flatMap(backup => {
      if (backup.digest !== undefined) return [backup];
      const digest = this.#folder.readDigest(backup.name);
      this.#folder.release(backup.name);
      return digest === undefined ? [] : [{ ...backup, digest }];
    });
    this.#record(settled);
  }

  #prune(): void {
    const { logger } = this.#source;
    const isPresent = (backup: ListedBackup): boolean => this.#isPresent(backup);
    const { expired, forgotten } = applyRetention(this.#listed, isPresent, this.#settings.retention);
    const dropped = new Set(forgotten);
    for (const backup of expired) {
      const path = join(this.#folder.path, backup.name);
      try {
        rmSync(path, { force: true });
        dropped.add(backup);
        logger.info({ path }, 'old backup removed');
      } catch (error) {
        logger.warn({ path, err: error }, 'cannot remove an old backup');
      }
    }
    if (dropped.size > 0) this.#record(this.#listed.filter(backup => !dropped.has(backup)));
  }

  #isPresent({ name, digest }: ListedBackup): boolean {
    return digest !== undefined && this.#folder.readDigest(name) === digest;
  }

  /** A list that cannot be written must not prevent a backup, so it then continues in memory. */
  #record(listed: readonly ListedBackup[]): void {
    const { directory, logger } = this.#source;
    this.#listed = listed;
    this.#isRecorded = false;
    try {
      directory.checkOwned();
      this.#list.write({ backups: listed, waitsAfter: this.#waitsAfter });
      this.#isRecorded = true;
    } catch (error) {
      logger.warn({ err: error }, 'cannot update the list of backups; a later start may not remove the latest ones');
    }
  }
}

function readClocks(): Instant {
  return { monotonicMs: realClock.nowMs(), wallMs: realClock.wallMs() };
}
