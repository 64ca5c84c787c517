/** When and how the commands open the lab of their cluster. */
import { isSecureUrl } from '../../base/secure-url.js';
import { EtcdError } from '../../client/client.js';
import type { Cluster } from '../../host/cluster/cluster.js';
import { serveLab } from '../../lab/serve.js';
import type { LabServer } from '../../lab/server.js';
import { listMembers } from '../../lab/state.js';
import type { RunningKubernetes } from '../kubernetes/control-plane.js';

/** Whether the cluster has users, and whether it requires a login. Undefined if the cluster did not answer. */
type Users = { readonly exist: boolean; readonly isEnabled: boolean } | undefined;

/** Like {@link serveLab}, for a test suite: `reset` returns to the current state, also without Kubernetes. */
export async function serveLabForTests(cluster: Cluster, kubernetes?: RunningKubernetes): Promise<LabServer> {
  // If the state is too large for a checkpoint, only `reset` fails.
  const create = () => cluster.host.checkpoints.create({ isProvisional: true, isBackup: false });
  const initial = kubernetes?.initial ?? (await create().catch(() => undefined));
  return await serveLab(cluster, { initial });
}

/** Like {@link serveLab}, and prints the addresses on stdout. The token must not appear in the log. */
export async function serveLabForPrograms(cluster: Cluster, kubernetes?: RunningKubernetes): Promise<void> {
  const { url, variable } = await serveLab(cluster, { initial: kubernetes?.initial });
  process.stdout.write(`${url}\nKVORUM_LAB=${variable}\n`);
}

/** Returns why the lab stays closed. Its token needs no user or certificate, so a protected cluster must opt in. */
export function explainNoLab(cluster: Cluster, wantsLab: false | undefined, users: Users): string | undefined {
  if (wantsLab === false) return 'off';
  const hasTls = listMembers(cluster).some(({ listenUrls }) => listenUrls.some(isSecureUrl));
  if (hasTls) return 'off, because the cluster has TLS; --lab opens it';
  if (users === undefined) return 'off, because the cluster may have users; --lab opens it';
  return users.exist ? 'off, because the cluster has users; --lab opens it' : undefined;
}

export async function readUsers(cluster: Cluster): Promise<Users> {
  const client = cluster.host.client();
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
