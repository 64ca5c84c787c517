/** The kubeconfig in the data directory of `kvorum start`. Scripts can name its path, which a restart does not change. */
import { readFileSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { parse } from 'yaml';
import { writePrivateFile } from '../../host/data/files.js';
import { checkOutputPath, recognizeText } from '../../host/output/files.js';
import { CONFIG_FILE } from '../../runtime/input-limits.js';

export function kubeconfigPath(dataDir: string): string {
  return resolve(dataDir, 'kubeconfig');
}

/** Removes the file of this run or of a killed one. Rejects with `KVORUM_FILE_EXISTS` if it is the user's. */
export async function removeKubeconfig(path: string): Promise<void> {
  await checkOutputPath(path, recognizeText(isOwn), { remedy: 'move it away, or use another --data-dir' });
  rmSync(path, { force: true });
}

/** Writes the copy atomically, so that a script can wait for it to exist. */
export async function copyKubeconfig(source: string, path: string): Promise<void> {
  await removeKubeconfig(path);
  writePrivateFile(path, parse(readFileSync(source, 'utf8')));
}

/** `kubectl config` rewrites the file, for example to select a namespace, so only its clusters identify it. */
function isOwn(text: string): boolean {
  if (text.length > CONFIG_FILE.bytesMax) return false;
  try {
    const [{ name, cluster }, ...others] = parse(text, { logLevel: 'error' }).clusters;
    return others.length === 0 && name === 'kvorum' && cluster.server.startsWith('https://127.0.0.1:');
  } catch {
    return false;
  }
}
