/**
 * Scheduled backups: writes snapshot files to a directory while the cluster runs, and keeps the latest ones.
 *
 *     reserve a name ──> list it ──> save, sync and verify the file ──> list its digest ──> remove older backups
 *
 * The name is listed first, so that the next start can finish or clean up after a kill. backup-policy.ts has the
 * schedule and the retention.
 *
 * Invariant: a backup is removed only if the cluster's list has its name and its digest (data/backup-list.ts), and only
 * after a later backup was saved.
 */
import { accessSync, constants, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { nameOf } from '../config/option-names.js';
import { BackupFolder } from '../data/backup-folder.js';
import { type ListedBackup, readBackupList, writeBackupList } from '../data/backup-list.js';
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
    const { code } = error as NodeJS.ErrnoException;
    throw new StartError(
      'KVORUM_FILE_ACCESS',
      `cannot write backups to ${directory}: ${code}; choose another ${nameOf('backupDir')}`,
    );
  }
}

/** The cluster whose backups are saved. */
interface BackupSource {
  readonly clusterId: string;
  /** Present if the other members run in other processes. */
  readonly memberId?: string | undefined;
  readonly directory: Pick<DataDirectory, 'path' | 'checkOwned'>;
  readonly save: (path: string, signal: AbortSignal) => Promise<SavedSnapshot>;
  readonly logger: Logger;
}

export class Backups {
  readonly #settings: BackupSettings;
  readonly #source: BackupSource;
  readonly #folder: BackupFolder;
  readonly #counts: BackupCounts;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  /** The cluster's own backups, in the order in which they were saved. */
  #listed: readonly ListedBackup[];

  /** Starts the schedule. Failures are logged, and never thrown. */
  constructor(settings: BackupSettings, source: BackupSource) {
    this.#settings = settings;
    this.#source = source;
    this.#folder = new BackupFolder(settings.directory, source.clusterId, source.memberId);
    this.#counts = registerBackupCounts(source.clusterId, this.#stopping.signal);
    this.#listed = readBackupList(source.directory.path).filter(
      ({ name }) => this.#folder.parseTime(name) !== undefined,
    );
    this.#settle();
    this.#running = this.#run();
  }

  /** Stops the schedule and cancels a backup that is being written. */
  async stop(): Promise<void> {
    this.#stopping.abort(new Error('the cluster is closing'));
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    const { intervalMs } = this.#settings;
    const own = this.#listed.filter(backup => this.#isPresent(backup)).map(({ name }) => name);
    this.#reportOthers(new Set(own));
    let schedule = startSchedule(intervalMs, this.#folder.parseTime(own.at(-1) ?? ''), readClocks());
    while (!signal.aborted) {
      const now = readClocks();
      schedule = advanceSchedule(schedule, now);
      const delayMs = delayOf(schedule);
      if (delayMs > 0) await sleep(realClock, delayMs, { signal, ref: false }).catch(() => {});
      else schedule = scheduleAfter(intervalMs, await this.#backUp(now), now);
    }
  }

  #reportOthers(own: ReadonlySet<string>): void {
    const count = this.#folder.list().filter(name => !own.has(name)).length;
    if (count === 0) return;
    const message = 'found backups that this cluster has no record of; they are never removed automatically';
    this.#source.logger.info({ directory: this.#folder.path, count }, message);
  }

  async #backUp(startedAt: Instant): Promise<boolean> {
    const { directory, save, logger } = this.#source;
    let path = this.#folder.path;
    try {
      // The backups may be inside the data directory.
      directory.checkOwned();
      const name = this.#folder.reserve(startedAt.wallMs);
      path = join(path, name);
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

  /** Completes the entry of an attempt that has ended, or drops it if the attempt has left no backup. */
  #settle(): void {
    const last = this.#listed.at(-1);
    if (last === undefined || last.digest !== undefined) return;
    const digest = this.#folder.readDigest(last.name);
    this.#folder.release(last.name);
    this.#record([...this.#listed.slice(0, -1), ...(digest === undefined ? [] : [{ ...last, digest }])]);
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

  /** A full or failing data disk must not prevent a backup, so the list then continues in memory. */
  #record(listed: readonly ListedBackup[]): void {
    const { directory, logger } = this.#source;
    this.#listed = listed;
    try {
      directory.checkOwned();
      writeBackupList(directory.path, listed);
    } catch (error) {
      logger.warn({ err: error }, 'cannot update the list of backups; a later start will not remove the latest ones');
    }
  }
}

function readClocks(): Instant {
  return { monotonicMs: realClock.nowMs(), wallMs: realClock.wallMs() };
}
