/** Finds installed programs. */
import { resolve } from 'node:path';
import which from 'which';
import { platform } from './platform.js';

/** Returns the absolute path of a program. `command` is a path, or a name to search on the PATH of `environment`. */
export function findProgram(command: string, environment = process.env): string | undefined {
  // Node.js cannot start a batch file, so only one extension counts.
  const found = which.sync(command, { path: environment.PATH, pathExt: platform.executableSuffix, nothrow: true });
  return found === null ? undefined : resolve(found);
}

/** Returns the absolute path of a program in the first of `folders` that has it. */
export function findProgramIn(name: string, folders: readonly string[]): string | undefined {
  return folders.map(folder => findProgram(resolve(folder, name))).find(path => path !== undefined);
}
