/**
 * Whether a process that starts and closes one cluster after the other ends where it began, and how long each takes.
 *
 *     node dist/bench/clusters.js [clusters]                                                             default: 200
 *
 * Clusters of three and five members in turns; each is written to, loses a member to a kill, is written to again and
 * closed. Prints, after every tenth: what start and first put took (median of the ten), processor time a cluster, resident
 * memory, threads, descriptors and temporary directories.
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

function figures(): string {
  const threads = /^Threads:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
  const residentMb = Math.round(process.memoryUsage.rss() / 1e6);
  const [descriptors, directories] = [readdirSync('/proc/self/fd').length, readdirSync(directory).length];
  return `${residentMb} MB, ${threads} threads, ${descriptors} descriptors, ${directories} directories`;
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
    process.stdout.write(`${count}: ${medianMs} ms to the first put, ${cpuMs} ms of processor time; ${figures()}\n`);
    cpu = process.cpuUsage();
    tookMs = [];
  }
} finally {
  rmSync(directory, { recursive: true, force: true });
}
