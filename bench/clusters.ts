/**
 * Checks a process that starts and closes many clusters for leaks, and times each start.
 *
 *     node dist/bench/clusters.js [clusters]                                                             default: 200
 *
 * Alternates between three and five members. Each cluster gets writes, loses a member to a kill, gets another write and
 * is closed. After every ten clusters, prints the median time to the first put, the CPU time per cluster, the RSS, and
 * the number of threads, file descriptors and temporary directories.
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startCluster } from 'kvorum';

const clusters = Number(process.argv[2] ?? 200);
const directory = mkdtempSync(join(tmpdir(), 'clusters-'));
process.env.TMPDIR = directory;

async function useCluster(members: number): Promise<number> {
  const startedMs = performance.now();
  const cluster = await startCluster({ members, logLevel: 'silent' });
  const client = cluster.client();
  await client.put('first', 'value');
  const tookMs = performance.now() - startedMs;
  const value = 'x'.repeat(1_000);
  await Promise.all(Array.from({ length: 200 }, (_, at) => client.put(`key ${at}`, value)));
  await cluster.members.find(member => member !== cluster.leader())?.kill();
  await client.put('last', 'value');
  await cluster.close();
  return tookMs;
}

function describeResources(): string {
  const threads = /^Threads:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
  const residentMib = Math.round(process.memoryUsage.rss() / 2 ** 20);
  const [descriptors, directories] = [readdirSync('/proc/self/fd').length, readdirSync(directory).length];
  return `${residentMib} MiB, ${threads} threads, ${descriptors} descriptors, ${directories} directories`;
}

try {
  let tookMs: number[] = [];
  let cpu = process.cpuUsage();
  for (let count = 1; count <= clusters; count += 1) {
    tookMs.push(await useCluster(count % 2 === 1 ? 3 : 5));
    if (count % 10 !== 0) continue;
    const { user, system } = process.cpuUsage(cpu);
    const medianMs = Math.round(tookMs.sort((a, b) => a - b)[5] as number);
    const cpuMs = Math.round((user + system) / 1_000 / tookMs.length);
    process.stdout.write(
      `${count}: ${medianMs} ms to the first put, ${cpuMs} ms of CPU time; ${describeResources()}\n`,
    );
    cpu = process.cpuUsage();
    tookMs = [];
  }
} finally {
  rmSync(directory, { recursive: true, force: true });
}
