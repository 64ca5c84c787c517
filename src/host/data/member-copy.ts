/** Disposable copies of a member's files. Opening a member writes to them: it locks, truncates and migrates. */
import { chmodSync, constants, copyFileSync, readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { LOST_AND_FOUND, makeDirectories } from './files.js';

/** Copies a member's directory, as clones where the file system supports them. Throws the system error. */
export function copyMemberFiles(from: string, to: string): void {
  for (const name of listFiles(from)) {
    const target = join(to, name);
    makeDirectories(dirname(target));
    copyFileSync(join(from, name), target, constants.COPYFILE_FICLONE);
    // The original may be read-only.
    chmodSync(target, 0o600);
  }
}

/** Returns a text that changes when a file in a member's directory does. */
export function fingerprintMemberFiles(directory: string): string {
  const describe = (name: string): string => {
    const { size, mtimeNs } = statSync(join(directory, name), { bigint: true });
    return `${name} ${size} ${mtimeNs}`;
  };
  try {
    return listFiles(directory).map(describe).join('\n');
  } catch (error) {
    return (error as Error).message;
  }
}

/** Returns relative paths. Follows symbolic links, because a copied link would lead back to the original. */
function listFiles(directory: string): string[] {
  return readdirSync(directory).flatMap(name => {
    const path = join(directory, name);
    const found = name === LOST_AND_FOUND ? undefined : statSync(path, { throwIfNoEntry: false });
    if (found?.isDirectory()) return listFiles(path).map(inner => join(name, inner));
    return found?.isFile() ? name : [];
  });
}
