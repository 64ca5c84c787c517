/** `advance()` with a client that behaves like etcd's Go client. long-go-leases.test.ts has the real one. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { type Cluster, connect as connectClient } from 'kvorum';
import { decode, encode } from '../../../src/wire/schema.js';
import { followersOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';

const TWO_TTLS = { seconds: 7_200 } as const;
/** The interval at which Go's client sends renewals and reopens a stream. */
const ROUND_MS = 500;

/** Opens a keep-alive stream on a connection of its own. */
function openStream(t: TestContext, endpoint: string, userAgent = 'grpc-go') {
  const connection = connect(endpoint).on('error', () => {});
  t.after(() => connection.destroy());
  const stream = connection.request({
    ':method': 'POST',
    ':path': '/etcdserverpb.Lease/LeaseKeepAlive',
    'content-type': 'application/grpc',
    'user-agent': userAgent,
    hasleader: 'true',
    te: 'trailers',
  });
  const ttls = new Map<bigint, bigint>();
  stream.on('error', () => {});
  stream.on('data', (chunk: Buffer) => {
    for (let at = 0; at < chunk.length; at += 5 + chunk.readUInt32BE(at + 1)) {
      const message = chunk.subarray(at + 5, at + 5 + chunk.readUInt32BE(at + 1));
      const { ID, TTL } = decode('etcdserverpb.LeaseKeepAliveResponse', message);
      ttls.set(ID, TTL);
    }
  });
  const send = (ID: bigint): void => {
    const message = encode('etcdserverpb.LeaseKeepAliveRequest', { ID });
    stream.write(Buffer.from([0, 0, 0, 0, message.length, ...message]));
  };
  const ended = new Promise(resolve =>
    stream
      .once('trailers', resolve)
      .once('response', headers => 'grpc-status' in headers && resolve(headers))
      .once('close', resolve),
  );
  return {
    ttls,
    send,
    ended,
    renew: async (id: bigint): Promise<void> => {
      send(id);
      await eventually(() => ttls.has(id));
    },
    /** Resolves when the server has the stream. */
    opened: async (): Promise<void> => {
      if (connection.connecting) await withDeadline(once(connection, 'connect'), 'the connection');
      // The first ping can overtake the headers.
      for (let ping = 0; ping < 2; ping += 1)
        await withDeadline(new Promise(resolve => connection.ping(resolve)), 'a ping');
    },
    close: () => connection.destroy(),
  };
}

async function grant(cluster: Cluster): Promise<bigint> {
  return (await cluster.client().leaseGrant({ ttlSeconds: 3_600 })).id;
}

/** Returns a stream at `endpoint` and the lease that it has renewed. */
async function hold(t: TestContext, cluster: Cluster, endpoint: string) {
  const [id, stream] = [await grant(cluster), openStream(t, endpoint)];
  await stream.renew(id);
  return { id, stream };
}

test('advance keeps a second lease whose first renewal comes a round later', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!);
  await cluster.advance(TWO_TTLS);
  const second = await grant(cluster);
  setTimeout(() => stream.send(second), ROUND_MS);
  assert.deepEqual(await cluster.advance(TWO_TTLS), { expired: [], keptAlive: [id, second] });
});

for (const fault of ['kill', 'stop', 'partition'] as const) {
  test(`after a ${fault}, advance keeps the lease of a stream that is reopened later, until that is closed`, async t => {
    const cluster = await startTestCluster(t, ONE_THREAD);
    const [member, other] = followersOf(cluster);
    const { id, stream } = await hold(t, cluster, member.endpoint);
    const reopened = stream.ended.then(async () => {
      stream.close();
      await new Promise(resolve => setTimeout(resolve, ROUND_MS));
      return openStream(t, other.endpoint);
    });
    await waitUntilSettled(cluster);
    if (fault === 'partition') cluster.partition(member);
    else await member[fault]();
    assert.deepEqual(await cluster.advance(TWO_TTLS), { expired: [], keptAlive: [id] });
    (await reopened).close();
    assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
  });
}

test('advance keeps a lease across a reset of its proxy and an injected error, and expires it during a cut', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const proxy = await cluster.proxy('holder');
  const { id, stream } = await hold(t, cluster, proxy.endpoints[0]!);
  proxy.reset();
  await withDeadline(stream.ended, 'the reset');
  const second = openStream(t, proxy.endpoints[0]!);
  await second.opened();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
  cluster.inject({ method: 'LeaseKeepAlive', error: 'timeout' });
  second.send(id);
  await withDeadline(second.ended, 'the error');
  const third = openStream(t, proxy.endpoints[0]!);
  await third.opened();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
  proxy.cut();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
  proxy.heal();
  await eventually(() => third.ttls.get(id) === 0n);
});

test('a new stream does not inherit the lease of a client that has closed its connection', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const proxy = await cluster.proxy('holder');
  for (const endpoint of [cluster.endpoints[0]!, proxy.endpoints[0]!]) {
    const closed = await hold(t, cluster, endpoint);
    closed.stream.close();
    const next = await hold(t, cluster, endpoint);
    assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [closed.id]);
    await cluster.client().leaseRevoke(next.id);
  }
});

test('the lease of a broken stream is not inherited by an older stream, another proxy or another user agent', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const [member] = followersOf(cluster);
  const { endpoint } = leaderOf(cluster);
  const { id } = await hold(t, cluster, member.endpoint);
  await openStream(t, endpoint).opened();
  const proxy = await cluster.proxy('other');
  await waitUntilSettled(cluster);
  await member.kill();
  await openStream(t, endpoint, 'grpc-java').opened();
  await openStream(t, proxy.endpoints[cluster.members.indexOf(leaderOf(cluster))]!).opened();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
});

test("the lease of kvorum's client on a socket is not inherited, because that client would have renewed it", async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const [member, other] = followersOf(cluster);
  const lease = ({ endpoint }: typeof member) => {
    const client = connectClient({ endpoints: [endpoint] });
    t.after(() => client.close());
    return client.lease({ ttlSeconds: 3_600 });
  };
  const stranded = await lease(member);
  await cluster.advance(TWO_TTLS);
  await member.kill();
  const next = await lease(other);
  assert.deepEqual(await cluster.advance(TWO_TTLS), { expired: [stranded.id], keptAlive: [next.id] });
});

test('a stream that is reopened at a partitioned member learns of the expiry when the partition ends', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const [member] = followersOf(cluster);
  const { id } = await hold(t, cluster, member.endpoint);
  await waitUntilSettled(cluster);
  cluster.partition(member);
  assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
  const reopened = openStream(t, member.endpoint);
  await reopened.opened();
  assert.equal(reopened.ttls.size, 0);
  cluster.heal();
  await eventually(() => reopened.ttls.get(id) === 0n);
});

test('a lease in expire ends with its TTL although its client renews it between the steps of advance', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!);
  for (let ttlSeconds = 100; ttlSeconds < 3_000; ttlSeconds += 100) await cluster.client().leaseGrant({ ttlSeconds });
  const renewals = setInterval(() => stream.send(id), 1);
  const { expired } = await cluster.advance({ seconds: 3_600, expire: [id] }).finally(() => clearInterval(renewals));
  assert.equal(expired.at(-1), id);
});
