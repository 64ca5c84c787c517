/** A client on a thread of its own. It grants lease 7, renews it at each message, and posts the TTL of each response. */
import { parentPort, workerData } from 'node:worker_threads';
import type { ClusterMember } from 'kvorum';
import { LeaseClient } from './lease-client.js';

export interface RenewerData {
  readonly endpoint: string;
  readonly ttlSeconds: number;
  /** Becomes 1 once a renewal is sent. */
  readonly sent: Int32Array;
}

const { endpoint, ttlSeconds, sent } = workerData as RenewerData;
const client = await LeaseClient.connect({ endpoint } as ClusterMember);
const renewals = client.keepAlives();
parentPort?.postMessage((await client.grant(7n, ttlSeconds)).ttlSeconds);
parentPort?.on('message', async () => {
  const renewed = renewals.renew(7n);
  Atomics.store(sent, 0, 1);
  Atomics.notify(sent, 0);
  parentPort?.postMessage(await renewed);
});
