/**
 * Measures the cost of a follower's catch-up. Puts continue while a follower is killed, stays down and restarts. Prints
 * the longest turns and the largest log writes of the follower and of the leader.
 *
 * Run: node dist/bench/catch-up.js [puts outstanding] [seconds down] [rounds]
 *
 * The log is never compacted, so the follower catches up from entries and not from a snapshot.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type Cluster, type ClusterMember, startCluster } from '../src/index.js';
import { keyOf } from '../src/load/request-templates.js';
import { type Exposition, scrape } from '../test/support/exposition.js';

const [outstanding = 1_000, secondsAway = 3, rounds = 3] = process.argv.slice(2, 5).map(Number);
const KEY_SPACE = 100_000;

/** Returns the upper bound of the highest bucket hit between two scrapes, which may be Infinity. */
function largest(family: string, after: Exposition, before?: Exposition): number {
  const series = [...(after.families.get(family)?.series ?? [])].filter(([name]) => name.includes('_bucket'));
  let [below, highest] = [0, 0];
  for (const [name, count] of series) {
    const grown = count - (before?.families.get(family)?.series.get(name) ?? 0);
    const bound = /le="([^"]+)"/.exec(name)?.[1];
    if (grown > below) highest = bound === '+Inf' ? Number.POSITIVE_INFINITY : Number(bound);
    below = grown;
  }
  return highest;
}

function applied(exposition: Exposition): number {
  return exposition.value('etcd_server_proposals_applied_total');
}

/** Describes a member's longest turn and largest log write. */
function turns(after: Exposition, before?: Exposition): string {
  const ms = largest('kvorum_turn_duration_seconds', after, before) * 1_000;
  return `turns up to ${ms.toFixed(0)} ms, writes up to ${largest('kvorum_turn_entries', after, before)} entries`;
}

async function round(cluster: Cluster, puts: () => number): Promise<void> {
  const leader = cluster.leader() as ClusterMember;
  const follower = cluster.members.find(member => member !== leader) as ClusterMember;
  await follower.kill();
  await delay(secondsAway * 1_000);
  const leaderBefore = await scrape(leader.endpoint);
  const [fromMs, fromPuts] = [performance.now(), puts()];
  await follower.start();
  let [followerMetrics, leaderMetrics] = [await scrape(follower.endpoint), await scrape(leader.endpoint)];
  const missing = applied(leaderMetrics) - applied(followerMetrics);
  while (applied(followerMetrics) < applied(leaderMetrics) - 4 * outstanding) {
    await delay(20);
    [followerMetrics, leaderMetrics] = [await scrape(follower.endpoint), await scrape(leader.endpoint)];
  }
  const seconds = (performance.now() - fromMs) / 1_000;
  const rate = Math.round((puts() - fromPuts) / seconds);
  console.log(`${missing} entries behind after its start, caught up in ${seconds.toFixed(2)} s at ${rate} puts/s`);
  console.log(`  follower    ${turns(followerMetrics)}`);
  console.log(`  leader      ${turns(leaderMetrics, leaderBefore)}`);
}

const directory = await mkdtemp(join(tmpdir(), 'kvorum-catch-up-'));
const cluster = await startCluster({
  dataDir: join(directory, 'data'),
  logLevel: 'error',
  snapshotCount: 100_000_000,
  tuneV8: true,
});
const client = cluster.client();
const value = Buffer.alloc(256, 'kvorum');
let [running, done] = [true, 0];
const loops = Array.from({ length: outstanding }, async (_, at) => {
  for (let key = at; running; key = (key + 7919) % KEY_SPACE) {
    await client.put(keyOf(key), value).catch(() => undefined);
    done += 1;
  }
});
await delay(1_000);
for (let at = 0; at < rounds; at += 1) await round(cluster, () => done);
running = false;
await Promise.all(loops);
await cluster.close();
await rm(directory, { recursive: true, force: true });
