/**
 * Protects a directory that is in use from the programs that delete old files in temporary directories. A cluster never
 * writes some of its files again, and an idle one writes none.
 *
 * systemd-tmpfiles skips a directory on which a process holds a flock. Other cleaners go only by the times of each file.
 */
import { closeSync, lstatSync, lutimesSync, openSync, readdirSync, realpathSync, type Stats } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, sep } from 'node:path';
import { attempt } from '../../runtime/file-errors.js';
import { platform } from '../../runtime/platform.js';
import { realClock } from '../../runtime/real-clock.js';
import { lockFile } from './file-lock.js';
import { LOST_AND_FOUND } from './files.js';

/** Much shorter than the maximum age, because timers do not run while the machine is suspended. */
export const REFRESH_INTERVAL_MS = 10_000;
const AGE_MS_MAX = 10 * 60_000;

/** Locks the directory itself if the system allows it. Returns a function that unlocks it. */
export function excludeFromCleaning(directory: string): () => void {
  const descriptor = platform.hasSystemd ? attempt(() => openSync(directory, 'r')) : undefined;
  if (descriptor === undefined) return () => {};
  lockFile(descriptor);
  return () => closeSync(descriptor);
}

/**
 * Sets the old times of files in a temporary directory to the present. Elsewhere no cleaner works, and a new time would
 * only disturb file watchers and backup programs.
 *
 * @param ownPaths - Files that kvorum has written in `dataDir`. A directory among them does not include its content.
 * @param memberDirectories - Directories whose whole content is kvorum's. Each may be a link to another disk.
 */
export function refreshFileTimes(
  dataDir: string,
  ownPaths: readonly string[],
  memberDirectories: readonly string[],
): void {
  const roots = [tmpdir(), '/tmp', platform.diskTemporaryDirectory].flatMap(root => resolveDirectory(root) ?? []);
  const isTemporary = (path: string): boolean => {
    const real = resolveDirectory(path);
    return roots.some(root => real?.startsWith(root));
  };
  // With the final separator, the system follows a symbolic link to a folder.
  if (isTemporary(dataDir)) for (const path of [dataDir + sep, ...ownPaths]) attempt(() => refresh(path));
  for (const directory of memberDirectories.filter(isTemporary)) refreshTree(directory + sep);
}

/** Ignores errors: a member may have just removed a file, or another user may own it. */
function refreshTree(path: string): void {
  attempt(() => {
    const names = refresh(path).isDirectory() ? readdirSync(path) : [];
    for (const name of names) if (name !== LOST_AND_FOUND) refreshTree(join(path, name));
  });
}

function refresh(path: string): Stats {
  const stats = lstatSync(path);
  const nowMs = realClock.wallMs();
  const isOld = Math.min(stats.atimeMs, stats.mtimeMs) < nowMs - AGE_MS_MAX;
  if (isOld) attempt(() => lutimesSync(path, nowMs / 1_000, nowMs / 1_000));
  return stats;
}

/** Returns the real path with a final separator; undefined if the directory cannot be reached. */
function resolveDirectory(path: string): string | undefined {
  return attempt(() => realpathSync.native(path) + sep);
}
