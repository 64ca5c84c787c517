/**
 * Chooses the member of a running cluster from which a snapshot is downloaded.
 *
 * A member of kvorum or etcd sends its own state, however far it lags. A linearizable read just before the download
 * proves that this state has every write acknowledged so far.
 */
import type { EtcdClient } from '../../client/client.js';
import { type ConnectOptions, endpointsOf } from '../../client/connect-options.js';

/** Long enough for an election. */
const QUORUM_TIMEOUT_MS = 5_000;

export interface SnapshotSource {
  /** The client to download from. The caller closes it. */
  readonly client: EtcdClient;
  /** Why the snapshot may be stale; undefined if it cannot be. */
  readonly warning: string | undefined;
}

/** Connects to the endpoint that first completes a linearizable read, or else to any. Rejects if `connect` throws. */
export async function openSnapshotSource(
  server: ConnectOptions,
  connect: (options: ConnectOptions) => EtcdClient,
): Promise<SnapshotSource> {
  const fallback = connect(server);
  const endpoints = endpointsOf(server);
  // A client with several endpoints could fail over between the read and the download.
  const clients = endpoints.map(endpoint => connect({ ...server, endpoints: [endpoint] }));
  const timeoutMs = Math.min(server.timeoutMs ?? QUORUM_TIMEOUT_MS, QUORUM_TIMEOUT_MS);
  const reads = clients.map(each => each.get('health', { timeoutMs }).then(() => each));
  const client = await Promise.any(reads).catch(() => fallback);
  for (const other of [fallback, ...clients]) if (other !== client) other.close();
  const warning =
    `the snapshot may lack the latest writes, because a linearizable read at ${endpoints.join(', ')} has failed; ` +
    'use a voter that has a quorum, or stop all members and run kvorum snapshot save with the --data-dir of each';
  return { client, warning: client === fallback ? warning : undefined };
}
