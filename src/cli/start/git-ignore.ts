/** Keeps a data directory out of the user's repository: it holds the lab's token, and may hold private keys. */
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { STAMP_FILE } from '../../base/format.js';
import type { Cluster } from '../../host/cluster/cluster.js';
import { describeFileError, GIT_IGNORE_FILE } from '../../host/data/files.js';
import { findMemberFile } from '../../host/data/member-directory.js';

/** The names in a data directory other than the members' folders (host/data/directory.ts). */
const OWN_NAME = /^(lock|lost\+found|tls|kubeconfig|cluster\.json.*|\.?kvorum-.*)$/;

/** Writes the file if there is none. In a directory that also has the user's files, it covers only the secrets. */
export function writeGitIgnore({ dataDir, logger }: Cluster): void {
  const path = join(dataDir, GIT_IGNORE_FILE);
  try {
    const isOwn = (name: string): boolean =>
      OWN_NAME.test(name) || existsSync(findMemberFile(join(dataDir, name), STAMP_FILE));
    const patterns = readdirSync(dataDir).every(isOwn) ? '*\n' : '/kvorum-*.json\n/kubeconfig\n/tls/\n';
    writeFileSync(path, `# Created by kvorum.\n${patterns}`, { flag: 'wx', mode: 0o600 });
  } catch (error) {
    const cause = describeFileError(error);
    if (cause !== 'EEXIST') logger.warn(`cannot write ${path}: ${cause}; do not commit the data directory`);
  }
}
