/** `advance()` with models of third-party clients. long-go-leases.test.ts and long-clock.test.ts have real ones. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:http2';
import { type TestContext, test } from 'node:test';
import { type Cluster, connect as connectClient } from 'kvorum';
import { decode, encode } from '../../../src/wire/schema.js';
import { STABLE_ELECTIONS } from '../../lab/lab-fixture.js';
import { followersOf, leaderOf, startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { startKvorum } from '../../support/command.js';
import { eventually, withDeadline } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';

const TWO_TTLS = { seconds: 7_200 } as const;
/** The interval at which Go's client sends renewals and reopens a stream. */
const ROUND_MS = 500;

const GO_HEADERS = { 'client-api-version': '3.7', hasleader: 'true' };
const UNDECIDED = { code: 'KVORUM_LEASE_UNDECIDED' };

/** Opens a keep-alive stream on a connection of its own. It renews one of `leases` when a response has a short TTL. */
function openStream(t: TestContext, endpoint: string, leases = new Set<bigint>(), headers: object = GO_HEADERS) {
  const connection = connect(endpoint).on('error', () => {});
  t.after(() => connection.destroy());
  const stream = connection.request({
    ':method': 'POST',
    ':path': '/etcdserverpb.Lease/LeaseKeepAlive',
    'content-type': 'application/grpc',
    te: 'trailers',
    ...headers,
  });
  const ttls = new Map<bigint, bigint>();
  stream.on('error', () => {});
  stream.on('data', (chunk: Buffer) => {
    for (let at = 0; at < chunk.length; at += 5 + chunk.readUInt32BE(at + 1)) {
      const message = chunk.subarray(at + 5, at + 5 + chunk.readUInt32BE(at + 1));
      const { ID, TTL } = decode('etcdserverpb.LeaseKeepAliveResponse', message);
      ttls.set(ID, TTL);
      if (TTL > 0n && TTL < 10n && leases.has(ID)) send(ID);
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
    leases,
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
async function hold(t: TestContext, cluster: Cluster, endpoint: string, headers?: object) {
  const id = await grant(cluster);
  const stream = openStream(t, endpoint, new Set([id]), headers);
  await stream.renew(id);
  return { id, stream };
}

test('advance expires the lease that a Go client has stopped renewing, and keeps its other one', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!);
  const abandoned = await grant(cluster);
  await stream.renew(abandoned);
  assert.deepEqual(await cluster.advance(TWO_TTLS), { expired: [abandoned], keptAlive: [id] });
  assert.equal(stream.ttls.get(id), 3_600n);
});

test('a lease that advance would not expire ages without a verdict, until a later call decides', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!);
  const readTtl = async () => (await cluster.client().leaseTimeToLive(id))!.ttlSeconds;
  assert.deepEqual(await cluster.advance({ seconds: 2_000 }), { expired: [], keptAlive: [] });
  assert.ok((await readTtl()) <= 1_600);
  assert.deepEqual(await cluster.advance({ seconds: 2_000 }), { expired: [], keptAlive: [id] });
  stream.leases.clear();
  assert.deepEqual(await cluster.advance({ seconds: 2_000 }), { expired: [], keptAlive: [] });
  assert.deepEqual(await cluster.advance({ seconds: 2_000 }), { expired: [id], keptAlive: [] });
});

test('after advance, real time expires an aged lease only if no client may be renewing it', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const { id } = await hold(t, cluster, cluster.endpoints[0]!, {});
  const unrenewed = await grant(cluster);
  const { ttlSeconds } = (await client.leaseTimeToLive(id))!;
  await cluster.advance({ seconds: ttlSeconds - 5 });
  await eventually(async () => !(await client.leases()).includes(unrenewed));
  assert.deepEqual(await client.leases(), [id]);
});

test('leases do not age while advance waits for a renewal, whether it then succeeds or fails', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!);
  const silent = await hold(t, cluster, cluster.endpoints[0]!, {});
  for (const { leases } of [stream, silent.stream]) leases.clear();
  // The waits take 4 s and 3 s.
  const short = await client.leaseGrant({ ttlSeconds: 6 });
  await assert.rejects(cluster.advance(TWO_TTLS), UNDECIDED);
  assert.deepEqual((await cluster.advance({ ...TWO_TTLS, keep: [silent.id] })).expired, [short.id, id]);
});

/** Renews a lease with one request to the JSON gateway. */
async function renewOnce(endpoint: string, id: bigint): Promise<void> {
  const options = { method: 'POST', body: JSON.stringify({ ID: String(id) }) };
  await (await fetch(`${endpoint}/v3/lease/keepalive`, options)).text();
}

test('a lease with single renewals survives if one arrives during advance, and is undecided otherwise', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const [endpoint = ''] = cluster.endpoints;
  const id = await grant(cluster);
  await renewOnce(endpoint, id);
  await assert.rejects(cluster.advance(TWO_TTLS), UNDECIDED);
  const timer = setInterval(() => renewOnce(endpoint, id).catch(() => {}), ROUND_MS);
  assert.deepEqual((await cluster.advance(TWO_TTLS).finally(() => clearInterval(timer))).keptAlive, [id]);
});

