/** Hosts a cluster that writes until the thread is terminated. Posts the revision at its start, once writes succeed. */
import { parentPort, workerData } from 'node:worker_threads';
import { type ClusterOptions, startCluster } from 'kvorum';

export interface HostData {
  readonly options: ClusterOptions;
  /** One cell in shared memory, with the highest acknowledged revision. */
  readonly acknowledged: Int32Array;
}

const BATCHES = 40;

const { options, acknowledged } = workerData as HostData;
const cluster = await startCluster({ logLevel: 'silent', ...options });
const client = cluster.client();
const { revision: startRevision } = await client.getAll('key');

async function writeBatch(batch: number): Promise<void> {
  const success = Array.from({ length: 128 }, (_, at) => ({ put: `${batch % BATCHES}/${at}`, value: 'x' }));
  Atomics.store(acknowledged, 0, (await client.txn({ success })).revision);
}

async function defragmentForever(): Promise<never> {
  for (;;) await client.defragment();
}

for (let batch = startRevision; batch < BATCHES; batch += 1) await writeBatch(batch);
await writeBatch(0);
await client.compact(Atomics.load(acknowledged, 0));
// Copying many small keys keeps a member in write transactions, also after its host has stopped.
void defragmentForever();
parentPort?.postMessage(startRevision);
for (let batch = 0; ; batch += 1) await writeBatch(batch);
