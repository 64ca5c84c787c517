/**
 * Compares three ways to give each test a clean state: restoring a checkpoint, deleting everything, and starting a new
 * cluster.
 *
 *     node dist/bench/clean-tests.js [tests] [keys]                                              default: 1000 1000
 *
 * Every test writes 20 keys, a lease and a role. The new-cluster method runs a twentieth of the tests. For each method,
 * prints the median and p90 of the cleanup, the median of test plus cleanup, the CPU time per test, and the RSS and
 * open file descriptors before and after.
 */
import { readdirSync } from 'node:fs';
import { type Cluster, startCluster } from 'kvorum';
import { median, timed } from './samples.js';

const tests = Number(process.argv[2] ?? 1_000);
const keys = Number(process.argv[3] ?? 1_000);
const OPTIONS = { logLevel: 'silent', bcryptCost: 4 } as const;

async function startSeededCluster(): Promise<Cluster> {
  const cluster = await startCluster(OPTIONS);
  const client = cluster.client();
  for (let from = 0; from < keys; from += 500) {
    const count = Math.min(500, keys - from);
    await Promise.all(Array.from({ length: count }, (_, at) => client.put(`base/${from + at}`, 'value')));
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

async function measure(name: string, count: number, test: () => Promise<void>, clean: () => Promise<void>) {
  for (let warm = 0; warm < 5; warm += 1) {
    await test();
    await clean();
  }
  const before = sizes();
  const cpu = process.cpuUsage();
  const cleanMs: number[] = [];
  const allMs: number[] = [];
  for (let at = 0; at < count; at += 1) {
    const testMs = await timed(test);
    const tookMs = await timed(clean);
    cleanMs.push(tookMs);
    allMs.push(testMs + tookMs);
  }
  const { user, system } = process.cpuUsage(cpu);
  const slow = cleanMs.toSorted((a, b) => b - a)[Math.floor(count / 10)] ?? Number.NaN;
  const cpuMs = ((user + system) / 1_000 / count).toFixed(1);
  const cleanUp = `cleanup ${median(cleanMs).toFixed(1)} ms, p90 ${slow.toFixed(1)} ms`;
  const whole = `with the test ${median(allMs).toFixed(1)} ms, CPU ${cpuMs} ms`;
  process.stdout.write(`${name}: ${count} tests; ${cleanUp}; ${whole}; ${before} -> ${sizes()}\n`);
}

const cluster = await startSeededCluster();
const checkpoint = await cluster.checkpoint();
await measure(
  'restore',
  tests,
  () => dirty(cluster),
  () => checkpoint.restore(),
);
await checkpoint.release();
await measure(
  'delete',
  tests,
  () => dirty(cluster),
  () => deleteAll(cluster),
);
await cluster.close();
let own = await startCluster(OPTIONS);
await measure(
  'new cluster',
  Math.ceil(tests / 20),
  () => dirty(own),
  async () => {
    await own.close();
    own = await startCluster(OPTIONS);
  },
);
await own.close();
