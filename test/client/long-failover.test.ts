/** Failover with the default timeouts of client and server, which take many seconds. The cases run concurrently. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { connect, type EtcdClient, GrpcCode } from 'kvorum';
import { freePorts } from '../../src/host/endpoint/ports.js';
import { followerOf, leaderOf, startTestCluster } from '../support/cluster.js';
import { KVORUM_ETCD } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { startRelay } from '../support/relay.js';
import { startServer } from '../support/server.js';
import { suspendProcess } from '../support/suspend.js';
import { eventually, eventuallyResolves } from '../support/wait.js';
import { connectTestClient, nextEvent, startTestEtcd } from './servers.js';

/** A server closes the connection at the third ping that is too early, and never counts the first one. */
const FOUR_PINGS_MS = 45_000;

interface ServerProcess {
  readonly endpoint: string;
  readonly pid: number;
}

const SERVERS: Readonly<Record<string, (t: TestContext) => Promise<ServerProcess | undefined>>> = {
  kvorum: async t => {
    const endpoint = `http://127.0.0.1:${(await freePorts(1))[0]}`;
    const urls = [`--listen-client-urls=${endpoint}`, `--advertise-client-urls=${endpoint}`];
    urls.push('--listen-peer-urls=http://127.0.0.1:0');
    const { pid } = await startServer(t, process.execPath, [KVORUM_ETCD, ...urls], 'serving client traffic', {
      cwd: temporaryDirectory(t),
    });
    return { endpoint, pid };
  },
  'etcd 3.7': async t => (await startTestEtcd(t, { members: 1 }))?.members[0],
};

/**
 * Waits until the waiter's own member has its key, next to the owner's. Other members may have the key earlier, while
 * the write is still in flight, and a write whose outcome is unknown is not retried.
 */
async function waitUntilQueued(waiter: EtcdClient): Promise<void> {
  await eventually(
    () => waiter.getAll({ prefix: 'job/' }),
    ({ count }) => count === 2,
  );
}

describe('failover with default timeouts', { concurrency: true }, () => {
  for (const [name, start] of Object.entries(SERVERS)) {
    test(`${name}: keepalive detects a frozen server, and calls without a timeout end or continue`, async t => {
      const server = await start(t);
      if (server === undefined) return;
      const other = await startTestCluster(t, { members: 1, token: 'other' });
      await other.client().put('k', 'other');
      const alone = connectTestClient(t, server.endpoint);
      const relay = await startRelay(t, other.endpoints[0]!);
      relay.switchTo(undefined);
      using client = connect({ endpoints: [server.endpoint, relay.endpoint] });
      const watch = alone.watch('k');
      await watch.created;
      await eventuallyResolves(() => client.status());
      relay.switchTo(other.endpoints[0]);
      await suspendProcess(server.pid);
      const lost = { code: GrpcCode.Unavailable };
      const [read] = await Promise.all([
        client.get('k'),
        assert.rejects(client.put('unknown', ''), lost),
        assert.rejects(alone.put('unknown', ''), lost),
      ]);
      assert.equal(read?.value, 'other');
      assert.equal(await other.client().get('unknown'), undefined);
      process.kill(server.pid, 'SIGCONT');
      await alone.put('k', 'thawed');
      assert.equal((await nextEvent(watch))?.kv.value, 'thawed');
    });

    test(`${name}: the ping policy accepts the pings of an idle watch and of an idle connection`, async t => {
      const server = await start(t);
      if (server === undefined) return;
      const relay = await startRelay(t, server.endpoint);
      const [watching, idle] = [connectTestClient(t, relay.endpoint), connectTestClient(t, relay.endpoint)];
      const watch = watching.watch('k');
      await Promise.all([watch.created, idle.get('k')]);
      // A client dials again while a handshake is slow, so there may have been more than two.
      const { connections } = relay;
      await delay(FOUR_PINGS_MS);
      await idle.put('k', '1');
      assert.equal((await nextEvent(watch))?.kv.value, '1');
      assert.equal(relay.connections, connections);
    });
  }

  test('etcd 3.7: calls, a watch and a lock waiter leave a frozen member', async t => {
    const etcd = await startTestEtcd(t, { members: 3 });
    if (etcd === undefined) return;
    const others = connectTestClient(t, etcd.endpoints.slice(1));
    const client = connectTestClient(t, etcd.endpoints);
    const held = await others.lock('job', { ttlSeconds: 600 });
    const waiting = client.lock('job', { ttlSeconds: 600 });
    const watch = client.watch('k');
    await watch.created;
    await waitUntilQueued(client);
    await suspendProcess(etcd.members[0]!.pid);
    await assert.rejects(client.get('k', { timeoutMs: 200 }), { code: GrpcCode.DeadlineExceeded });
    // The frozen member may have been the leader.
    await eventuallyResolves(() => others.put('k', '1'));
    await held.unlock();
    assert.equal((await client.get('k'))?.value, '1');
    assert.equal((await nextEvent(watch))?.kv.value, '1');
    assert.equal((await waiting).lost.aborted, false);
  });

  test('kvorum: a read, a watch, a lease, a lock waiter and an observer leave a partitioned member', async t => {
    // A member ends its streams after some election timeouts without a leader.
    const cluster = await startTestCluster(t, { electionTimeoutMs: 2_000 });
    const cut = followerOf(cluster);
    const endpoints = [cut.endpoint, leaderOf(cluster).endpoint];
    const [client, reader] = [connectTestClient(t, endpoints), connectTestClient(t, endpoints)];
    const others = cluster.client();
    const held = await others.lock('job', { ttlSeconds: 600 });
    const lease = await client.lease({ ttlSeconds: 30 });
    const waiting = client.lock('job', { lease });
    const observed = client.election('election').observe().next();
    const watch = client.watch('k');
    await Promise.all([watch.created, reader.status()]);
    await waitUntilQueued(client);
    cluster.partition([cut]);
    await others.put('k', '1');
    const read = reader.get('k');
    await others.election('election').campaign('me', { ttlSeconds: 600 });
    await held.unlock();
    assert.equal((await read)?.value, '1');
    assert.equal((await nextEvent(watch))?.kv.value, '1');
    assert.equal((await observed).value?.value, 'me');
    const lock = await waiting;
    await delay(lease.ttlSeconds * 1000);
    assert.equal(lock.lost.aborted, false);
    assert.notEqual(await others.get(lock.key), undefined);
  });
});
