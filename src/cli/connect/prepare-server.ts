/** Prepares the connection of a command to the cluster of a data directory. */
import { connectInternally } from '../../client/connect.js';
import type { InternalConnectOptions } from '../../client/connect-options.js';
import { reportWait } from '../terminal/waiting.js';
import { canReadLinearizably } from './probe.js';
import { findRunningCluster, type Target } from './running-cluster.js';
import type { Server } from './server.js';

const QUORUM_TIMEOUT_MS = 2_000;

/**
 * Returns the connection options for `target`. Endpoints that the user has given are unchanged. For a recorded cluster:
 *
 * - A member that has a quorum comes first. A write to a partitioned member times out, and cannot be retried.
 * - The record is checked before every connection. The cluster may have stopped since, and another may have its ports.
 */
export async function prepareServer(
  { server, cluster }: Target,
  timeoutMs = QUORUM_TIMEOUT_MS,
): Promise<Server & InternalConnectOptions> {
  if (cluster === undefined) return server;
  const checkEndpoint = async (endpoint: string): Promise<void> => {
    const members = (await findRunningCluster(cluster.dataDir))?.members ?? [];
    if (members.some(({ clientUrls, isListening }) => isListening && clientUrls.includes(endpoint))) return;
    throw new Error(`the cluster in ${cluster.dataDir} no longer listens there`);
  };
  const first = server.endpoints.length > 1 ? await findMemberWithQuorum(server, timeoutMs) : undefined;
  const endpoints = server.endpoints.toSorted((a, b) => Number(b === first) - Number(a === first));
  return { ...server, endpoints, checkEndpoint };
}

/** Returns the endpoint that first completes a linearizable read. It needs no login: permissions are checked last. */
async function findMemberWithQuorum({ endpoints, tls }: Server, timeoutMs: number): Promise<string | undefined> {
  const clients = endpoints.map(endpoint =>
    connectInternally({ endpoints: [endpoint], ...(tls && { tls }), connectTimeoutMs: timeoutMs }),
  );
  const reads = clients.map(async (client, at) => {
    if (await canReadLinearizably(client, timeoutMs)) return endpoints[at];
    throw new Error('no quorum');
  });
  try {
    return await reportWait('a member that has a quorum', Promise.any(reads)).catch(() => undefined);
  } finally {
    for (const client of clients) client.close();
  }
}
