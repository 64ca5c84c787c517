/**
 * Measures how long a follower does not respond while it receives and installs a Raft snapshot.
 *
 *   node dist/bench/snapshot-install.js [--keys 1000000] [--value 256] [--leases 0] [--rounds 3]
 *
 * In each round the follower is isolated until the leader has compacted its log. It then serves one serializable read
 * after another until it has the leader's last write. The state that it discards is as large as the new one.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Cluster, type ClusterMember, startCluster } from '../src/index.js';

const OUTSTANDING = 1_000;
const RETAINED_ENTRIES = 5_000;
const COMPACTION_WAIT_MS = 2_000;
const READ_INTERVAL_MS = 5;

const { values } = parseArgs({
  options: {
    keys: { type: 'string', default: '1000000' },
    value: { type: 'string', default: '256' },
    leases: { type: 'string', default: '0' },
    rounds: { type: 'string', default: '3' },
  },
});

async function repeat(count: number, call: (at: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (next < count) await call(next++);
  };
  await Promise.all(Array.from({ length: OUTSTANDING }, loop));
}

async function measure(cluster: Cluster, marker: string): Promise<void> {
  const leader = cluster.leader() as ClusterMember;
  const follower = cluster.members.find(member => member !== leader) as ClusterMember;
  const [writer, reader] = [cluster.client({ member: leader }), cluster.client({ member: follower })];
  await reader.get(marker);
  cluster.partition([follower]);
  await repeat(3 * RETAINED_ENTRIES, () => writer.put(marker, ''));
  await delay(COMPACTION_WAIT_MS);
  cluster.heal();
  const healedMs = performance.now();
  let slowestMs = 0;
  for (let isInstalled = false; !isInstalled; await delay(READ_INTERVAL_MS)) {
    const sentMs = performance.now();
    isInstalled = (await reader.get(marker, { serializable: true })) !== undefined;
    slowestMs = Math.max(slowestMs, performance.now() - sentMs);
  }
  const seconds = (performance.now() - healedMs) / 1_000;
  console.log(`installed after ${seconds.toFixed(1)} s; slowest read ${slowestMs.toFixed(0)} ms`);
}

const directory = mkdtempSync(join(tmpdir(), 'kvorum-snapshot-install-'));
try {
  await using cluster = await startCluster({
    dataDir: join(directory, 'data'),
    logLevel: 'error',
    electionTimeoutMs: 10_000,
    quotaBackendBytes: -1,
    snapshotCount: RETAINED_ENTRIES,
    snapshotCatchUpEntries: RETAINED_ENTRIES,
    tuneV8: true,
  });
  const client = cluster.client();
  const value = Buffer.alloc(Number(values.value), 'kvorum');
  await repeat(Number(values.keys), at => client.put(`/registry/things/${at}`, value));
  await repeat(Number(values.leases), () => client.leaseGrant({ ttlSeconds: 3_600 }));
  for (let round = 0; round < Number(values.rounds); round += 1) await measure(cluster, `round-${round}`);
} finally {
  rmSync(directory, { recursive: true, force: true });
}
