/**
 * Opens the lab that belongs to a cluster, for the option `lab` and for the commands. Its port and token are saved in
 * the data directory, so that an open console and KVORUM_LAB still work after a restart.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { StartError } from '../base/start-error.js';
import type { Cluster } from '../host/cluster/cluster.js';
import { describeFileError } from '../host/data/files.js';
import { LAB_ADDRESS_FILE, writePrivateFile } from '../host/data/running-record.js';
import type { LabOptions } from './lab.js';
import { type LabServer, openLab } from './server.js';

/** Opens the lab, which the cluster records and closes. Rejects with StartError. */
export async function serveLab(cluster: Cluster, options: LabOptions = {}): Promise<LabServer> {
  const lab = (await reopenLab(cluster, options)) ?? (await openNewLab(cluster, options));
  await cluster.internals.adoptLab(lab);
  return lab;
}

async function reopenLab(cluster: Cluster, options: LabOptions): Promise<LabServer | undefined> {
  const address = readAddress(cluster.dataDir);
  if (address === undefined) return undefined;
  try {
    return await openLab(cluster, address, options);
  } catch (error) {
    if (!(error instanceof StartError)) throw error;
    // The program on that port may have received the token from an open console, so the token changes, too.
    cluster.logger.warn(`the lab's previous port ${address.port} is not available; the lab has a new address`);
    return undefined;
  }
}

async function openNewLab(cluster: Cluster, options: LabOptions): Promise<LabServer> {
  const lab = await openLab(cluster, undefined, options);
  const { port, hash } = new URL(lab.url);
  const path = join(cluster.dataDir, LAB_ADDRESS_FILE);
  try {
    cluster.internals.checkDirectory();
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
