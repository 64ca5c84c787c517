/**
 * Opens the files that 0.7.0 (commit daa43830) has written. Never rewrite the sample or its expected content.
 *
 *     snapshot.db                 snapshot save, at revision 10
 *     export.yaml, export.json    export, at the same revision
 *     kvorum.data/                three members in format 2, killed with SIGKILL after the put of `last`
 *     backups/                    the periodic backup that the data directory lists
 *     baseline.json               bench put --rate 200 --total 40 --val-size 16,300, at another cluster
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, type TestContext, test } from 'node:test';
import type { Cluster, EtcdClient, KeyValue } from 'kvorum';
import { readEarlierReport } from '../../../src/cli/bench/baseline/read.js';
import { render } from '../../cli/bench/outputs.js';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { eventually } from '../../support/wait.js';
import { unpackSample } from './samples.js';

/** Keys and values have one character per byte. */
type Row = readonly [key: string, value: string, created: number, modified: number, version: number, lease: bigint];

const SAVED: readonly Row[] = [
  ['config/json', '{"port":8080}', 6, 6, 1, 0n],
  ['config/lines', 'a=1\r\nb=\xc3\xa9\n', 6, 6, 1, 0n],
  ['config/name', 'second', 2, 4, 2, 0n],
  ['empty', '', 8, 8, 1, 0n],
  ['k'.repeat(3_000), 'v'.repeat(5_000), 9, 9, 1, 0n],
  ['leased', 'held', 10, 10, 1, 77n],
  ['\xff\0', '\x1f\x8b\0', 7, 7, 1, 0n],
];
const AFTER_KILL = SAVED.toSpliced(5, 0, ['last', 'before the kill', 11, 11, 1, 0n]);
/** The keys at the compacted revision. */
const OLDEST: readonly Row[] = [
  ['config/name', 'first', 2, 2, 1, 0n],
  ['deleted', 'gone', 3, 3, 1, 0n],
];

let directory = '';

beforeEach(t => {
  directory = temporaryDirectory(t as TestContext);
  unpackSample('release-0.7.0', directory);
});

const toText = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

function toRow({ keyBytes, valueBytes, createRevision, modRevision, version, lease }: KeyValue): Row {
  return [toText(keyBytes), toText(valueBytes), createRevision, modRevision, version, lease];
}

/** Asserts that each revision since the compaction has exactly the keys that `rows` and `OLDEST` imply. */
async function assertHistory(client: EtcdClient, rows: readonly Row[]): Promise<void> {
  const latest = Math.max(...rows.map(([, , , modified]) => modified));
  assert.equal((await client.getAll({ prefix: '' })).revision, latest);
  await assert.rejects(client.get('deleted', { revision: 2 }), { name: 'CompactedError' });
  for (let revision = 3; revision <= latest; revision += 1) {
    const current = rows.filter(([, , , modified]) => modified <= revision);
    // Revision 4 has replaced the first of the oldest keys, and revision 5 has deleted the second.
    const expected = [...current, ...OLDEST.slice(revision - 3)];
    assert.deepEqual((await client.getAll({ prefix: '' }, { revision })).kvs.map(toRow), expected, `${revision}`);
  }
}

async function assertContent(cluster: Cluster, rows: readonly Row[]): Promise<void> {
  for (const member of cluster.members) await assertHistory(cluster.client({ member }), rows);
  const client = cluster.client();
  const ids = (await client.leases()).sort();
  const leases = await Promise.all(ids.map(id => client.leaseTimeToLive(id, { keys: true })));
  assert.deepEqual(
    leases.map((lease, at) => [ids[at], lease?.grantedTtlSeconds, lease?.keys]),
    [
      [77n, 86_400, ['leased']],
      [78n, 3_600, []],
    ],
  );
  const { auth, user, role } = client;
  assert.equal((await auth.status()).enabled, true);
  assert.deepEqual(await user.list(), ['alice', 'root']);
  assert.deepEqual([await user.get('alice'), await user.get('root')], [['reader'], ['root']]);
  assert.deepEqual(await role.list(), ['reader', 'root']);
  const permissions = await role.get('reader');
  assert.deepEqual(
    permissions.map(({ type, keyBytes, rangeEndBytes }) => [type, toText(keyBytes), toText(rangeEndBytes)]),
    [['read', 'config/', 'config0']],
  );
  assert.ok(await auth.authenticate('alice', 'wonderland'));
  assert.ok(await auth.authenticate('root', 'secret'));
}

test('a data directory of 0.7.0 opens after a kill with its history, leases, users and members', async t => {
  for (let start = 1; start <= 2; start += 1) {
    const cluster = await startTestCluster(t, { dataDir: join(directory, 'kvorum.data') });
    await assertContent(cluster, AFTER_KILL);
    assert.deepEqual(
      cluster.members.map(({ name, id, damage }) => [name, BigInt(`0x${id}`), damage]),
      [
        ['m1', 15985099378392235387n, undefined],
        ['m2', 11417610130673999598n, undefined],
        ['m3', 443629905751424238n, undefined],
      ],
    );
    await cluster.close();
  }
});

test('a data directory of 0.7.0 rotates the backup in its list', async t => {
  const backupDir = join(directory, 'backups');
  const [listed = assert.fail('the sample has no backup')] = readdirSync(backupDir);
  const dataDir = join(directory, 'kvorum.data');
  await startTestCluster(t, { dataDir, backupDir, backupIntervalMs: 1_000, backupRetention: 1 });
  await eventually(() => !readdirSync(backupDir).includes(listed));
});

test('a snapshot of 0.7.0 is restored with its history, leases and users', async t => {
  await assertContent(await startTestCluster(t, { members: 1, fromSnapshot: join(directory, 'snapshot.db') }), SAVED);
});

for (const name of ['export.yaml', 'export.json']) {
  test(`${name} of 0.7.0 is imported with every byte of its keys and values`, async t => {
    const cluster = await startTestCluster(t, { members: 1, initialKeys: join(directory, name) });
    const { kvs } = await cluster.client().getAll({ prefix: '' });
    assert.deepEqual(
      kvs.map(kv => toRow(kv).slice(0, 2)),
      SAVED.filter(([key]) => key !== 'leased').map(row => row.slice(0, 2)),
    );
  });
}

test('a report of 0.7.0 is a baseline for every figure of its rows', () => {
  const earlier = readEarlierReport(join(directory, 'baseline.json'));
  const args = ['put', '--rate', '200', '--total', '40', '--val-size', '16,300'];
  const { kvorum, figures = [], unmatchedRows } = render(args, () => ({}), { earlier }).report.baseline ?? {};
  assert.deepEqual([kvorum, unmatchedRows], ['0.7.0', []]);
  assert.deepEqual(
    figures.map(figure => [figure.statistic, figure.earlier]),
    [
      ['throughput', 203],
      ['p50', 2.62],
      ['p99', 14.6],
      ['throughput', 203],
      ['p50', 2.37],
      ['p99', 4.16],
    ],
  );
});
