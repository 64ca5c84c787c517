/** Plans clusters whose members are separate processes. */
import { freePorts } from '../../../../src/host/endpoint/ports.js';
import { temporaryDirectory } from '../../../support/directory.js';

/** Returns a directory, and the URLs and flags of each member of one initial cluster. */
export async function planCluster(names: readonly string[]) {
  const path = temporaryDirectory();
  const urls = (await freePorts(2 * names.length)).map(port => `http://127.0.0.1:${port}`);
  const initialCluster = names.map((name, at) => `${name}=${urls[2 * at]}`).join();
  const member = (at: number) => {
    const [peer, client] = urls.slice(2 * at) as [string, string];
    const flags = [
      `--name=${names[at]}`,
      `--initial-cluster=${initialCluster}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
    ];
    return { peer, client, flags };
  };
  return { path, member };
}
