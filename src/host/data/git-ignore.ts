/** Keeps a data directory out of the user's repository: it holds data, the lab's token, and may hold private keys. */
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { STAMP_FILE } from '../../base/format.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { attempt } from '../../runtime/file-errors.js';
import { TEXT_FILE } from '../../runtime/input-limits.js';
import { describeFileError } from './files.js';
import { findMemberFile } from './member-directory.js';

/** `rm -r DIR/*` leaves this file behind. */
export const GIT_IGNORE_FILE = '.gitignore';

/** The names in a data directory other than the members' folders (directory.ts). */
const OWN_NAME = /^(lock|lost\+found|\.DS_Store|tls|kubeconfig|cluster\.json.*|\.?kvorum-.*)$/;
const EVERYTHING = ['*'];
/** The patterns of 0.3.0, which do not cover the record of the running cluster. */
const LEGACY_SECRETS = ['/kvorum-*.json', '/kubeconfig', '/tls/'];
const SECRETS = ['/.kvorum-*', ...LEGACY_SECRETS];

/** Like {@link writeGitIgnore}. In a directory that also has the user's files, the patterns cover only the secrets. */
export function ignoreDataDirectory(dataDir: string): string | undefined {
  return writeGitIgnore(dataDir, () => {
    const isOwn = (name: string): boolean =>
      OWN_NAME.test(name) || existsSync(findMemberFile(join(dataDir, name), STAMP_FILE));
    return readdirSync(dataDir).every(isOwn) ? EVERYTHING : SECRETS;
  });
}

/** Writes the file of `folder` if it is missing or outdated. Returns a warning if that fails. */
export function writeGitIgnore(folder: string, listPatterns: () => readonly string[]): string | undefined {
  const path = join(folder, GIT_IGNORE_FILE);
  try {
    const exists = existsSync(path);
    if (exists && !hasPatterns(path, LEGACY_SECRETS)) return undefined;
    // An exclusive create does not follow a dangling link.
    writeFileSync(path, format(listPatterns()), { flag: exists ? 'w' : 'wx', mode: 0o600 });
    return undefined;
  } catch (error) {
    return `cannot write ${path}: ${describeFileError(error)}; do not commit the data directory`;
  }
}

/** Returns the path of the file in `folder`, in a list that is empty unless kvorum has written it with such patterns. */
export function findOwnGitIgnore(folder: string, candidates = [EVERYTHING, SECRETS]): string[] {
  const path = join(folder, GIT_IGNORE_FILE);
  return candidates.some(patterns => attempt(() => hasPatterns(path, patterns))) ? [path] : [];
}

/** Removes the file that kvorum has written to an otherwise empty data directory. */
export function removeGitIgnore(dataDir: string): void {
  const path = join(dataDir, GIT_IGNORE_FILE);
  if (existsSync(path) && hasPatterns(path, EVERYTHING)) rmSync(path);
}

function hasPatterns(path: string, patterns: readonly string[]): boolean {
  return readBoundedFile(path, TEXT_FILE).toString() === format(patterns);
}

function format(patterns: readonly string[]): string {
  return `# Created by kvorum.\n${patterns.join('\n')}\n`;
}
