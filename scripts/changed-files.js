/** Reads from Git which files a developer has changed. */
import { execFileSync } from 'node:child_process';

/**
 * Returns the files that differ from the last common commit of HEAD and `base`, including staged, untracked and deleted
 * ones. Throws if Git fails.
 * @param {string} directory
 * @param {string} base
 */
export function listChangedFiles(directory, base) {
  const git = (/** @type {string[]} */ ...args) =>
    execFileSync('git', args, { cwd: directory, encoding: 'utf8', stdio: 'pipe' });
  const commit = git('merge-base', '--end-of-options', 'HEAD', base).trim();
  const changed = git('diff', '--name-only', '--no-renames', '--relative', '-z', commit, '--');
  const untracked = git('ls-files', '--others', '--exclude-standard', '-z');
  return `${changed}${untracked}`.split('\0').filter(path => path !== '');
}
