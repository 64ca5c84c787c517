/**
 * Opens the lab of a command's cluster. Its port and token are saved in the data directory, so that an open console
 * and KVORUM_LAB still work after a restart.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster } from '../host/cluster/cluster.js';
import { describeFileError } from '../host/data/files.js';
import { LAB_ADDRESS_FILE, writePrivateFile } from '../host/data/running-record.js';
import { StartError } from '../host/start-error.js';
import { type LabServer, openLab } from '../lab/server.js';

/** Opens the lab and adds it to the cluster's record. Rejects with StartError. */
export async function serveLab(cluster: Cluster): Promise<LabServer> {
  const lab = (await reopenLab(cluster)) ?? (await openNewLab(cluster));
  await cluster.record(lab.url);
  return lab;
}

/** Like {@link serveLab}, and prints the addresses on stdout. The token must not appear in the log. */
export async function serveLabForPrograms(cluster: Cluster): Promise<void> {
  const { url, variable } = await serveLab(cluster);
  process.stdout.write(`${url}\nKVORUM_LAB=${variable}\n`);
}

async function reopenLab(cluster: Cluster): Promise<LabServer | undefined> {
  const address = readAddress(cluster.dataDir);
  if (address === undefined) return undefined;
  try {
    return await openLab(cluster, address);
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    // The program on that port may have received the token from an open console, so the token changes, too.
    cluster.logger.warn(`the lab's previous port ${address.port} is not available; the lab has a new address`);
    return undefined;
  }
}

async function openNewLab(cluster: Cluster): Promise<LabServer> {
  const lab = await openLab(cluster);
  const { port, hash } = new URL(lab.url);
  const path = join(cluster.dataDir, LAB_ADDRESS_FILE);
  try {
    writePrivateFile(path, { dataDir: realpathSync(cluster.dataDir), port: Number(port), token: hash.slice(1) });
  } catch (error) {
    cluster.logger.warn(`cannot write ${path}: ${describeFileError(error)}; a restart changes the lab's address`);
  }
  return lab;
}

/** Returns the saved address, unless it is missing or damaged, or was copied from another directory. */
function readAddress(dataDir: string): { port: number; token: string } | undefined {
  try {
    const { dataDir: savedIn, port, token } = JSON.parse(readFileSync(join(dataDir, LAB_ADDRESS_FILE), 'utf8'));
    const isValid = Number.isInteger(port) && port > 0 && typeof token === 'string' && /^[\w-]{24,}$/.test(token);
    return isValid && savedIn === realpathSync(dataDir) ? { port, token } : undefined;
  } catch {
    return undefined;
  }
}
