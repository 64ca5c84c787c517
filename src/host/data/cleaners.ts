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

/** Much shorter than the maximum age, because timers do not run while the machine is suspended. */
export const REFRESH_INTERVAL_MS = 10_000;
const AGE_MS_MAX = 10 * 60_000;
/** The names that the host creates in a data directory (directory.ts). */
const HOST_FILE = /^(lock|tls|kubeconfig|\.gitignore|cluster\.json(\.copy)?|kvorum-lab\.json|\.kvorum-.*)$/;

/** Locks the directory itself if the system allows it. Returns a function that unlocks it. */
export function excludeFromCleaning(directory: string): () => void {
  const descriptor = platform.hasSystemd ? attempt(() => openSync(directory, 'r')) : undefined;
  if (descriptor === undefined) return () => {};
  lockFile(descriptor);
  return () => closeSync(descriptor);
}

/** Sets the times of the cluster's old files to the present. The user's files in `dataDir` keep theirs. */
export function refreshFileTimes(dataDir: string, memberFolders: readonly string[]): void {
  attempt(() => {
    const names = readdirSync(dataDir).filter(name => HOST_FILE.test(name));
    // In a project, nodemon would restart the application for a JSON file. A start restores cluster.json from its copy.
    const refreshed = isInTemporaryDirectory(dataDir) ? names : names.filter(name => !name.endsWith('.json'));
    // With the final separator, the system follows a symbolic link to a folder.
    for (const name of [...refreshed, ...memberFolders.map(folder => folder + sep)]) refreshTree(join(dataDir, name));
    refresh(dataDir + sep);
  });
}

/** Ignores errors: a member may have just removed a file, or another user may own it. */
function refreshTree(path: string): void {
  attempt(() => {
    if (refresh(path).isDirectory()) for (const name of readdirSync(path)) refreshTree(join(path, name));
  });
}

function refresh(path: string): Stats {
  const stats = lstatSync(path);
  const nowMs = realClock.wallMs();
  const isOld = Math.min(stats.atimeMs, stats.mtimeMs) < nowMs - AGE_MS_MAX;
  if (isOld) attempt(() => lutimesSync(path, nowMs / 1_000, nowMs / 1_000));
  return stats;
}

function isInTemporaryDirectory(path: string): boolean {
  const real = realpathSync.native(path) + sep;
  return [tmpdir(), '/tmp', platform.diskTemporaryDirectory].some(root =>
    attempt(() => real.startsWith(realpathSync.native(root) + sep)),
  );
}
