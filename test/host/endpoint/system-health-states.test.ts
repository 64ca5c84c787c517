/**
 * Health checks on real members that have no leader, need a snapshot or are out of space. A blocked member is tested in
 * metrics/long-blocked.test.ts, and the exact responses in health.test.ts.
 */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { type ClusterMember, connect } from 'kvorum';
import { decode, encode } from '../../../src/wire/schema.js';
import { followerOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { scrape } from '../../support/exposition.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { call, clientFor, idOf } from '../maintenance/calls.js';
import { ONE_THREAD } from '../threads.js';

const HEALTHY = '200 {"health":"true","reason":""}';
const NO_LEADER = '503 {"health":"false","reason":"RAFT NO LEADER"}\n';

/** Fetches `path` from a member and returns `status body`. */
async function probe({ endpoint }: ClusterMember, path: string): Promise<string> {
  const response = await fetch(`${endpoint}${path}`);
  return `${response.status} ${await response.text()}`;
}

/** Uses metrics, because a health check could still wait for the previous leader. */
async function isLeaderless({ endpoint }: ClusterMember): Promise<boolean> {
  return (await scrape(endpoint)).value('etcd_server_has_leader') === 0;
}

/** Returns whether /readyz succeeds now. A leader change can make it fail. */
async function isReady(member: ClusterMember): Promise<boolean> {
  return (await probe(member, '/readyz')) === '200 ok\n';
}

const HEALTH_REQUEST = 'grpc.health.v1.HealthCheckRequest';

/** 1 SERVING, 2 NOT_SERVING, 3 SERVICE_UNKNOWN. */
function statusOf(message: Uint8Array): number {
  return decode('grpc.health.v1.HealthCheckResponse', message).status;
}

/** Returns the member's grpc.health.v1 status; 1 is SERVING. */
async function servingStatus(t: TestContext, member: ClusterMember): Promise<number> {
  const client = await clientFor(t, member);
  const { messages } = await client.unary(
    '/grpc.health.v1.Health/Check',
    encode('grpc.health.v1.HealthCheckRequest', {}),
  );
  return decode('grpc.health.v1.HealthCheckResponse', messages[0] as Uint8Array).status;
}

describe('health', () => {
  test('a member without a leader is live but not healthy or ready, until a leader returns', async t => {
    const cluster = await startTestCluster(t, { ...ONE_THREAD, ...FAST_ELECTIONS });
    const [left, ...others] = cluster.members as [ClusterMember, ClusterMember, ClusterMember];
    await cluster.client().put('k', 'v');
    for (const other of others) await other.kill();
    await eventually(() => isLeaderless(left));
    assert.equal(await probe(left, '/health'), NO_LEADER);
    assert.equal(await probe(left, '/health?serializable=true'), HEALTHY);
    assert.equal(await probe(left, '/livez'), '200 ok\n');
    assert.equal(await probe(left, '/readyz?exclude=linearizable_read'), '200 ok\n');
    assert.equal(await servingStatus(t, left), 1, 'as etcd');
    // Without a leader the check would time out; the new leader's first message ends it earlier.
    const askedMs = performance.now();
    const waiting = probe(left, '/readyz');
    await others[0].start();
    await eventually(() => cluster.leader());
    // On a slow machine the five seconds may be over first.
    const isInTime = performance.now() < askedMs + 3_000;
    const ended = isInTime ? 'leader changed' : '(leader changed|request timed out)';
    assert.match(await waiting, new RegExp(`^200 ok\n$|\n\\[-\\]linearizable_read failed: etcdserver: ${ended}\n`));
    await eventually(() => isReady(left));
    assert.equal(await probe(left, '/health'), HEALTHY);

    cluster.partition([left]);
    await eventually(() => isLeaderless(left));
    assert.equal(await probe(left, '/health'), NO_LEADER);
    assert.equal(await probe(left, '/livez'), '200 ok\n');
    cluster.heal();
    await eventually(() => isReady(left));
  });

  test('a member that needs a Raft snapshot is ready only after it has caught up', async t => {
    const cluster = await startTestCluster(t, {
      ...ONE_THREAD,
      snapshotCount: 50,
      snapshotCatchUpEntries: 5,
      // A member without a leader holds gRPC calls for two election timeouts after its start.
      ...FAST_ELECTIONS,
    });
    const behind = followerOf(cluster);
    const client = cluster.client();
    const local = async (): Promise<number> => {
      using remote = connect({ endpoints: behind.endpoint });
      return (await remote.getAll({ prefix: 'k' }, { serializable: true, countOnly: true })).count;
    };
    await client.put('k', 'old');
    await eventually(
      () => local(),
      value => value === 1,
    );
    await behind.stop();
    const keys = 200;
    await Promise.all(Array.from({ length: keys }, (_, at) => client.put(`k${at}`, 'x'.repeat(5_000))));
    cluster.partition([behind]);
    const started = behind.start();
    await eventually(
      () => probe(behind, '/livez').catch(String),
      response => response === '200 ok\n',
    );
    assert.equal(await local(), 1, 'its data is stale');
    assert.equal(await probe(behind, '/health'), NO_LEADER);
    const ready = eventually(() => isReady(behind)).then(local);
    cluster.heal();
    assert.equal(await ready, keys + 1);
    assert.equal(await probe(behind, '/health'), HEALTHY);
    await started;
    const received = await scrape(behind.endpoint);
    assert.equal(received.sum('etcd_network_snapshot_receive_success'), 1, 'by a snapshot');
  });

  test('members with a NOSPACE alarm are ready, but unhealthy unless it is excluded', async t => {
    const cluster = await startTestCluster(t, { ...ONE_THREAD, quotaBackendBytes: 1_000_000 });
    const fill = async (): Promise<void> => {
      for (let put = 0; put < 1_000; put += 1) await cluster.client().put('k', 'x'.repeat(100_000));
    };
    await assert.rejects(fill(), /database space exceeded/);
    for (const member of cluster.members) {
      await eventually(
        () => probe(member, '/health'),
        response => response !== HEALTHY,
      );
      assert.equal(await probe(member, '/health'), '503 {"health":"false","reason":"ALARM NOSPACE"}\n');
      assert.equal(await probe(member, '/health?exclude=NOSPACE'), HEALTHY);
      assert.equal(await probe(member, '/health?serializable=true&exclude=NOSPACE'), HEALTHY);
      assert.equal(await probe(member, '/livez'), '200 ok\n');
      assert.equal(await probe(member, '/readyz'), '200 ok\n');
      assert.equal(await servingStatus(t, member), 1);
    }
    const raised = (await scrape(cluster.endpoints[0] as string)).families.get('etcd_debugging_server_alarms');
    assert.deepEqual(new Set(raised?.series.values()), new Set([1]));
    const leader = await clientFor(t, leaderOf(cluster));
    for (const memberID of cluster.members.map(idOf))
      await call(leader, 'Maintenance/Alarm', { action: 2, memberID, alarm: 1 });
    for (const member of cluster.members)
      await eventually(
        () => probe(member, '/health'),
        response => response === HEALTHY,
      );
  });

  test('gRPC health reports NOT_SERVING during defragmentation only with the feature gate', async t => {
    for (const [stopGrpcServiceOnDefrag, statuses] of [
      [true, [1, 2, 1]],
      [false, [1]],
    ] as const) {
      const cluster = await startTestCluster(t, { members: 1, stopGrpcServiceOnDefrag });
      const [member] = cluster.members as [ClusterMember];
      const client = await clientFor(t, member);
      const watch = client.stream('/grpc.health.v1.Health/Watch');
      watch.send(encode(HEALTH_REQUEST, {}));
      const received = [statusOf((await watch.next()).value)];
      await call(client, 'Maintenance/Defragment');
      while (received.length < statuses.length) received.push(statusOf((await watch.next()).value));
      assert.equal(await servingStatus(t, member), 1);
      await member.stop();
      for await (const message of watch) received.push(statusOf(message));
      assert.deepEqual(received, statuses);
      const gate = `etcd_server_feature_enabled{name="StopGRPCServiceOnDefrag",stage="ALPHA"}`;
      await member.start();
      assert.equal((await scrape(member.endpoint)).value(gate), stopGrpcServiceOnDefrag ? 1 : 0);
    }
  });

  test('a canceled health watch frees its stream slot', async t => {
    const cluster = await startTestCluster(t, { members: 1, maxConcurrentStreams: 1 });
    const client = await clientFor(t, cluster.members[0] as ClusterMember);
    for (let round = 0; round < 5; round += 1) {
      const watch = client.stream('/grpc.health.v1.Health/Watch');
      watch.send(encode(HEALTH_REQUEST, { service: round === 4 ? 'unknown' : '' }));
      assert.equal(statusOf((await watch.next()).value), round === 4 ? 3 : 1);
      watch.cancel();
      await watch.status;
    }
  });
});
