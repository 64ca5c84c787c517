/**
 * Compares kvorum with etcd under a workload like that of a Kubernetes API server. Objects of 2 KB are created, read,
 * updated and deleted in guarded transactions, while one watch per member follows all of them.
 *
 *   node dist/bench/kubernetes.js ETCD [pairs] [seconds]                                    default: 3 pairs of 8 s
 *
 * Eight callers use the client library over gRPC. Each side gets a new cluster, measured from its first call on.
 */
import { connect, type EtcdClient } from 'kvorum';
import { type Target, withTargets } from '../src/cli/bench/target.js';
import { median } from './samples.js';

const CALLERS = 8;
const PREFIX = '/registry/pods/default/';
const value = Buffer.alloc(2_048, 'pod');
const [etcd = 'etcd', pairs = '3', seconds = '8'] = process.argv.slice(2);

const ratios: number[] = [];
// The first run only warms up the client.
await callsPerSecond(etcd);
for (let pair = 0; pair < Number(pairs); pair += 1) {
  const [own, other] = [await callsPerSecond('embedded'), await callsPerSecond(etcd)];
  ratios.push(own / other);
  console.log(`kvorum ${own.toFixed(0)} calls/s, etcd ${other.toFixed(0)}`);
}
console.log(`median ratio ${median(ratios).toFixed(2)}`);

function callsPerSecond(side: string): Promise<number> {
  return withTargets([side], async ([target]) => {
    const clients = (target as Target).endpoints.map(endpoints => connect({ endpoints }));
    const watching = clients.map(follow);
    const beganMs = performance.now();
    let calls = 0;
    const work = async (caller: number): Promise<void> => {
      for (let object = 0; performance.now() - beganMs < Number(seconds) * 1_000; object += 1) {
        await runObjectLifecycle(clients[caller % clients.length] as EtcdClient, `${PREFIX}${caller}-${object}`);
        calls += 4;
      }
    };
    await Promise.all(Array.from({ length: CALLERS }, (_, caller) => work(caller)));
    await clients[0]?.put(`${PREFIX}last`, '');
    await Promise.all(watching);
    for (const client of clients) client.close();
    return (calls * 1_000) / (performance.now() - beganMs);
  });
}

async function follow(client: EtcdClient): Promise<void> {
  for await (const { kv } of client.watch({ prefix: PREFIX }, { previous: true }))
    if (kv.key === `${PREFIX}last`) return;
}

async function runObjectLifecycle(client: EtcdClient, key: string): Promise<void> {
  const guarded = (modRevision: number) => ({ compare: [{ key, modRevision }], failure: [{ get: key }] });
  await client.txn({ ...guarded(0), success: [{ put: key, value }] });
  const found = await client.get(key);
  const { revision } = await client.txn({ ...guarded(found?.modRevision ?? -1), success: [{ put: key, value }] });
  const { succeeded } = await client.txn({ ...guarded(revision), success: [{ delete: key }] });
  if (!succeeded) throw new Error(`${key} was modified unexpectedly`);
}
