/** The data directories of a cluster with one kvorum-etcd process for each member: damaged, restored and old ones. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startCluster } from 'kvorum';
import { memberCommand } from '../../../src/cli/member/command.js';
import { restoreCommand } from '../../../src/cli/snapshot/restore.js';
import { requireEtcd } from '../../support/etcd.js';
import { MemberProcesses } from '../../support/member-processes.js';
import { runSubcommand } from '../../support/subcommand.js';

const ALL = [0, 1, 2];

test('a damaged member exits with the remedy, and the last intact member recovers the others', async t => {
  const cluster = await MemberProcesses.create(t);
  await cluster.startAll(ALL);
  await cluster.call(0, client => client.put('greeting', 'hello'));
  await cluster.end([1], 'SIGTERM');
  rmSync(join(cluster.dataDir(1), 'n1'), { recursive: true });
  const lost = cluster.start(1);
  assert.match(await lost.waitForLine('failed to start etcd'), /the data of member n1 is gone.*kvorum member recover/);
  assert.equal((await lost.waitForExit()).code, 1);
  await assert.rejects(runSubcommand(memberCommand, 'replace', 'n1', '--data-dir', cluster.dataDir(1)), {
    code: 'KVORUM_DATA_DIR_MISMATCH',
  });

  await cluster.end([0, 2], 'SIGTERM');
  cluster.removeData(2);
  await runSubcommand(memberCommand, 'recover', ...ALL.map(at => `--data-dir=${cluster.dataDir(at)}`));
  await cluster.startAll([1, 2]);
  assert.equal(await cluster.read(2, 'greeting'), 'hello');
});

for (const server of ['etcd', 'kvorum']) {
  test(`${server}: members take the --name of each start, also a swapped, a duplicate and the default one`, async t => {
    const etcd = server === 'etcd' ? await requireEtcd(t) : undefined;
    if (server === 'etcd' && etcd === undefined) return;
    const cluster = await MemberProcesses.create(t, etcd?.server);
    await cluster.startAll(ALL);
    await cluster.call(0, client => client.put('greeting', 'hello'));
    for (const names of [
      ['n1', 'n0', 'n0'],
      ['a', 'b', 'default'],
    ]) {
      await cluster.end(ALL, 'SIGKILL');
      await cluster.startAll(ALL, at => [`--name=${names[at]}`]);
      const members = await cluster.call(0, client => client.memberList());
      assert.deepEqual(
        cluster.peerUrls.slice(0, 3).map(url => members.find(({ peerUrls }) => peerUrls[0] === url)?.name),
        names,
      );
    }
    if (server === 'etcd') return;
    await cluster.end(ALL, 'SIGTERM');
    cluster.removeData(2);
    await runSubcommand(memberCommand, 'recover', ...ALL.map(at => `--data-dir=${cluster.dataDir(at)}`));
    await cluster.startAll([1, 2], at => [`--name=new${at}`]);
    assert.deepEqual([await cluster.read(2, 'greeting'), await cluster.list(2)], ['hello', ['a', 'new1', 'new2']]);
  });
}

test('recover from a process that has missed a removal keeps that member removed', async t => {
  const cluster = await MemberProcesses.create(t);
  await cluster.startAll(ALL, () => ['--strict-reconfig-check=false']);
  const id = (await cluster.idOf(2, 0)) as bigint;
  await cluster.end([0], 'SIGTERM');
  await cluster.call(1, async client => {
    if ((await cluster.idOf(2, 1, { serializable: true })) !== undefined) await client.memberRemove(id);
  });
  await cluster.end([1, 2], 'SIGTERM');
  await runSubcommand(memberCommand, 'recover', 'n0', ...[0, 1].map(at => `--data-dir=${cluster.dataDir(at)}`));
  await cluster.startAll([0, 1]);
  assert.deepEqual(await cluster.list(0), ['n0', 'n1']);
});

test('kvorum snapshot restore for each member gives one cluster, which can share a backup directory', async t => {
  const cluster = await MemberProcesses.create(t);
  const file = join(cluster.directory, 'backup.db');
  await using source = await startCluster({ members: 1 });
  await source.client().put('greeting', 'saved');
  await source.snapshot(file);
  for (const at of [0, 1]) await runSubcommand(restoreCommand, file, ...cluster.memberFlags(at));
  const backups = join(cluster.directory, 'backups');
  const flags = () => [`--backup-dir=${backups}`, '--backup-retention=1', '--backup-interval=1s'];
  await cluster.startAll([0, 1], flags);
  const empty = cluster.start(2);
  assert.match(await empty.waitForLine('failed to start etcd'), /restored from a snapshot/);
  await empty.waitForExit();
  await cluster.startAll([2], () => [...flags(), `--from=${source.endpoints[0]}`]);
  assert.deepEqual([await cluster.list(2), await cluster.read(2, 'greeting')], [['n0', 'n1', 'n2'], 'saved']);
  await cluster.call(0, client => client.put('greeting', 'new'));
  assert.equal(await cluster.read(1, 'greeting'), 'new');
  await Promise.all(cluster.processes.map(each => each.waitForLine('old backup removed')));
  await cluster.end(ALL, 'SIGTERM');
  assert.equal(new Set(readdirSync(backups).map(name => name.split('-')[2])).size, 3);
});

test('the directories that earlier releases wrote for several processes open, also without --listen-peer-urls', async t => {
  const cluster = await MemberProcesses.create(t);
  await cluster.startAll(ALL);
  await cluster.call(0, client => client.put('greeting', 'hello'));
  await cluster.end(ALL, 'SIGTERM');
  for (const at of ALL) {
    // The stores have the same format. c0b030d wrote only these fields, and none of these files.
    const path = join(cluster.dataDir(at), 'cluster.json');
    const { clusterId, token, members } = JSON.parse(readFileSync(path, 'utf8'));
    const description = { formatVersion: 1, clusterId, token, members, complete: at !== 2, standsFor: `n${at}` };
    writeFileSync(path, JSON.stringify(description));
    for (const name of ['cluster.json.copy', '.kvorum-starts']) rmSync(join(cluster.dataDir(at), name));
  }
  await cluster.startAll(ALL, () => ['--listen-peer-urls=']);
  for (const at of ALL) assert.equal(await cluster.read(at, 'greeting'), 'hello');
});