test('the lease of kvorum lease keep-alive, which sends single renewals, is undecided', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const id = await grant(cluster);
  const command = startKvorum(t, ['lease', 'keep-alive', id.toString(16), '--endpoints', cluster.endpoints[0]!]);
  await command.waitForLine('keepalived', 'stdout');
  await assert.rejects(cluster.advance(TWO_TTLS), UNDECIDED);
});

for (const fault of ['cut', 'close'] as const) {
  test(`advance expires a lease with single renewals after a ${fault} of its proxy`, async t => {
    const cluster = await startTestCluster(t, { members: 1 });
    const proxy = await cluster.proxy('holder');
    const id = await grant(cluster);
    await renewOnce(proxy.endpoints[0]!, id);
    await proxy[fault]();
    assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
  });
}

test('advance expires a lease with single renewals while a rule holds all renewals', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const id = await grant(cluster);
  await renewOnce(cluster.endpoints[0]!, id);
  cluster.inject({ method: 'LeaseKeepAlive', hold: true, times: Number.POSITIVE_INFINITY });
  assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
});

test('the lease of an unknown client is undecided until it renews after a kill of the leader', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, ...STABLE_ELECTIONS });
  const leader = await cluster.waitForLeader();
  const { id, stream } = await hold(t, cluster, leader.endpoint, {});
  await waitUntilSettled(cluster);
  await leader.kill();
  await withDeadline(stream.ended, 'the end of the stream');
  const reopened = openStream(t, (await cluster.waitForLeader()).endpoint, stream.leases, {});
  await reopened.opened();
  await assert.rejects(cluster.advance(TWO_TTLS), UNDECIDED);
  await reopened.renew(id);
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
});

test('advance expires the lease of an unknown client whose stream stays at a partitioned member', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const [member] = followersOf(cluster);
  const { id } = await hold(t, cluster, member.endpoint, {});
  await waitUntilSettled(cluster);
  cluster.partition(member);
  assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
});

test('after silent connections, advance keeps only the lease of the client that has reconnected', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const [first, second] = [
    await hold(t, cluster, cluster.endpoints[0]!),
    await hold(t, cluster, cluster.endpoints[0]!),
  ];
  await cluster.incident('silent-connections');
  await openStream(t, cluster.endpoints[0]!, second.stream.leases).opened();
  assert.deepEqual(await cluster.advance(TWO_TTLS), { expired: [first.id], keptAlive: [second.id] });
});

test('advance fails before time passes if an unknown client is silent, unless keep or expire decides', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!, {});
  await client.put('services/api', '', { lease: { id } });
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
  stream.leases.clear();
  const unrenewed = await grant(cluster);
  await assert.rejects(cluster.advance(TWO_TTLS), { ...UNDECIDED, message: /"services\/api".*keep or expire/ });
  assert.ok(stream.ttls.get(id)! > 3_000n, 'the client has the real TTL again');
  assert.deepEqual(await cluster.advance({ ...TWO_TTLS, keep: [id] }), { expired: [unrenewed], keptAlive: [id] });
  assert.deepEqual(await cluster.advance({ ...TWO_TTLS, expire: [id] }), { expired: [id], keptAlive: [] });
});

test('advance keeps the lease of an unknown client that renews on a timer of its own', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!, {});
  stream.leases.clear();
  const timer = setInterval(() => stream.send(id), 3 * ROUND_MS);
  assert.deepEqual((await cluster.advance(TWO_TTLS).finally(() => clearInterval(timer))).keptAlive, [id]);
});

test('a client whose renewal gets no response is told the real TTL after the short one', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!);
  cluster.inject({ method: 'LeaseKeepAlive', when: 'after', hold: true, times: Number.POSITIVE_INFINITY });
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
  await eventually(() => stream.ttls.get(id)! > 3_000n);
});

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
      return openStream(t, other.endpoint, stream.leases);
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
  const second = openStream(t, proxy.endpoints[0]!, stream.leases);
  await second.opened();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
  cluster.inject({ method: 'LeaseKeepAlive', error: 'timeout' });
  second.send(id);
  await withDeadline(second.ended, 'the error');
  const third = openStream(t, proxy.endpoints[0]!, stream.leases);
  await third.opened();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
  proxy.cut();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
  proxy.heal();
  await eventually(() => third.ttls.get(id) === 0n);
});

test('advance expires the lease of a closed connection, although another client has opened a stream', async t => {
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

test('advance expires the lease of a client that has exited after a fault, although others have new streams', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const [member] = followersOf(cluster);
  const { endpoint } = leaderOf(cluster);
  const { id } = await hold(t, cluster, member.endpoint);
  await waitUntilSettled(cluster);
  await member.kill();
  const [like, unknown] = [openStream(t, endpoint), openStream(t, endpoint, new Set(), {})];
  await Promise.all([like.opened(), unknown.opened()]);
  assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [id]);
  assert.equal(unknown.ttls.size, 0, "an unknown client could take the response for its own lease's");
});

test('advance keeps the lease of a client that has replaced its connection by itself', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { id, stream } = await hold(t, cluster, cluster.endpoints[0]!);
  stream.close();
  await withDeadline(stream.ended, 'the end of the stream');
  await openStream(t, cluster.endpoints[0]!, stream.leases).opened();
  assert.deepEqual((await cluster.advance(TWO_TTLS)).keptAlive, [id]);
});

test("advance expires the lease of kvorum's client on a socket whose only member was killed", async t => {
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
