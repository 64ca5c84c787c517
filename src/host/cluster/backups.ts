/**
 * Scheduled backups: writes snapshot files to a directory while the cluster runs, and keeps the newest ones.
 *
 *     kvorum-<cluster id>-20261121T233301.123Z.db
 *
 * The first backup is due when the newest existing file is one interval old. Restarts thus neither skip a backup nor
 * cause extra ones. A failed backup is retried soon. A file appears when it is complete, synced, read back and
 * verified; older ones are removed only after that. Only regular files of this cluster with such names are touched.
 */
import { accessSync, constants, readdirSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Logger } from 'pino';
import { StartError } from '../../base/start-error.js';
import { sleep } from '../../runtime/clock.js';
import { realClock } from '../../runtime/real-clock.js';
import { nameOf } from '../config/option-names.js';
import { makeDirectories } from '../data/files.js';
import type { SavedSnapshot } from '../member/snapshots.js';
import { type BackupCounts, registerBackupCounts } from '../metrics/backup-counts.js';
import type { BackupSettings } from '../resolve-options.js';

/** The delay after a failed backup, unless the interval is shorter. */
const RETRY_MS = 60_000;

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

type Save = (path: string, signal: AbortSignal) => Promise<SavedSnapshot>;

export class Backups {
  readonly #settings: BackupSettings;
  readonly #prefix: string;
  readonly #save: Save;
  readonly #logger: Logger;
  readonly #counts: BackupCounts;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;

  /**
   * Starts the schedule, in a directory for which prepareBackups was called. One of several processes passes its
   * `memberId`, which becomes part of the names, so that processes with the same directory leave each other's files alone.
   */
  constructor(settings: BackupSettings, clusterId: string, save: Save, logger: Logger, memberId?: string) {
    this.#settings = { ...settings, directory: resolve(settings.directory) };
    this.#prefix = `kvorum-${clusterId}-${memberId === undefined ? '' : `${memberId}-`}`;
    this.#save = save;
    this.#logger = logger;
    this.#counts = registerBackupCounts(clusterId, this.#stopping.signal);
    // Removes files that a killed process has left unfinished.
    for (const name of this.#listFiles('.part')) rmSync(join(this.#settings.directory, name), { force: true });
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
    // The wall clock only matters for the first backup. If it was set back, that is delayed by an interval at most.
    const ageMs = realClock.wallMs() - parseBackupTime(this.#listFiles('.db').at(-1) ?? '', this.#prefix);
    let dueMs = realClock.nowMs() + Math.min(Math.max(0, intervalMs - ageMs), intervalMs);
    while (!signal.aborted) {
      const delayMs = dueMs - realClock.nowMs();
      if (delayMs > 0) {
        await sleep(realClock, delayMs, { signal, ref: false }).catch(() => {});
        continue;
      }
      dueMs = realClock.nowMs() + ((await this.#backUp()) ? intervalMs : Math.min(intervalMs, RETRY_MS));
    }
  }

  async #backUp(): Promise<boolean> {
    const startedMs = realClock.nowMs();
    const name = `${this.#prefix}${new Date(realClock.wallMs()).toISOString().replace(/[-:]/g, '')}.db`;
    const path = join(this.#settings.directory, name);
    try {
      const { bytes, revision } = await this.#save(path, this.#stopping.signal);
      this.#counts.saved += 1;
      this.#counts.lastSavedSeconds = realClock.wallMs() / 1_000;
      this.#counts.lastBytes = bytes;
      const took = `${Math.round(realClock.nowMs() - startedMs)}ms`;
      this.#logger.info({ path, bytes, revision, took }, 'backup saved');
      this.#prune();
      return true;
    } catch (error) {
      if (this.#stopping.signal.aborted) return false;
      this.#counts.failed += 1;
      this.#logger.error({ path, err: error }, 'backup failed');
      return false;
    }
  }

  #prune(): void {
    const names = this.#listFiles('.db');
    for (const name of names.slice(0, Math.max(0, names.length - this.#settings.retention))) {
      rmSync(join(this.#settings.directory, name), { force: true });
      this.#logger.info({ path: join(this.#settings.directory, name) }, 'old backup removed');
    }
  }

  /** Lists this cluster's files with this suffix, oldest first. */
  #listFiles(suffix: string): string[] {
    return readdirSync(this.#settings.directory, { withFileTypes: true })
      .filter(entry => entry.isFile())
      .map(entry => entry.name)
      .filter(name => name.endsWith(suffix) && parseBackupTime(name, this.#prefix) > 0)
      .sort();
  }
}

/** Parses the start time of a backup from its file name; 0 if the file does not belong to this cluster. */
function parseBackupTime(name: string, prefix: string): number {
  const pattern = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d{3})Z\.db(?:(?:\.kvorum-[0-9a-f]{12})?\.part)?$/;
  const match = name.startsWith(prefix) ? pattern.exec(name.slice(prefix.length)) : null;
  if (match === null) return 0;
  const [, year, month, day, hour, minute, second] = match;
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`) || 0;
}
