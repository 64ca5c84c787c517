/**
 * Opens the lab that belongs to a cluster, for the option `lab` and for the commands. Its port and token are saved in
 * the data directory, so that an open console and KVORUM_LAB still work after a restart.
 */
import type { Cluster } from '../host/cluster/cluster.js';
import { isPort, LAB_ADDRESS_FILE, type SavedFiles } from '../host/data/saved-files.js';
import type { LabOptions } from './lab.js';
import type { LocalAddress } from './local-server.js';
import { type LabServer, openLab } from './server.js';

/** Opens the lab, which the cluster records and closes. Rejects with StartError. */
export async function serveLab(cluster: Cluster, options: LabOptions = {}): Promise<LabServer> {
  const { host } = cluster;
  const earlier = readAddress(host.resources.directory.saved);
  const lab = await openLab(cluster, earlier, options);
  if (earlier !== undefined && earlier.port !== lab.address.port) {
    cluster.logger.warn(`the lab's previous port ${earlier.port} is not available; the lab has a new address`);
  }
  host.recorder.savePorts(LAB_ADDRESS_FILE, { ...lab.address });
  host.lab = lab;
  await (host.closed ? lab.close() : host.recorder.open(lab.url));
  return lab;
}

function readAddress(files: SavedFiles): LocalAddress | undefined {
  const { port, token } = files.read(LAB_ADDRESS_FILE) ?? {};
  return isPort(port) && typeof token === 'string' && /^[\w-]{24,}$/.test(token) ? { port, token } : undefined;
}
