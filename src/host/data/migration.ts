/**
 * Migrates the members of a data directory to the current format, before any of them starts.
 *
 *     check the space ─> write each member's new files ─> record the format in cluster.json ─> replace the old files
 *     |______ after a failure, the new files are removed ______|
 *
 * If each member migrated itself, one failure would leave a directory with two formats.
 *
 * Invariant: an earlier release opens the directory until the new files of all intact members are complete. If the
 * process is killed after that, the next start migrates the remaining members.
 */
import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FORMAT_VERSION, UNFINISHED_FOLDER } from '../../base/format.js';
import { StartError } from '../../base/start-error.js';
import { realClock } from '../../runtime/real-clock.js';
import { classifySystemError, type Failure } from '../../transport/failure.js';
import type { StoredMember } from '../../transport/tasks.js';
import { runTask } from '../tasks.js';
import { readMemberStamp } from './description.js';
import type { DataDirectory } from './directory.js';
import { checkMigrationSpace, describeMigrationProgress } from './migration-space.js';

const PROGRESS_INTERVAL_MS = 1_000;

/** The end of every message about a migration that was not made. */
export const NOT_MIGRATED = 'nothing was migrated, and the earlier version of kvorum can still be used';

type DamagedMembers = readonly (StoredMember & { readonly damage: Failure })[];

interface MigrationOptions {
  /** The locked directories that hold the members. */
  readonly directories: readonly DataDirectory[];
  readonly members: readonly StoredMember[];
  readonly log: MigrationLog;
  /** May throw to cancel the migration. Otherwise the damaged members keep their format. */
  readonly checkDamage?: (damaged: DamagedMembers) => void;
}

/** The part of a logger that a migration uses. */
export type MigrationLog = Readonly<Record<'info' | 'warn', (message: string) => void>>;

/** Returns whether the member's own files are in its directory, in an older format. */
export function needsMigration({ clusterId, id, directory }: StoredMember): boolean {
  const stamp = readMemberStamp(directory);
  return stamp?.clusterId === clusterId && stamp.memberId === id && stamp.formatVersion < FORMAT_VERSION;
}

/** Migrates the members that need it. Rejects with StartError. */
export async function migrateMembers({ directories, members, log, checkDamage }: MigrationOptions): Promise<void> {
  const older = members.filter(needsMigration);
  if (older.length === 0) return;
  const paths = older.map(({ directory }) => directory);
  const dataDirs = [...new Set(paths.map(path => dirname(path)))];
  for (const dataDir of dataDirs) {
    checkMigrationSpace(
      dataDir,
      paths.filter(path => dirname(path) === dataDir),
    );
  }
  const subject = `data directory ${dataDirs.join(', ')} to format ${FORMAT_VERSION}`;
  const startedMs = realClock.nowMs();
  // The library and a command on a terminal show only warnings by default.
  log.warn(`migrating ${subject}, which earlier versions of kvorum cannot open`);
  const reportProgress = (): void =>
    log[process.stderr.isTTY ? 'warn' : 'info'](`migrating ${subject}: ${describeMigrationProgress(paths)}`);
  const timer = realClock.setInterval(reportProgress, PROGRESS_INTERVAL_MS);
  let damaged: DamagedMembers;
  try {
    damaged = await prepareAll(older, subject);
    if (damaged.length > 0) checkDamage?.(damaged);
    if (damaged.length === older.length) return log.warn(`cannot migrate ${subject}: the older members are damaged`);
    for (const directory of directories) directory.upgradeFormatVersion();
  } catch (error) {
    for (const directory of directories) directory.checkOwned();
    for (const path of paths) rmSync(join(path, UNFINISHED_FOLDER), { recursive: true, force: true });
    throw error;
  } finally {
    timer.close();
  }
  for (const member of older) if (!damaged.some(({ id }) => id === member.id)) await runTask('commitMigration', member);
  const seconds = ((realClock.nowMs() - startedMs) / 1_000).toFixed(1);
  const exceptions = damaged.map(({ name }) => `; member ${name} is damaged and was not migrated`);
  log.warn(`migrated ${subject} in ${seconds} s${exceptions.join('')}`);
}

/** Writes the new files. Settles only after all tasks have ended, because the caller may then remove their files. */
async function prepareAll(members: readonly StoredMember[], subject: string): Promise<DamagedMembers> {
  const results = await Promise.allSettled(members.map(member => runTask('prepareMigration', member)));
  return results.flatMap((result, at) => {
    if (result.status === 'fulfilled')
      return result.value === undefined ? [] : { ...members[at]!, damage: result.value };
    const cause = result.reason as Error;
    const code = classifySystemError(cause).kind === 'noSpace' ? 'KVORUM_NO_SPACE' : 'KVORUM_START_FAILED';
    throw new StartError(code, `cannot migrate ${subject}: ${cause.message}; ${NOT_MIGRATED}`, { cause });
  });
}
