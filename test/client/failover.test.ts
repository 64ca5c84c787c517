/**
 * Client failover: the leader of three members is killed repeatedly while a client watches, renews a lease and writes.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Cluster, connect, type EtcdClient, EtcdError, startCluster, type WatchEvent } from 'kvorum';

const WRITES = 60;
const KILL_INTERVAL = 30;

const CLIENTS: Readonly<Record<string, (cluster: Cluster) => EtcdClient>> = {
  remote: cluster => connect({ endpoints: cluster.endpoints }),
  'in process': cluster => cluster.client(),
};

for (const [kind, open] of Object.entries(CLIENTS)) {
  test(`${kind}: a watch sees each event once and in order, and a lease survives, across leader kills`, async () => {
    await using cluster = await startCluster({ members: 3, logLevel: 'silent' });
    const client = open(cluster);
    const lease = await client.lease({ ttlSeconds: 30 });
    const watch = client.watch({ prefix: 'n/' });
    const startRevision = (await watch.created) + 1;
    const live = collect(watch);
    for (let i = 0; i < WRITES; i++) {
      if (i % KILL_INTERVAL === KILL_INTERVAL / 2) {
        const leader = cluster.leader() ?? cluster.members[0]!;
        await leader.kill();
        await put(client, `n/${i % 7}`, String(i), lease.id);
        await leader.start();
      } else {
        await put(client, `n/${i % 7}`, String(i), lease.id);
      }
    }
    await put(client, 'n/end', '', lease.id);
    const seen = await live;
    // A write without a response was retried and may have been applied twice, so compare with the store's history.
    assert.deepEqual(seen, await collect(client.watch({ prefix: 'n/' }, { startRevision })));
    const values = seen.flatMap(line => /=(\d+)$/.exec(line)?.[1] ?? []);
    assert.deepEqual(
      [...new Set(values)].map(Number),
      Array.from({ length: WRITES }, (_, i) => i),
    );
    assert.equal(lease.lost.aborted, false);
    await lease.revoke();
    client.close();
  });
}

async function collect(watch: AsyncIterable<WatchEvent>): Promise<string[]> {
  const lines: string[] = [];
  for await (const { type, kv, revision } of watch) {
    lines.push(`${revision} ${type} ${kv.key}=${kv.value}`);
    if (kv.key === 'n/end') break;
  }
  return lines;
}

/** Retries a put until it succeeds. Applying the same put twice is harmless here. */
async function put(client: EtcdClient, key: string, value: string, lease: bigint): Promise<void> {
  for (;;) {
    try {
      await client.put(key, value, { lease, timeoutMs: 2_000 });
      return;
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
    }
  }
}

for (const [kind, open] of Object.entries(CLIENTS)) {
  test(`${kind}: reads in flight when the leader is killed are retried and succeed`, async () => {
    await using cluster = await startCluster({ logLevel: 'silent' });
    const client = open(cluster);
    await client.put('a', '1');
    let reading = true;
    const readers = Array.from({ length: 8 }, async () => {
      while (reading) assert.equal((await client.get('a'))?.value, '1');
    });
    for (let kills = 0; kills < 2; kills++) {
      const leader = cluster.leader() ?? cluster.members[0]!;
      await leader.kill();
      await client.get('a');
      await leader.start();
    }
    reading = false;
    await Promise.all(readers);
    client.close();
  });
}
