/** The faults that a client meets in production, with the default timeouts of client and server. */
import assert from 'node:assert/strict';
import { subscribe } from 'node:diagnostics_channel';
import { describe, test } from 'node:test';
import { connect, GrpcCode } from 'kvorum';
import { Method } from '../../src/wire/methods.js';
import { encode } from '../../src/wire/schema.js';
import { startRelay } from '../support/relay.js';
import { suspendProcess } from '../support/suspend.js';
import { eventually, eventuallyResolves } from '../support/wait.js';
import { connectTestClient, startTestEtcd } from './servers.js';

/** The endpoints that any client has left. */
const failovers: string[] = [];
subscribe('kvorum:client:failover', message => failovers.push((message as { from: string }).from));

async function readSentBytes(endpoint: string): Promise<number> {
  const metrics = await (await fetch(`http://${endpoint}/metrics`)).text();
  return Number(/^etcd_network_client_grpc_sent_bytes_total (\S+)/m.exec(metrics)?.[1]);
}

for (const version of ['3.4', '3.7'] as const) {
  describe(`etcd ${version}`, { concurrency: true }, () => {
    test('a mirror resumes after a restart of its server, and downloads one pair of its range', async t => {
      const etcd = await startTestEtcd(t, { members: 1, version });
      if (etcd === undefined) return;
      const client = connectTestClient(t, etcd.endpoints);
      await Promise.all(Array.from({ length: 500 }, (_, index) => client.put(`flags/${index}`, 'x'.repeat(1_000))));
      using mirror = await client.mirror({ prefix: 'flags/' });
      assert.ok((await readSentBytes(etcd.endpoints[0]!)) > 500_000);
      await etcd.kill(0);
      await eventually(() => !mirror.isConnected, Boolean);
      await etcd.restart(0);
      await client.put('flags/new', '');
      await mirror.sync();
      assert.equal(mirror.size, 501);
      assert.ok((await readSentBytes(etcd.endpoints[0]!)) < 50_000);
    });

    test('a call that waits at a healthy member times out without a failover, also for a restricted user', async t => {
      const etcd = await startTestEtcd(t, { members: 1, version });
      if (etcd === undefined) return;
      const root = connectTestClient(t, etcd.endpoints, { username: 'root', password: 'secret' });
      await root.role.add('jobs');
      await root.role.grantPermission('jobs', { prefix: 'job' }, 'readwrite');
      for (const [name, role] of Object.entries({ root: 'root', worker: 'jobs' })) {
        await root.user.add(name, 'secret');
        await root.user.grantRole(name, role);
      }
      await root.auth.enable();
      const client = connectTestClient(t, etcd.endpoints, { username: 'worker', password: 'secret' });
      using mirror = await client.mirror({ prefix: 'jobs/' });
      await using _lock = await root.lock('job', { ttlSeconds: 600 });
      // Only the Lock service has a request that a healthy server holds.
      const request = encode('v3lockpb.LockRequest', {
        name: Buffer.from('job'),
        lease: (await client.leaseGrant({ ttlSeconds: 600 })).id,
      });
      const timedOut = { code: GrpcCode.DeadlineExceeded, method: 'Lock', outcome: 'unknown' };
      await assert.rejects(client.channel.unary(Method.Lock, request, { timeoutMs: 8_000 }), timedOut);
      await mirror.sync();
      assert.ok(!failovers.includes(etcd.endpoints[0]!));
    });

    test('a read succeeds after a NAT has dropped its connection', async t => {
      const etcd = await startTestEtcd(t, { members: 1, version });
      if (etcd === undefined) return;
      const relay = await startRelay(t, etcd.endpoints[0]!);
      using client = connect({ endpoints: relay.endpoint });
      await eventuallyResolves(() => client.put('a', '1'));
      const { connections } = relay;
      relay.dropResponses();
      assert.equal((await client.get('a'))?.value, '1');
      assert.ok(relay.connections > connections);
    });

    test('without a quorum, calls time out and fail over, and a mirror shows that it is stale', async t => {
      const etcd = await startTestEtcd(t, { members: 3, version });
      if (etcd === undefined) return;
      const [endpoint] = etcd.endpoints as [string];
      using mirror = await connectTestClient(t, endpoint).mirror({ prefix: 'flags/' });
      const loadedAt = mirror.confirmedAt;
      const client = connectTestClient(t, endpoint, { timeoutMs: 1_500 });
      await eventuallyResolves(() => client.put('elsewhere', ''));
      await eventually(() => mirror.confirmedAt > loadedAt, Boolean);
      for (const { pid } of etcd.members.slice(1)) await suspendProcess(pid);
      const stoppedAt = Date.now();
      const timedOut = { code: GrpcCode.DeadlineExceeded, endpoint };
      await assert.rejects(client.get('a'), { ...timedOut, method: 'Range' });
      assert.ok(failovers.includes(endpoint));
      await assert.rejects(client.mirror('a'), timedOut);
      await eventually(() => !mirror.isConnected, Boolean);
      assert.ok(mirror.confirmedAt <= stoppedAt);
      for (const { pid } of etcd.members.slice(1)) process.kill(pid, 'SIGCONT');
      await eventually(() => mirror.isConnected && mirror.confirmedAt > stoppedAt, Boolean);
    });
  });
}
