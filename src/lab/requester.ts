/** The access of a request to the cluster's data. It is that of its etcd token's user, or of an anonymous client. */
import type { EtcdClient } from '../client/client.js';
import { principalOf } from '../host/auth/principals.js';
import { ReadAccess } from '../host/auth/read-access.js';
import type { Host } from '../host/cluster/host.js';
import type { MemberSupervisor } from '../host/cluster/supervisor.js';

/** With `member`, the client calls only that member, and rules, traces and metrics see it as an application. */
export async function createClient(
  host: Host,
  token: string | undefined,
  member?: MemberSupervisor,
): Promise<EtcdClient> {
  const context = { principal: await principalOf(host.resources.auth, token) };
  return host.client({ context, pinned: member?.handle.port, isIntercepted: member !== undefined });
}

export async function findReadAccess(host: Host, token: string | undefined): Promise<ReadAccess> {
  return new ReadAccess(() => host.members.map(({ handle }) => handle), await principalOf(host.resources.auth, token));
}
