/**
 * Compares /metrics with a real etcd after the same workload. kvorum must export every metric of etcd with the same
 * name, type, labels and buckets. Counters that depend only on the workload must have the same value.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect } from 'kvorum';
import { runCommand } from '../support/command.js';
import { type EtcdVersion, requireEtcd, startEtcd } from '../support/etcd.js';
import { type Exposition, scrape } from '../support/exposition.js';
import { requirePeer } from '../support/peers.js';
import { startSubject } from '../support/subject.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

/** The metrics of etcd that kvorum does not export, with the reason. */
const OMITTED_METRICS: readonly (readonly [names: RegExp, reason: string])[] = [
  [/^go_/, 'there is no Go runtime; nodejs_* describes the Node.js runtime'],
  [/^promhttp_/, "the handler is not Go's; kvorum_scrape_duration_seconds measures the cost of a scrape"],
];

/** The series whose values depend only on the workload. */
const DETERMINISTIC_SERIES = [
  'etcd_mvcc_put_total',
  'etcd_mvcc_delete_total',
  'etcd_debugging_mvcc_total_put_size_in_bytes',
  'etcd_debugging_mvcc_keys_total',
  'etcd_debugging_lease_granted_total',
  'etcd_debugging_lease_revoked_total',
  'etcd_server_has_leader',
  'etcd_server_is_leader',
  'etcd_server_leader_changes_seen_total',
  'etcd_server_proposals_pending',
  'etcd_server_proposals_failed_total',
  ...['started', 'msg_received', 'msg_sent'].flatMap(what =>
    ['Put', 'Range', 'DeleteRange', 'Txn'].map(
      method => `grpc_server_${what}_total{grpc_method="${method}",grpc_service="etcdserverpb.KV",grpc_type="unary"}`,
    ),
  ),
  ...['LeaseGrant', 'LeaseRevoke'].flatMap(method =>
    ['OK', 'NotFound'].map(
      code =>
        `grpc_server_handled_total{grpc_code="${code}",grpc_method="${method}",grpc_service="etcdserverpb.Lease",grpc_type="unary"}`,
    ),
  ),
];

const PUTS = 20;

async function runProgram(endpoint: string): Promise<Exposition> {
  const client = connect({ endpoints: endpoint });
  for (let at = 0; at < PUTS; at += 1) await client.put(`key-${at}`, 'value');
  await client.get('key-1');
  await client.delete('key-2');
  await client.delete('nothing');
  await client.txn({
    success: [
      { put: 'key-3', value: 'a' },
      { put: 'key-4', value: 'b' },
    ],
  });
  const lease = await client.lease({ ttlSeconds: 60 });
  await lease.revoke();
  const response = await fetch(`http://${endpoint}/health`);
  assert.equal(response.status, 200);
  await response.text();
  await client.close();
  // kvorum updates its gauges within a tick.
  const read = () => scrape(`http://${endpoint}`);
  await eventually(
    async () => valueIn(await read(), 'etcd_debugging_mvcc_keys_total'),
    keys => keys === PUTS - 1,
  );
  return await read();
}

function valueIn(exposition: Exposition, series: string): number | undefined {
  return exposition.families.get(series.split('{')[0] as string)?.series.get(series);
}

async function compare(t: TestContext, version: EtcdVersion): Promise<void> {
  if ((await requireEtcd(t, version)) === undefined) return;
  const etcd = await startEtcd({ members: 1, version, flags: ['--metrics', 'extensive'] });
  t.after(() => etcd.stop());
  const kvorum = await startSubject('kvorum', { members: 1, kvorumFlags: ['--metrics', 'extensive'] });
  t.after(() => kvorum.stop());
  const theirs = await runProgram(etcd.endpoints[0] as string);
  const ours = await runProgram(kvorum.endpoints[0] as string);
  const differences: string[] = [];
  for (const [name, { type }] of theirs.families) {
    if (OMITTED_METRICS.some(([names]) => names.test(name))) continue;
    const family = ours.families.get(name);
    if (family === undefined) differences.push(`${name} is missing`);
    else if (family.type !== type) differences.push(`${name} is a ${family.type}, not a ${type}`);
    else if (family.series.size > 0 && ours.shape(name) !== theirs.shape(name)) {
      differences.push(`${name} is labeled ${ours.shape(name)}, not ${theirs.shape(name)}`);
    }
  }
  assert.deepEqual(differences, []);
  for (const series of DETERMINISTIC_SERIES) {
    const expected = valueIn(theirs, series);
    // Some are newer than etcd 3.4.
    if (expected !== undefined) assert.equal(valueIn(ours, series), expected, series);
  }
  const grpcSeries = (of: Exposition) => [...(of.families.get('grpc_server_handled_total')?.series.keys() ?? [])];
  const known = new Set(grpcSeries(ours));
  assert.deepEqual(
    grpcSeries(theirs).filter(series => !known.has(series)),
    [],
  );
}

test('/metrics has every metric of etcd 3.4', t => compare(t, '3.4'));
test('/metrics has every metric of etcd 3.5', t => compare(t, '3.5'));

test("promtool reports no problems except in etcd's own metric names", async t => {
  const promtool = requirePeer(t, 'promtool');
  if (promtool === undefined) return;
  const kvorum = await startSubject('kvorum', {
    members: 3,
    kvorumFlags: ['--metrics', 'extensive', ...NO_ELECTIONS_FLAGS],
  });
  t.after(() => kvorum.stop());
  await runProgram(kvorum.endpoints[0] as string);
  for (const endpoint of kvorum.endpoints) {
    const input: string = await (await fetch(`http://${endpoint}/metrics`)).text();
    const found: string[] = (await lint(promtool, input)).filter(line => !/^etcd_/.test(line));
    assert.deepEqual(found, []);
  }
});

/** Returns promtool's findings, one per line. It exits with an error if there are any. */
async function lint(promtool: string, input: string): Promise<string[]> {
  const { code, stdout, stderr } = await runCommand(promtool, ['check', 'metrics'], { input });
  return code === 0 ? [] : `${stdout}${stderr}`.split('\n').filter(line => line !== '');
}
