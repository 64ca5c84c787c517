/**
 * The file that lists the scheduled backups which a cluster has saved. It is the only proof that a backup is the
 * cluster's own: clusters with the same options have the same id, and so give their backups the same names.
 *
 * The list records its own inode and that of its directory. It stays valid if the directory is renamed, but not in a
 * copy, which must leave the backups of the original alone. Device numbers are left out, because a reboot changes them.
 *
 * The file needs no sync: a backup that it lacks is only kept. Its name is not hidden, so that `rm -r DIR/*` removes it
 * with the data, and has no extension to which file watchers react.
 *
 * An owner in the backup's name would break users' patterns, and one in its content would change etcd's format.
 */
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../runtime/file-errors.js';
import { renamePath } from '../../runtime/rename.js';

export const BACKUP_LIST_FILE = 'kvorum-backups.list';

export interface ListedBackup {
  /** The name of the file in the backup directory. */
  readonly name: string;
  /** The digest with which the file ends; undefined while it is being saved. */
  readonly digest?: string | undefined;
}

/** Returns the backups in the order in which they were saved; none if the list is missing, damaged or a copy. */
export function readBackupList(dataDir: string): ListedBackup[] {
  const path = join(dataDir, BACKUP_LIST_FILE);
  const read = (): ListedBackup[] => {
    const { inodes, backups } = JSON.parse(readFileSync(path, 'utf8'));
    return inodes === formatInodes(dataDir, path) ? backups.filter(isListedBackup) : [];
  };
  return attempt(read) ?? [];
}

/** Replaces the list atomically. Throws the system error. */
export function writeBackupList(dataDir: string, backups: readonly ListedBackup[]): void {
  const path = join(dataDir, BACKUP_LIST_FILE);
  const temporary = `${path}.new`;
  writeFileSync(temporary, '', { mode: 0o600 });
  writeFileSync(temporary, `${JSON.stringify({ inodes: formatInodes(dataDir, temporary), backups })}\n`);
  renamePath(temporary, path);
}

/** Throws the system error. */
export function removeBackupList(dataDir: string): void {
  rmSync(join(dataDir, BACKUP_LIST_FILE), { force: true });
}

function formatInodes(...paths: string[]): string {
  return paths.map(path => statSync(path, { bigint: true }).ino).join(':');
}

function isListedBackup(value: unknown): boolean {
  const { name, digest = '' } = Object(value);
  return typeof name === 'string' && typeof digest === 'string';
}
