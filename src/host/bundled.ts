/** Locates the output of build.js: the entry points of threads, the command and the console. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The first path applies to the unbundled output of tsc, the second to the bundle. */
const BUNDLE_FOLDER = ['../../lib/', '../../']
  .map(path => fileURLToPath(new URL(path, import.meta.url)))
  .find(existsSync);

/** Returns the absolute path of a bundled file, such as `workers/member.js`. */
export function bundledPath(name: string): string {
  return join(BUNDLE_FOLDER as string, name);
}
