/**
 * Compares three ways to give each test a clean state: restoring a checkpoint, deleting everything, and starting a new
 * cluster.
 *
 *     node dist/bench/clean-tests.js [tests]                                                           default: 1000
 *
 * Every test writes 20 keys, a lease and a role. The new-cluster method runs a twentieth of the tests. For each method,
 * prints the RSS and the open file descriptors before and after. The table has the median and the p90 of the cleanup,
 * and the CPU time of a test with its cleanup.
 */
import { readdirSync } from 'node:fs';
import { type Cluster, startCluster } from 'kvorum';
import { count, milliseconds } from '../src/cli/bench/numbers.js';
import { median, printTable, timed } from './samples.js';

const tests = Number(process.argv[2] ?? 1_000);
const OPTIONS = { logLevel: 'silent', bcryptCost: 4 } as const;

async function startSeededCluster(keys: number): Promise<Cluster> {
  const cluster = await startCluster(OPTIONS);
  const client = cluster.client();
  for (let from = 0; from < keys; from += 500) {
    const length = Math.min(500, keys - from);
    await Promise.all(Array.from({ length }, (_, at) => client.put(`base/${from + at}`, 'value')));
  }
  return cluster;
}

async function dirty(cluster: Cluster): Promise<void> {
  const client = cluster.client();
  const { id } = await client.leaseGrant({ ttlSeconds: 60 });
  const puts = Array.from({ length: 20 }, (_, at) => client.put(`test/${at}`, 'value', { lease: { id } }));
  await Promise.all([...puts, client.role.add('tester')]);
}

async function deleteAll(cluster: Cluster): Promise<void> {
  const client = cluster.client();
  await client.delete({ prefix: 'test/' });
  for (const id of await client.leases()) await client.leaseRevoke({ id });
  await client.role.delete('tester');
}

function sizes(): string {
  return `${Math.round(process.memoryUsage.rss() / 2 ** 20)} MiB, ${readdirSync('/proc/self/fd').length} descriptors`;
}

/** Returns the method's row. */
async function measure(name: string, runs: number, test: () => Promise<void>, clean: () => Promise<void>) {
  for (let warm = 0; warm < 5; warm += 1) {
    await test();
    await clean();
  }
  const before = sizes();
  const cpu = process.cpuUsage();
  const cleanMs: number[] = [];
  for (let at = 0; at < runs; at += 1) {
    await test();
    cleanMs.push(await timed(clean));
  }
  const { user, system } = process.cpuUsage(cpu);
  console.log(`${name}: ${before} -> ${sizes()}`);
  const p90Ms = cleanMs.toSorted((a, b) => b - a)[Math.floor(runs / 10)] ?? Number.NaN;
  return [name, ...[median(cleanMs), p90Ms, (user + system) / 1_000 / runs].map(milliseconds)];
}

async function measureRestore(keys: number): Promise<string[]> {
  await using cluster = await startSeededCluster(keys);
  const checkpoint = await cluster.checkpoint();
  const test = () => dirty(cluster);
  return await measure(`restore a checkpoint of ${count(keys)} keys`, tests, test, () => checkpoint.restore());
}

async function measureDeletion(): Promise<string[]> {
  await using cluster = await startSeededCluster(1_000);
  const test = () => dirty(cluster);
  return await measure('delete the data, which does not reset the revision', tests, test, () => deleteAll(cluster));
}

async function measureNewCluster(): Promise<string[]> {
  let cluster = await startCluster(OPTIONS);
  const replace = async (): Promise<void> => {
    await cluster.close();
    cluster = await startCluster(OPTIONS);
  };
  const row = await measure(
    'close the cluster, and start another',
    Math.ceil(tests / 20),
    () => dirty(cluster),
    replace,
  );
  await cluster.close();
  return row;
}

printTable(
  ['method', 'median', 'p90', 'CPU time with the test'],
  [await measureRestore(1_000), await measureRestore(100_000), await measureDeletion(), await measureNewCluster()],
);
