/** The users of the end-to-end auth tests. */
import type { Cluster } from 'kvorum';

/** Creates root and ann, who may read and write a/, and enables auth. */
export async function prepare(cluster: Cluster): Promise<void> {
  const { user, role, auth } = cluster.client();
  await user.add('root', 'secret');
  await user.grantRole('root', 'root');
  await user.add('ann', 'wonder');
  await role.add('a');
  await role.grantPermission('a', { prefix: 'a/' }, 'readwrite');
  await user.grantRole('ann', 'a');
  await auth.enable();
}

export const DENIED = 'etcdserver: permission denied';

export const NO_USER = 'etcdserver: user name is empty';
