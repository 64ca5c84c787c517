/**
 * Objects come and go on one connection whose streams stay open. The client, the host and the member retain none.
 * `CHURN_ROUNDS` sets the length of the run.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { decode, encode } from '../../src/wire/schema.js';
import { startTestCluster } from '../support/cluster.js';
import { GrpcClient } from '../support/grpc-client.js';
import { countHeapItems } from '../support/heap-items.js';

const OBJECTS_PER_ROUND = 100;
const ROUNDS = Number(process.env.CHURN_ROUNDS ?? 4);
/** Bounded caches fill up in the first periods. A leak shows in every period. */
const PERIODS_MAX = 6;
/** The number of ended leases that a member remembers for each keep-alive stream. */
const REMEMBERED_LEASES = 4_096;

/** Asserts that each thread has a period in which it grows by less than half an item for each of `objects`. */
async function assertRetainsNothing(objects: number, runPeriod: () => Promise<void>): Promise<void> {
  await runPeriod();
  let before = await countHeapItems();
  const growing = new Map([...before.keys()].map(thread => [thread, [] as number[]]));
  for (let period = 0; period < PERIODS_MAX && growing.size > 0; period += 1) {
    await runPeriod();
    const after = await countHeapItems();
    for (const [thread, growths] of growing) {
      const growth = (after.get(thread) as number) - (before.get(thread) as number);
      growths.push(growth);
      if (growth < objects / 2) growing.delete(thread);
    }
    before = after;
  }
  assert.deepEqual(growing, new Map());
}

test('a long connection retains nothing for leases, watches, locks, streams and rules that are gone', async t => {
  // A short log keeps its caches small.
  const cluster = await startTestCluster(t, { members: 1, snapshotCount: 10, snapshotCatchUpEntries: 10 });
  const endpoint = cluster.endpoints[0] as string;
  const client = await connect({ endpoints: endpoint });
  t.after(() => client.close());
  const grpc = await GrpcClient.connect(endpoint);
  t.after(() => grpc.close());
  const session = await client.lease({ ttlSeconds: 600 });
  await client.watch('lasting').created;

  const lifecycles: Record<string, (name: string) => Promise<unknown>> = {
    async leases() {
      const lease = await client.lease({ ttlSeconds: 600 });
      await client.leaseTimeToLive(lease);
      await lease.revoke();
    },
    async watches(name) {
      const watches = [client.watch(name), client.watch({ prefix: name }, { progressNotify: true })];
      await Promise.all(watches.map(watch => watch.created));
      for (const watch of watches) watch.cancel();
    },
    'compacted watches': name => assert.rejects(client.watch(name, { startRevision: 1 }).batches().next()),
    async locks(name) {
      const lock = await client.lock(name, { lease: session });
      const waiting = client.lock(name, { ttlSeconds: 600 });
      await lock.unlock();
      await (await waiting).unlock();
    },
    async 'locks of the Lock service'(name) {
      const request = encode('v3lockpb.LockRequest', { name: Buffer.from(name), lease: session.id });
      const { messages } = await grpc.unary('/v3lockpb.Lock/Lock', request);
      await client.delete(decode('v3lockpb.LockResponse', messages[0] as Buffer).key);
    },
    async streams(name) {
      const stream = grpc.stream('/etcdserverpb.Watch/Watch');
      stream.send(encode('etcdserverpb.WatchRequest', { create_request: { key: Buffer.from(name) } }));
      await stream.next();
      stream.cancel();
    },
    tokens(name) {
      const request = encode('etcdserverpb.RangeRequest', { key: Buffer.from(name) });
      const read = (index: number) =>
        grpc.unary('/etcdserverpb.KV/Range', request, { metadata: { token: `${name}.${index}` } });
      // Three each, so that the first period fills the endpoint's cache.
      return Promise.all([1, 2, 3].map(read));
    },
    async 'other connections'(name) {
      const other = await GrpcClient.connect(endpoint);
      await other.unary('/etcdserverpb.KV/Range', encode('etcdserverpb.RangeRequest', { key: Buffer.from(name) }));
      other.close();
    },
    async 'rules and traces'(name) {
      using _trace = cluster.trace({ key: name });
      using rule = cluster.inject({ key: name, hold: true });
      await Promise.all([client.get(name), rule.next().then(held => held.release())]);
    },
  };

  // The lifecycles would take six periods to fill this cache.
  const endLease = async () => (await client.lease({ ttlSeconds: 600 })).revoke();
  for (let ended = 0; ended < REMEMBERED_LEASES; ended += OBJECTS_PER_ROUND) {
    await Promise.all(Array.from({ length: OBJECTS_PER_ROUND }, endLease));
  }

  let count = 0;
  await assertRetainsNothing(ROUNDS * OBJECTS_PER_ROUND, async () => {
    for (let round = 0; round < ROUNDS; round += 1) {
      await client.compact((await client.put('round', '')).revision, { physical: true });
      for (const lifecycle of Object.values(lifecycles)) {
        await Promise.all(Array.from({ length: OBJECTS_PER_ROUND }, () => lifecycle(`object-${count++}/`)));
      }
    }
    // This also empties the WAL, for each record of which the member has an object.
    await client.defragment();
  });
});

test('a member retains nothing for the stores that defragmentations have replaced', async t => {
  const client = (await startTestCluster(t, { members: 1 })).client();
  // A store consists of more than a hundred objects.
  await assertRetainsNothing(10 * 100, async () => {
    for (let round = 0; round < 10; round += 1) await client.defragment();
  });
});
