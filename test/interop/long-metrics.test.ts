/**
 * Compares /metrics with a real etcd after the same workload. kvorum must export every metric of etcd with the same
 * name, type, labels and buckets. Counters that depend only on the workload must have the same value.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { ask, type CallName, calls } from '../support/calls.js';
import { runCommand } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { type Exposition, scrape } from '../support/exposition.js';
import { GrpcClient } from '../support/grpc-client.js';
import { encodeMessage } from '../support/messages.js';
import { requirePeer } from '../support/peers.js';
import { startSubject, startSubjects } from '../support/subject.js';
import { NO_ELECTIONS_FLAGS } from '../support/timeouts.js';
import { eventually, withDeadline } from '../support/wait.js';
import { generateRequest, LEASE } from './random-requests.js';

/** The metrics of etcd that kvorum does not export, with the reason. */
const OMITTED_METRICS: readonly (readonly [names: RegExp, reason: string])[] = [
  [/^go_/, 'there is no Go runtime; nodejs_* describes the Node.js runtime'],
  [/^promhttp_/, "the handler is not Go's; kvorum_scrape_duration_seconds measures the cost of a scrape"],
];

/** The series whose values depend on more than the requests. All others must be equal. */
const UNCOMPARED_SERIES: readonly (readonly [series: RegExp, reason: string])[] = [
  [/seconds_(bucket|sum)/, 'durations'],
  [/^etcd_server_slow_(apply|read_indexes)_total/, 'they count durations above a threshold'],
  [/db_compaction_last/, 'the time of day'],
  [/^(process|os)_/, 'resources of the process'],
  [/^etcd_(server_(id|version|go_version)|network_known_peers)\{/, 'the labels identify the server'],
  [/backend_commit|^etcd_disk_wal|^etcd_mvcc_db_|index_compaction_pause|hash_rev/, 'the storage engines differ'],
  [/^etcd_debugging_store_/, 'there is no v2 store'],
  [/^etcd_mvcc_(range|txn)_total|^etcd_server_range_duration/, 'etcd also counts its internal reads'],
  [/^etcd_server_proposals_(applied|committed)/, 'kvorum rejects a MemberUpdate with invalid URLs without an entry'],
  [
    /^etcd_debugging_lease_renewed_total/,
    "etcd's Lock starts and cancels a keep-alive, which sometimes renews the lease",
  ],
  [/client_grpc_sent_bytes/, 'responses contain IDs, URLs and sizes'],
  [/op="(unknown|AuthStatus)"/, 'etcd has no label for AuthStatus'],
  [/learner_promote_failures/, "the label is the client's error, and in etcd an internal one"],
  [
    /^grpc_server_msg_sent.*"unary"|^grpc_server_msg_received.*"LeaseKeepAlive"/,
    'etcd counts an error or the end of a stream as a message',
  ],
];

/** `ask` cancels a stream at a moment that differs between servers. etcd's Campaign makes one more Range request. */
const SKIPPED_CALLS: readonly CallName[] = ['Observe', 'Snapshot', 'Watch', 'Campaign'];
const ROUNDS = 6;

/** Makes random valid and invalid calls of every kind, raises and clears an alarm, and watches. */
async function runProgram(t: TestContext, endpoint: string): Promise<void> {
  const grpc = await GrpcClient.connect(endpoint);
  t.after(() => grpc.close());
  const prng = new Prng(1);
  for (let round = 0; round < ROUNDS; round += 1) {
    await ask(grpc, 'LeaseGrant', { ID: LEASE, TTL: 3600n });
    for (let at = 0; at < 12; at += 1) await ask(grpc, 'Put', { key: Buffer.from(`k${at}`), value: Buffer.from('v') });
    await ask(grpc, 'RangeStream', { key: Buffer.from('k'), range_end: Buffer.from('l') });
    for (const call of calls.keys())
      if (!SKIPPED_CALLS.includes(call)) await ask(grpc, call, generateRequest(prng, call));
  }
  for (const action of [1, 2]) await ask(grpc, 'Alarm', { action, memberID: 7n, alarm: 1 });
  const watch = grpc.stream('/etcdserverpb.Watch/Watch');
  watch.send(encodeMessage('WatchRequest', { create_request: { key: Buffer.from('k') } }));
  await withDeadline(watch.next(), 'the creation of the watch');
  await ask(grpc, 'Put', { key: Buffer.from('k') });
  await withDeadline(watch.next(), 'the event');
  for (const path of ['health', 'livez', 'readyz']) await (await fetch(`http://${endpoint}/${path}`)).text();
  await ask(grpc, 'Alarm', { action: 1, memberID: 8n, alarm: 2 });
}

/** Renews a lease twice and an unknown lease once. Returns the server's count of renewals. */
async function countRenewals(t: TestContext, endpoint: string): Promise<number | undefined> {
  const grpc = await GrpcClient.connect(endpoint);
  t.after(() => grpc.close());
  await ask(grpc, 'LeaseGrant', { ID: LEASE, TTL: 3600n });
  for (const ID of [LEASE, LEASE + 1n, LEASE]) await ask(grpc, 'LeaseKeepAlive', { ID });
  await ask(grpc, 'LeaseRevoke', { ID: LEASE });
  const name = 'etcd_debugging_lease_renewed_total';
  return (await scrape(`http://${endpoint}`)).families.get(name)?.series.get(name);
}

/** Returns the compared values of a family, by series with sorted labels. */
function readValues(exposition: Exposition, name: string): Map<string, number> {
  const sortLabels = (series: string) => series.replace(/(?<=\{).*(?=\})/, labels => labels.split(',').sort().join());
  const all = [...(exposition.families.get(name)?.series ?? [])].map(
    ([series, value]) => [sortLabels(series), value] as const,
  );
  return new Map(all.filter(([series]) => !UNCOMPARED_SERIES.some(([pattern]) => pattern.test(series))));
}

function* findDifferences(theirs: Exposition, ours: Exposition): Generator<string> {
  for (const [name, { type }] of theirs.families) {
    if (OMITTED_METRICS.some(([names]) => names.test(name))) continue;
    const family = ours.families.get(name);
    if (family?.type !== type) yield `${name} is a ${family?.type}, not a ${type}`;
    else if (family.series.size > 0 && ours.shape(name) !== theirs.shape(name)) {
      yield `${name} is labeled ${ours.shape(name)}, not ${theirs.shape(name)}`;
    }
    const expected = readValues(theirs, name);
    const actual = readValues(ours, name);
    for (const series of new Set([...expected.keys(), ...actual.keys()])) {
      const value = expected.get(series) ?? 0;
      if (actual.get(series) !== value) yield `${series} is ${actual.get(series)}, not ${value}`;
    }
  }
}

test('/metrics has the names, labels and values of etcd after the same requests', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const flags = [
    '--metrics=extensive',
    '--bcrypt-cost=4',
    '--feature-gates=FastLeaseKeepAlive=false,PriorityRequest=true',
  ];
  const subjects = await startSubjects(['etcd', 'kvorum'], { members: 1, flags });
  t.after(() => Promise.all(subjects.map(subject => subject.stop())));
  const [etcd, kvorum] = subjects.map(({ endpoints }) => endpoints[0]) as [string, string];
  // Before the first Lock call, etcd's count of renewals depends only on the requests.
  assert.deepEqual([await countRenewals(t, etcd), await countRenewals(t, kvorum)], [2, 2]);
  await Promise.all([runProgram(t, etcd), runProgram(t, kvorum)]);
  const compare = async () => [...findDifferences(await scrape(`http://${etcd}`), await scrape(`http://${kvorum}`))];
  // kvorum updates its gauges within a tick.
  await eventually(compare, ({ length }) => length === 0);
});

test("promtool reports no problems except in etcd's own metric names", async t => {
  const promtool = requirePeer(t, 'promtool');
  if (promtool === undefined) return;
  const kvorum = await startSubject('kvorum', {
    members: 3,
    kvorumFlags: ['--metrics', 'extensive', ...NO_ELECTIONS_FLAGS],
  });
  t.after(() => kvorum.stop());
  await runProgram(t, kvorum.endpoints[0] as string);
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
