/**
 * Checks a long-lived cluster for leaks. Needs Linux with glibc 2.33 or later.
 *
 *     node dist/bench/soak.js [--minutes 10] [--pause-ms 500] [--steps restore,kill,fork]
 *
 * Each round writes leased keys under a watch, and then takes the next of the steps: it restores a checkpoint, kills and
 * starts a member, or forks the cluster and closes the fork. Prints a row ten times, and one after the cluster is closed.
 *
 * Resident memory alone does not show a leak, because malloc keeps freed memory, and a ring becomes resident as it is
 * used. A leak shows in `heap` (of the main thread), `malloc used`, or one of the counts. Exits with code 1 if
 * the process holds more after the cluster is closed than it did with the new cluster.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import koffi from 'koffi';
import { startCluster } from 'kvorum';
import { measureLiveMemory } from '../test/support/live-memory.js';

const ROWS = 10;
const KEYS = 100;
const VALUE = 'x'.repeat(1_000);
/** Longer than the threads and rings of a closed cluster stay pooled. */
const POOL_EXPIRY_MS = 12_000;
/** The heap also grows by compiled code and caches. */
const HEAP_GROWTH_BYTES_MAX = 16 * 2 ** 20;
const COLUMNS = ['rounds', 'resident', 'heap', 'malloc used', 'malloc free', 'threads', 'descriptors', 'LMDB maps'];

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    'pause-ms': { type: 'string', default: '500' },
    steps: { type: 'string', default: 'restore,kill,fork' },
  },
});

const MALLINFO_FIELDS = 'arena ordblks smblks hblks hblkhd usmblks fsmblks uordblks fordblks keepcost'.split(' ');
koffi.struct('mallinfo', Object.fromEntries(MALLINFO_FIELDS.map(name => [name, 'size_t'])));
const mallinfo = koffi.load(null).func('mallinfo mallinfo2()');

const cluster = await startCluster({ logLevel: 'silent' });
const client = cluster.client();
const checkpoint = await cluster.checkpoint();
let kills = 0;

const STEPS: Record<string, () => Promise<void>> = {
  restore: () => checkpoint.restore(),
  async kill() {
    const member = cluster.members[kills++ % cluster.members.length]!;
    await member.kill();
    await member.start();
    await cluster.waitForLeader();
  },
  async fork() {
    await using fork = await cluster.fork();
    await fork.client().put('forked', VALUE);
  },
};

async function writeKeys(): Promise<void> {
  await using lease = await client.lease({ ttlSeconds: 60 });
  const { revision } = await client.put('round', VALUE);
  await Promise.all(Array.from({ length: KEYS }, (_, at) => client.put(`key/${at}`, VALUE, { lease })));
  for await (const _event of client.watch({ prefix: 'key/' }, { startRevision: revision })) break;
}

function printRow(cells: readonly (string | number)[]): void {
  console.log(cells.map(cell => String(cell).padStart(12)).join(''));
}

/** Prints a row, and returns the figures that must not grow. */
async function printResources(rounds: number | string) {
  const { rss, heapUsed } = await measureLiveMemory();
  const { uordblks, hblkhd, fordblks } = mallinfo();
  const sizes = [rss, heapUsed, uordblks + hblkhd, fordblks].map(bytes => `${(bytes / 2 ** 20).toFixed(1)} MiB`);
  const maps = readFileSync('/proc/self/maps', 'utf8').match(/\.mdb\b/g)?.length ?? 0;
  const [threads, descriptors] = [readdirSync('/proc/self/task').length, readdirSync('/proc/self/fd').length];
  printRow([rounds, ...sizes, threads, descriptors, maps]);
  return { heap: heapUsed, malloc: uordblks + hblkhd, threads, descriptors, maps };
}

printRow(COLUMNS);
const first = await printResources(0);
try {
  const steps = values.steps.split(',').map(name => {
    const step = STEPS[name];
    if (step === undefined) throw new Error(`unknown step ${name}; use ${Object.keys(STEPS).join(', ')}`);
    return step;
  });
  const startedMs = performance.now();
  for (let row = 1, rounds = 0; row <= ROWS; row += 1) {
    while (performance.now() - startedMs < (Number(values.minutes) * 60_000 * row) / ROWS) {
      for (const step of steps) {
        await writeKeys();
        await step();
        await delay(Number(values['pause-ms']));
        rounds += 1;
      }
    }
    await printResources(rounds);
  }
} finally {
  await cluster.close();
}
await delay(POOL_EXPIRY_MS);
const last = await printResources('closed');
const limits = { ...first, heap: first.heap + HEAP_GROWTH_BYTES_MAX, maps: 0 };
for (const [name, limit] of Object.entries(limits) as [keyof typeof limits, number][]) {
  if (last[name] <= limit) continue;
  console.error(`leak: ${name} is ${last[name]} after the cluster was closed; the limit is ${limit}`);
  process.exitCode = 1;
}
