/**
 * The metrics of a running cluster match the work that it has done.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { type ClusterMember, type ClusterOptions, connect } from 'kvorum';
import { decode } from '../../../src/wire/schema.js';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { type Exposition, scrape } from '../../support/exposition.js';
import { GrpcClient } from '../../support/grpc-client.js';
import { eventually } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';
import { waitForMetric } from './wait.js';

function kv(name: string, method: string, code?: string): string {
  const labels = `grpc_method="${method}",grpc_service="etcdserverpb.KV",grpc_type="unary"`;
  return `grpc_server_${name}_total{${code === undefined ? '' : `grpc_code="${code}",`}${labels}}`;
}

const DURATION_OF_PUTS = 'etcd_server_apply_duration_seconds_count{op="Put",success="true",version="v3"}';

test('the labels of every series are sorted by name, with le last', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const { families } = await scrape(cluster.members[0]!.endpoint);
  assert.ok(families.has('nodejs_version_info'));
  for (const series of [...families.values()].flatMap(family => [...family.series.keys()])) {
    const names = series.match(/\w+(?==")/g) ?? [];
    const sorted = names.filter(name => name !== 'le').sort();
    assert.deepEqual(names, series.includes('_bucket{') ? [...sorted, 'le'] : sorted, series);
  }
});

test('calls, writes and proposals are counted once, on the right members', async t => {
  const { members } = await startTestCluster(t, { ...ONE_THREAD, metrics: 'extensive' });
  const [called, ...others] = members as [ClusterMember, ...ClusterMember[]];
  const client = connect({ endpoints: called.endpoint });
  const puts = 50;
  await Promise.all(Array.from({ length: puts }, (_, at) => client.put(`k${at}`, 'v')));
  await client.get('k1');
  await assert.rejects(client.put('', 'v'));
  await client.close();

  const found = await scrape(called.endpoint);
  assert.equal(found.value(kv('started', 'Put')), puts + 1);
  assert.equal(found.value(kv('handled', 'Put', 'OK')), puts);
  assert.equal(found.value(kv('handled', 'Put', 'InvalidArgument')), 1);
  assert.equal(found.value(kv('handled', 'Put', 'Unavailable')), 0);
  assert.equal(found.value(kv('msg_sent', 'Put')), puts);
  assert.equal(
    found.value(
      'grpc_server_handling_seconds_count{grpc_method="Range",grpc_service="etcdserverpb.KV",grpc_type="unary"}',
    ),
    1,
  );
  assert.equal(found.value('kvorum_request_fine_seconds_count{method="KV/Put"}'), puts + 1);
  assert.equal(found.value('etcd_mvcc_put_total'), puts);
  assert.equal(found.value(DURATION_OF_PUTS), puts);
  assert.equal(found.value('etcd_mvcc_range_total'), 1);
  assert.equal(found.value('etcd_server_range_duration_seconds_count{success="true"}'), 1);
  const responded = (type: string): number =>
    found.value(`etcd_server_request_duration_seconds_count{success="true",type="${type}"}`);
  assert.deepEqual(['Put', 'Range'].map(responded), [puts, 1]);
  assert.equal(found.value('etcd_server_proposals_pending'), 0);
  const applied = found.value('etcd_server_proposals_applied_total');
  for (const other of others) {
    const theirs = await waitForMetric(other, 'etcd_server_proposals_applied_total', value => value === applied);
    assert.equal(theirs.value('etcd_mvcc_put_total'), puts);
    assert.equal(theirs.value(kv('started', 'Put')), 0);
    assert.equal(theirs.sum('etcd_server_has_leader'), 1);
  }
  const leading = await Promise.all(
    members.map(async ({ endpoint }) => (await scrape(endpoint)).value('etcd_server_is_leader')),
  );
  assert.deepEqual(leading.sort(), [0, 0, 1]);
});

test('byte counters match message sizes, and peers receive what was sent', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const [first, second] = cluster.members as [ClusterMember, ClusterMember];
  // Two followers exchange few messages.
  await cluster.moveLeader(second);
  await waitUntilSettled(cluster);
  const before = await scrape(first.endpoint);
  const client = await GrpcClient.connect(new URL(first.endpoint).host);
  const request = Buffer.from('0a016b120176', 'hex');
  const { messages } = await client.unary('/etcdserverpb.KV/Put', request);
  await client.close();
  const sentName = `etcd_network_peer_sent_bytes_total{To="${second.id}"}`;
  const found = await waitForMetric(first, sentName, value => value > 0);
  const increase = (name: string): number => found.value(name) - before.value(name);
  assert.equal(increase('etcd_network_client_grpc_received_bytes_total'), request.length);
  assert.equal(increase('etcd_network_client_grpc_sent_bytes_total'), messages[0]?.length);
  const sent = found.value(sentName);
  const received = `etcd_network_peer_received_bytes_total{From="${first.id}"}`;
  await waitForMetric(second, received, value => value >= sent);
  const active = `etcd_network_active_peers{Local="${first.id}",Remote="${second.id}"}`;
  await waitForMetric(first, active, value => value === 1);
  const roundTrips = `etcd_network_peer_round_trip_time_seconds_count{To="${second.id}"}`;
  await waitForMetric(first, roundTrips, value => value > 0);
});

test('watch responses are timed by type', async t => {
  const { members } = await startTestCluster(t, { members: 1 });
  const [called] = members as [ClusterMember];
  const client = connect({ endpoints: called.endpoint });
  const watches = [client.watch('k'), client.watch('k'), client.watch({ prefix: 'k' })];
  for (const watch of watches) await watch.created;
  await client.txn({ success: [{ put: 'k', value: '1' }] });
  for (const watch of watches) for await (const _ of watch) break;
  client.close();
  const sum = (found: Exposition, what: string): number =>
    found.value(`etcd_debugging_server_watch_send_loop_${what}_duration_seconds_count`);
  const found = await scrape(called.endpoint);
  assert.equal(sum(found, 'watch_stream'), watches.length);
  assert.ok(sum(found, 'control_stream') >= watches.length);
  assert.equal(sum(found, 'progress'), 0);
  const each = 'etcd_debugging_server_watch_send_loop_watch_stream_duration_per_event_seconds_count';
  assert.equal(found.value(each), watches.length);
});

test('a stop of the leader counts as one leader change on the others; the returning member starts at 0', async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const { members } = cluster;
  const leader = cluster.leader() as ClusterMember;
  const others = members.filter(member => member !== leader);
  await cluster.client().put('k', 'v');
  const changes = 'etcd_server_leader_changes_seen_total';
  const before = await Promise.all(others.map(async ({ endpoint }) => (await scrape(endpoint)).value(changes)));
  await waitUntilSettled(cluster);
  await leader.stop();
  for (const [at, other] of others.entries()) {
    const lost = `etcd_network_disconnected_peers_total{Local="${other.id}",Remote="${leader.id}"}`;
    await waitForMetric(other, changes, value => value === (before[at] as number) + 1);
    await waitForMetric(other, 'etcd_server_has_leader', value => value === 1);
    // Peer activity is published on the next tick.
    const scraped = await waitForMetric(other, lost, value => value > 0);
    assert.equal(scraped.value(lost), 1);
  }
  await leader.start();
  const found = await scrape(leader.endpoint);
  assert.equal(found.value(changes), 1);
  assert.equal(found.value('kvorum_member_starts_total'), 2);
});

test('the size of the store equals that in Status', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const [member] = cluster.members as [ClusterMember];
  const client = await GrpcClient.connect(new URL(member.endpoint).host);
  for (let at = 0; at < 100; at += 1) await cluster.client().put(`k${at}`, 'v'.repeat(1_000));
  const readSizes = async () => {
    const { messages } = await client.unary('/etcdserverpb.Maintenance/Status', new Uint8Array());
    const { dbSize, dbSizeInUse, dbSizeQuota } = decode('etcdserverpb.StatusResponse', messages[0] as Uint8Array);
    const found = await scrape(member.endpoint);
    assert.equal(found.value('etcd_server_quota_backend_bytes'), Number(dbSizeQuota));
    const size = found.value('etcd_mvcc_db_total_size_in_bytes');
    const inUse = found.value('etcd_mvcc_db_total_size_in_use_in_bytes');
    return { metrics: [size, inUse], status: [Number(dbSize), Number(dbSizeInUse)] };
  };
  await eventually(
    readSizes,
    ({ metrics, status }) => (metrics[0] as number) > 100_000 && isDeepStrictEqual(metrics, status),
  );
  await client.close();
});

test('a metrics URL serves only metrics and health checks', async t => {
  const urls = ['http://127.0.0.1:0', 'http://127.0.0.1:0', 'http://127.0.0.1:0'];
  const { members } = await startTestCluster(t, { ...ONE_THREAD, listenMetricsUrls: urls });
  for (const { metricsUrl, id } of members) {
    const found = await scrape(metricsUrl as string);
    assert.equal(found.value(`etcd_server_id{server_id="${id}"}`), 1);
    assert.equal(found.families.has('grpc_server_handling_seconds'), false);
    const statuses = await Promise.all(
      ['/health', '/livez', '/readyz', '/version', '/v3/kv/range'].map(async path => {
        const response = await fetch(`${metricsUrl}${path}`);
        await response.text();
        return response.status;
      }),
    );
    assert.deepEqual(statuses, [200, 200, 200, 404, 404]);
  }
});

test('call latency is measured with default options, and its series exist before the first call', async t => {
  const [member] = (await startTestCluster(t, { members: 1 })).members as [ClusterMember];
  const count = async () => (await scrape(member.endpoint)).value('kvorum_request_fine_seconds_count{method="KV/Put"}');
  assert.equal(await count(), 0);
  const response = await fetch(`${member.endpoint}/v3/kv/put`, { method: 'POST', body: '{"key":"aw=="}' });
  await response.text();
  assert.equal(await count(), 1);
});

test('a member reports fsync as enabled only with a data directory and without unsafeNoFsync', async t => {
  const reported = async (options: ClusterOptions) => {
    const { endpoints } = await startTestCluster(t, { members: 1, ...options });
    return (await scrape(endpoints[0]!)).value('kvorum_member_fsync_enabled');
  };
  assert.equal(await reported({ dataDir: temporaryDirectory(t) }), 1);
  assert.equal(await reported({ dataDir: temporaryDirectory(t), unsafeNoFsync: true }), 0);
  assert.equal(await reported({ ephemeral: true }), 0);
});

test('JSON gateway requests are counted as gRPC calls', async t => {
  const [member] = (await startTestCluster(t, { members: 1 })).members as [ClusterMember];
  const body = JSON.stringify({ key: 'aw==', value: 'dg==' });
  const response = await fetch(`${member.endpoint}/v3/kv/put`, { method: 'POST', body });
  assert.equal(response.status, 200);
  await response.text();
  const found = await scrape(member.endpoint);
  assert.equal(found.value(kv('handled', 'Put', 'OK')), 1);
  assert.equal(found.value(kv('msg_received', 'Put')), 1);
  assert.equal(found.value('etcd_network_client_grpc_received_bytes_total'), 6);
});
