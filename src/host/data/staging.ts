/**
 * The directory in which a restore builds a cluster, and the step that publishes the cluster atomically.
 *
 *     DIR does not exist   DIR.restoring/ is built and renamed to DIR.
 *     DIR exists           DIR/.kvorum-restore-ID/ is built, its stores move to DIR, and cluster.json moves last.
 *
 * An existing DIR may be a mount point or have a read-only parent, so nothing is written outside it. Until cluster.json
 * has moved, it names the stores that must be moved back after a crash (unfinished-restore.ts).
 *
 * Windows cannot rename a directory whose lock file is open, so a missing DIR is created there and treated as existing.
 */
import { existsSync, lstatSync, mkdirSync, readdirSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { syncDirectory } from '../../runtime/file-sync.js';
import { platform } from '../../runtime/platform.js';
import { renamePath } from '../../runtime/rename.js';
import { type ClusterDescription, peekDescription, writeDescription } from './description.js';
import { COPY_FILE, DESCRIPTION_FILE } from './description-file.js';
import { DataDirectory } from './directory.js';
import { LOST_AND_FOUND, makeDirectories } from './files.js';
import { GIT_IGNORE_FILE, ignoreDataDirectory, removeGitIgnore } from './git-ignore.js';
import { INITIAL_KEYS_MARKER } from './initial-keys-marker.js';
import { DirectoryLock } from './lock.js';
import { RECORD_FILE } from './running-record.js';
import { SAVED_FILE_NAMES } from './saved-files.js';
import { isStagingName, newStagingName, removeUnfinishedRestores, storeFolders } from './unfinished-restore.js';

/** The file that marks a `DIR.restoring` as kvorum's. */
const MARKER_FILE = '.kvorum-restoring';
/** A new volume at /var/lib/etcd gets this empty directory from the container image. */
const IMAGE_MOUNT_POINT = 'default.etcd';

type Description = Omit<ClusterDescription, 'formatVersion'>;

export interface Staging {
  /** The directory in which to create the stores. */
  readonly path: string;
  /** The locked directory that is, or becomes, the data directory. */
  readonly root: string;
  /** Makes the stores and their description the cluster of the data directory. */
  publish(description: Description): void;
  /** Removes the files that were not published, and releases the lock. */
  close(): void;
}

/** Opens the staging directory for a data directory that is missing or empty. Throws StartError for any other. */
export function stageInEmptyDirectory(dataDir: string, durable = true): Staging {
  checkEmpty(dataDir);
  const stage = (): Staging => stageInside(dataDir, durable, () => checkEmpty(dataDir, true));
  if (existsSync(dataDir)) return stage();
  return platform.movesOpenFiles ? stageNextTo(dataDir, durable) : removingIfEmpty(dataDir, stage());
}

/** Opens a staging directory in an existing data directory. `check` runs under the lock, before anything is built. */
export function stageInside(dataDir: string, durable: boolean, check: () => void): Staging {
  const directory = DataDirectory.lock(dataDir, { ephemeral: false, durable });
  const path = join(dataDir, newStagingName());
  try {
    removeUnfinishedRestores(dataDir, durable);
    check();
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    directory.close();
    throw error;
  }
  return {
    path,
    root: dataDir,
    publish(description) {
      directory.checkOwned();
      writeDescription(path, description, durable);
      if (durable) syncDirectory(dataDir);
      for (const names of [storeFolders(description), [DESCRIPTION_FILE, COPY_FILE]]) {
        for (const name of names) renamePath(join(path, name), join(dataDir, name));
        if (durable) for (const changed of [dataDir, path]) syncDirectory(changed);
      }
      // If this fails, the first start tries again and warns.
      ignoreDataDirectory(dataDir);
    },
    close() {
      try {
        if (directory.findLoss() === undefined) removeUnfinishedRestores(dataDir, durable);
      } finally {
        directory.close();
      }
    },
  };
}

/**
 * Removes a cluster that this process has just restored into an empty directory and has not started. Does nothing if
 * another process uses the directory.
 */
export function discardRestoredCluster(dataDir: string, durable: boolean): void {
  if (peekDescription(dataDir) === undefined) return;
  const staging = stageInside(dataDir, durable, () => {});
  try {
    rmSync(join(dataDir, COPY_FILE), { force: true });
    // From here on it is an unfinished restore.
    renamePath(join(dataDir, DESCRIPTION_FILE), join(staging.path, DESCRIPTION_FILE));
    // The directory was empty, so the failed start has created these certificates.
    rmSync(join(dataDir, 'tls'), { recursive: true, force: true });
    rmSync(join(dataDir, INITIAL_KEYS_MARKER), { force: true });
    removeGitIgnore(dataDir);
  } finally {
    staging.close();
  }
}

/** Returns `staging` with a `close` that also removes the data directory if nothing was published. */
function removingIfEmpty(dataDir: string, staging: Staging): Staging {
  return {
    ...staging,
    close() {
      staging.close();
      if (readdirSync(dataDir).length === 0) rmdirSync(dataDir);
    },
  };
}

function stageNextTo(dataDir: string, durable: boolean): Staging {
  const path = claimSibling(dataDir);
  const directory = DataDirectory.open(path, { ephemeral: true, durable });
  directory.clear(MARKER_FILE);
  return {
    path,
    root: path,
    publish(description) {
      directory.record(description);
      ignoreDataDirectory(path);
      try {
        // The lock moves with the directory, so that no process can use it before the restore has finished.
        directory.publish(dataDir);
      } catch (error) {
        // After the rename, the error is that of a sync, and the files in the directory are those of the restore.
        if (existsSync(path)) checkEmpty(dataDir);
        throw error;
      }
      rmSync(join(dataDir, MARKER_FILE), { force: true });
    },
    close: () => directory.close(),
  };
}

/** Returns `DIR.restoring`, or `DIR.restoring-2` and so on if the user has a file of that name. */
function claimSibling(dataDir: string): string {
  makeDirectories(dirname(dataDir));
  for (let attempt = 1; ; attempt++) {
    const path = `${dataDir}.restoring${attempt === 1 ? '' : `-${attempt}`}`;
    if (existsSync(join(path, MARKER_FILE))) return path;
    if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) continue;
    mkdirSync(path, { mode: 0o700 });
    writeFileSync(join(path, MARKER_FILE), '', { mode: 0o600 });
    return path;
  }
}

/** Throws StartError, with etcd's text. Without `isLocked`, the files of an unfinished restore are tolerated. */
function checkEmpty(dataDir: string, isLocked = false): void {
  let names: string[] | undefined;
  try {
    names = readdirSync(dataDir);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
  }
  if (!isLocked && names?.some(isStagingName) && !names.includes(DESCRIPTION_FILE)) return;
  const holdsNoData = (name: string): boolean =>
    [LOST_AND_FOUND, GIT_IGNORE_FILE, INITIAL_KEYS_MARKER].includes(name) ||
    DirectoryLock.isLock(name) ||
    (name === IMAGE_MOUNT_POINT && isEmptyDirectory(join(dataDir, name))) ||
    // A kill can leave the temporary file of a replacement.
    [RECORD_FILE, ...SAVED_FILE_NAMES].includes(name.replace(/\.new$/, ''));
  if (names?.every(holdsNoData)) return;
  throw new StartError(
    'KVORUM_DATA_DIR_MISMATCH',
    `data-dir "${dataDir}" not empty or could not be read; restore into a new or empty directory`,
  );
}

function isEmptyDirectory(path: string): boolean {
  try {
    return readdirSync(path).length === 0;
  } catch {
    return false;
  }
}
