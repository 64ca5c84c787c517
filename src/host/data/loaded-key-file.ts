/**
 * The note of the file of initial keys in a data directory, by which a start notices that it skips a changed file.
 *
 *     path      the file that the last start was given
 *     sha256    the digest of its content when that was last loaded; absent if no load is known
 *
 * A start writes both. An import writes only the digest, while a cluster has locked the directory.
 */
import { createHash } from 'node:crypto';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { attempt } from '../../runtime/file-errors.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';
import { readJsonFile, writePrivateFile } from './files.js';
import { KEYS_DIGEST_FILE } from './saved-files.js';

/** Returns the digest of a key file's content. */
export function digestKeys(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex');
}

/** Returns the digest of a key file; undefined if it is not readable, or is a pipe or a device, whose read could block. */
export function digestKeyFile(path: string): string | undefined {
  return attempt(() => (statSync(path).isFile() ? digestKeys(readBoundedFile(path, TEXT_FILE)) : undefined));
}

/**
 * Records a complete import into the cluster of `dataDir` if `sha256` is the digest of its file of initial keys. The
 * import of any other file leaves the note as it is. After a failure, as on a full disk, the next start warns again.
 */
export function noteImport(dataDir: string, sha256: string): void {
  const notePath = join(dataDir, KEYS_DIGEST_FILE);
  const { path, sha256: loaded } = attempt(() => readJsonFile(notePath)) ?? {};
  if (typeof path !== 'string' || loaded === sha256 || digestKeyFile(path) !== sha256) return;
  attempt(() => writePrivateFile(notePath, { path, sha256 }));
}
