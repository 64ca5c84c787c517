/**
 * Client failover: the leader of three members is killed repeatedly while a client watches, renews a lease and writes.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { type EtcdClient, EtcdError, type WatchEvent } from 'kvorum';
import { useTestCluster } from '../support/cluster.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { eventually, eventuallyResolves, withDeadline } from '../support/wait.js';
import { connectTestClient } from './servers.js';

const WRITES = 60;
const KILL_INTERVAL = 30;

const etcd = useTestCluster(FAST_ELECTIONS);

/** Returns both kinds of clients. They go through the same kills, which halves the number of elections. */
function openClients(t: TestContext): [kind: string, client: EtcdClient][] {
  return Object.entries({ remote: connectTestClient(t, etcd.endpoints), 'in-process': etcd.client });
}

/** Kills the leader, runs `meanwhile`, and restarts it. */
async function whileLeaderIsDown(meanwhile: () => Promise<unknown>): Promise<void> {
  const leader = await eventually(() => etcd.cluster.leader());
  await leader.kill();
  await meanwhile();
  await leader.start();
}

test('a watch sees each event once and in order, and a lease survives, across leader kills', async t => {
  const subjects = await Promise.all(
    openClients(t).map(async ([kind, client]) => {
      const prefix = `${kind}/`;
      const lease = await eventuallyResolves(() => client.lease({ ttlSeconds: 30 }));
      const watch = client.watch({ prefix });
      return { client, prefix, lease, startRevision: (await watch.created) + 1, live: collect(watch) };
    }),
  );
  const putAll = (key: string, value: string) =>
    Promise.all(subjects.map(({ client, prefix, lease }) => put(client, prefix + key, value, lease.id)));
  for (let i = 0; i < WRITES; i++) {
    const write = () => putAll(String(i % 7), String(i));
    await (i % KILL_INTERVAL === KILL_INTERVAL / 2 ? whileLeaderIsDown(write) : write());
  }
  await putAll('end', '');
  for (const { client, prefix, lease, startRevision, live } of subjects) {
    const seen = await live;
    // A write without a response was retried and may have been applied twice, so compare with the store's history.
    assert.deepEqual(seen, await collect(client.watch({ prefix }, { startRevision })));
    const values = seen.flatMap(line => /=(\d+)$/.exec(line)?.[1] ?? []);
    assert.deepEqual(
      [...new Set(values)].map(Number),
      Array.from({ length: WRITES }, (_, i) => i),
      prefix,
    );
    assert.equal(lease.lost.aborted, false, prefix);
    await eventuallyResolves(() => lease.revoke());
  }
});

async function collect(watch: AsyncIterable<WatchEvent>): Promise<string[]> {
  const lines: string[] = [];
  const read = async (): Promise<void> => {
    for await (const { type, kv, revision } of watch) {
      lines.push(`${revision} ${type} ${kv.key}=${kv.value}`);
      if (kv.key.endsWith('/end')) break;
    }
  };
  await withDeadline(read(), () => `the last event, after ${lines.at(-1)}`);
  return lines;
}

/** Retries a put until it succeeds. Applying the same put twice is harmless here. */
async function put(client: EtcdClient, key: string, value: string, lease: bigint): Promise<void> {
  await eventually(
    () =>
      client
        .put(key, value, { lease, timeoutMs: 2_000 })
        .catch(error => (error instanceof EtcdError ? error : Promise.reject(error))),
    outcome => !(outcome instanceof EtcdError),
  );
}

test('reads in flight when the leader is killed are retried and succeed', async t => {
  const clients = openClients(t).map(([, client]) => client);
  await eventuallyResolves(() => etcd.client.put('a', '1'));
  let isReading = true;
  const read = async (client: EtcdClient): Promise<void> => {
    while (isReading) assert.equal((await client.get('a'))?.value, '1');
  };
  for (let kills = 0; kills < 2; kills++) {
    isReading = true;
    const readers = clients.flatMap(client => Array.from({ length: 8 }, () => read(client)));
    await whileLeaderIsDown(() => {
      isReading = false;
      return withDeadline(Promise.all([...readers, ...clients.map(client => client.get('a'))]), 'the reads');
    });
  }
});
