/** Where the files are that build.js has made: the threads' entries, the command, the console's page. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Seen from what tsc has built file by file, they are in a folder of their own. */
const folder = ['../../lib/', '../../'].map(path => fileURLToPath(new URL(path, import.meta.url))).find(existsSync);

/** The absolute path of a bundled file, such as `workers/member.js`. */
export function bundledPath(name: string): string {
  return join(folder as string, name);
}
