/**
 * Opens the lab of a command's cluster. Its port and token are saved in the data directory, so that an open console
 * and KVORUM_LAB still work after a restart.
 */
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { EtcdError } from '../../client/client.js';
import type { Cluster } from '../../host/cluster/cluster.js';
import { describeFileError } from '../../host/data/files.js';
import { LAB_ADDRESS_FILE, writePrivateFile } from '../../host/data/running-record.js';
import type { LabKubernetes } from '../../lab/checkpoints.js';
import type { LabOptions } from '../../lab/lab.js';
import { type LabServer, openLab } from '../../lab/server.js';
import { listMembers } from '../../lab/state.js';

/** Whether the cluster has users, and whether it requires a login. Undefined if the cluster did not answer. */
type Users = { readonly exist: boolean; readonly isEnabled: boolean } | undefined;

/** Opens the lab and adds it to the cluster's record. Rejects with StartError. */
export async function serveLab(cluster: Cluster, options: LabOptions = {}): Promise<LabServer> {
  const lab = (await reopenLab(cluster, options)) ?? (await openNewLab(cluster, options));
  await cluster.internals.record(lab.url);
  return lab;
}

/** Like {@link serveLab}, for a test suite: `reset` returns to the current state, also without Kubernetes. */
export async function serveLabForTests(cluster: Cluster, kubernetes?: LabKubernetes): Promise<LabServer> {
  if (kubernetes !== undefined) return await serveLab(cluster, { kubernetes });
  // If the state is too large for a checkpoint, only `reset` fails.
  const initial = await cluster.internals.createProvisionalCheckpoint().catch(() => undefined);
  return await serveLab(cluster, { initial });
}

/** Like {@link serveLab}, and prints the addresses on stdout. The token must not appear in the log. */
export async function serveLabForPrograms(cluster: Cluster, kubernetes?: LabKubernetes): Promise<void> {
  const { url, variable } = await serveLab(cluster, { kubernetes });
  process.stdout.write(`${url}\nKVORUM_LAB=${variable}\n`);
}

/** Returns why the lab stays closed. Its token needs no user or certificate, so a protected cluster must opt in. */
export function explainNoLab(cluster: Cluster, wantsLab: false | undefined, users: Users): string | undefined {
  if (wantsLab === false) return 'off';
  const hasTls = listMembers(cluster).some(({ listenUrls }) => listenUrls.some(url => /^(https|unixs):/.test(url)));
  if (hasTls) return 'off, because the cluster has TLS; --lab opens it';
  if (users === undefined) return 'off, because the cluster may have users; --lab opens it';
  return users.exist ? 'off, because the cluster has users; --lab opens it' : undefined;
}

export async function readUsers(cluster: Cluster): Promise<Users> {
  const client = cluster.internals.client();
  try {
    const exist = (await client.user.list()).length > 0;
    return { exist, isEnabled: exist && (await client.auth.status()).enabled };
  } catch (error) {
    if (error instanceof EtcdError) return undefined;
    throw error;
  } finally {
    client.close();
  }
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
