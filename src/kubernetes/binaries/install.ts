/**
 * Installs a release of envtest's binaries.
 *
 * Invariant: a release's directory is complete and verified, or absent. It is prepared in a locked directory next to
 * it, which the next installation removes if this process is killed.
 */
import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { mkdir, mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { DirectoryLock, type LockHolder } from '../../host/data/lock.js';
import { removeAbandoned } from '../../host/data/temporary.js';
import { explainFileError, isNoSpaceError } from '../../runtime/file-errors.js';
import { findProgramIn } from '../../runtime/programs.js';
import { renamePath } from '../../runtime/rename.js';
import { type DownloadOptions, download } from './download.js';
import { extractPrograms } from './extract.js';
import { type Release, selectRelease } from './release-index.js';
import { listReleaseDirectories, releaseDirectory } from './store.js';

export interface InstallOptions extends Omit<DownloadOptions, 'bytesMax'> {
  readonly store: string;
  readonly indexUrl: URL;
  /** Undefined for the newest release of the index. */
  readonly pattern: string | undefined;
  /** Called before the download of the archive. */
  readonly onRelease?: (release: Release) => void;
}

interface Installation {
  readonly directory: string;
  /** False if the release was already installed. */
  readonly isNew: boolean;
}

const WORK_PREFIX = '.kvorum-install-';
const INDEX_BYTES_MAX = 10e6;
const ARCHIVE_BYTES_MAX = 1e9;

/** Needs no network if an installed release matches the pattern. Rejects with StartError or the signal's reason. */
export async function installRelease(options: InstallOptions): Promise<Installation> {
  const { store, pattern } = options;
  const installed = pattern === undefined ? undefined : findComplete(listReleaseDirectories(store, pattern));
  if (installed !== undefined) return { directory: installed, isNew: false };
  try {
    return await withWorkDirectory(store, work => installIn(work, options));
  } catch (error) {
    const { syscall } = error as NodeJS.ErrnoException;
    if (isNoSpaceError(error)) {
      throw new StartError('KVORUM_NO_SPACE', `cannot write to ${store}: the disk is full; free 300 MB, and try again`);
    }
    // The error of a write has no path.
    throw explainFileError(syscall === undefined ? error : { path: store, ...(error as object) });
  }
}

async function installIn(work: string, options: InstallOptions): Promise<Installation> {
  const { store, indexUrl, signal } = options;
  const [index, archive, programs] = [join(work, 'index.yaml'), join(work, 'archive.tar.gz'), join(work, 'programs')];
  await download(indexUrl, index, { bytesMax: INDEX_BYTES_MAX, signal });
  const release = selectRelease(await readFile(index, 'utf8'), indexUrl, options.pattern);
  const directory = releaseDirectory(store, release.version);
  if (findComplete([directory]) !== undefined) return { directory, isNew: false };

  options.onRelease?.(release);
  await download(release.url, archive, { ...options, bytesMax: ARCHIVE_BYTES_MAX });
  await verifyChecksum(archive, release);
  await mkdir(programs);
  await extractPrograms(archive, programs, release.url, signal);
  signal.throwIfAborted();
  try {
    renamePath(programs, directory);
    return { directory, isNew: true };
  } catch (error) {
    // Another installation may have finished first.
    if (findComplete([directory]) !== undefined) return { directory, isNew: false };
    if (!['ENOTEMPTY', 'EEXIST', 'ENOTDIR', 'EPERM'].includes(String((error as NodeJS.ErrnoException).code)))
      throw error;
    throw new StartError(
      'KVORUM_FILE_EXISTS',
      `${directory} exists, but has no kube-apiserver; remove it, and try again`,
    );
  }
}

/** Returns the first of `directories` that has an API server. */
function findComplete(directories: readonly string[]): string | undefined {
  const program = findProgramIn('kube-apiserver', directories);
  return program === undefined ? undefined : dirname(program);
}

async function verifyChecksum(archive: string, { url, sha512 }: Release): Promise<void> {
  const hash = createHash('sha512');
  for await (const chunk of createReadStream(archive)) hash.update(chunk);
  if (hash.digest('hex') === sha512) return;
  const message = `the SHA-512 of ${url} differs from the index, so nothing was installed; try again, or use another index`;
  throw new StartError('KVORUM_CHECKSUM_MISMATCH', message);
}

async function withWorkDirectory<T>(store: string, use: (work: string) => Promise<T>): Promise<T> {
  await mkdir(store, { recursive: true });
  for (const name of await readdir(store)) {
    if (name.startsWith(WORK_PREFIX)) await removeAbandoned(join(store, name)).catch(() => {});
  }
  const work = await mkdtemp(join(store, WORK_PREFIX));
  let lock: DirectoryLock | LockHolder | undefined;
  try {
    lock = DirectoryLock.take(work, true);
    return await use(work);
  } finally {
    if (lock instanceof DirectoryLock) lock.release(work);
    await rm(work, { recursive: true, force: true });
  }
}
