/** No command or call takes the snapshot of a member that lacks acknowledged writes, unless it is asked to. */
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Cluster, type ClusterOptions, connect, EtcdError, GrpcCode } from 'kvorum';
import { migrateCommand } from '../../src/cli/migrate/command.js';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { take } from '../client/targets.js';
import { startBalancer } from '../support/balancer.js';
import { followersOf, leaderOf, startTestCluster, waitUntilSettled } from '../support/cluster.js';
import { runKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { runSubcommand } from '../support/subcommand.js';

const INCOMPLETE = { code: 'KVORUM_SNAPSHOT_INCOMPLETE' };
const WARNING = /may lack the latest writes/;

test('a snapshot of a partitioned member', { concurrency: true }, async t => {
  const source = await startTestCluster(t, { members: 5 });
  await waitUntilSettled(source);
  const leader = leaderOf(source);
  const [oldest, older] = followersOf(source);
  source.partition([oldest]);
  await source.client({ member: leader }).put('k', 'older');
  await source.client({ member: older }).get('k');
  source.partition([oldest], [older]);
  await source.client({ member: leader }).put('k', 'current');
  const stale = older.endpoint;
  const read = async (t: TestContext, options: ClusterOptions) =>
    (await (await startTestCluster(t, { members: 1, ...options })).client().get('k'))?.value;
  /** Starts a balancer that sends the first `count` downloads to the partitioned member, and all else to the leader. */
  const balance = (t: TestContext, count = Number.POSITIVE_INFINITY) => {
    let downloads = 0;
    return startBalancer(t, path => (path.endsWith('/Snapshot') && downloads++ < count ? stale : leader.endpoint));
  };

  await Promise.all([
    t.test('is rejected by every command if a load balancer sends only the read to a current member', async t => {
      const [directory, out] = [temporaryDirectory(t), temporaryDirectory(t)];
      const path = join(directory, 'backup.db');
      const from = await balance(t);
      const save = (...flags: string[]) => runSubcommand(snapshotCommand, 'save', path, ...flags);
      await save(`--endpoints=${leader.endpoint}`);
      await assert.rejects(save(`--endpoints=${from}`), INCOMPLETE);
      assert.deepEqual([readdirSync(directory), await read(t, { fromSnapshot: path })], [['backup.db'], 'current']);
      await assert.rejects(read(t, { from }), INCOMPLETE);
      const flags = ['--hosts=a=127.0.0.1', `--out=${out}`, `--endpoints=${from}`];
      await assert.rejects(runSubcommand(migrateCommand, ...flags), INCOMPLETE);
      assert.deepEqual(readdirSync(out), []);
      assert.match((await save(`--endpoints=${from}`, '--allow-stale')).error, WARNING);
      assert.equal(await read(t, { fromSnapshot: path }), 'older');
    }),

    t.test('is replaced by the next download if a load balancer sends that to a current member', async t => {
      const path = join(temporaryDirectory(t), 'backup.db');
      const { error } = await runSubcommand(snapshotCommand, 'save', path, `--endpoints=${await balance(t, 2)}`);
      assert.doesNotMatch(error, WARNING);
      assert.equal(await read(t, { fromSnapshot: path }), 'current');
      assert.equal(await read(t, { from: await balance(t, 1) }), 'current');
    }),

    t.test('is rejected by a client whose read has reached another member', async t => {
      using client = connect({ endpoints: await balance(t) });
      await assert.rejects(take(client.snapshot(), Number.POSITIVE_INFINITY), { code: GrpcCode.Unavailable });
    }),

    t.test('replaces a backup only with snapshot save --allow-stale', async t => {
      const directory = temporaryDirectory(t);
      const path = join(directory, 'backup.db');
      const save = (...flags: string[]) => runSubcommand(snapshotCommand, 'save', path, ...flags);
      await save(`--endpoints=${leader.endpoint}`);
      await assert.rejects(save(`--endpoints=${stale}`), INCOMPLETE);
      assert.deepEqual([readdirSync(directory), await read(t, { fromSnapshot: path })], [['backup.db'], 'current']);
      assert.match((await save(`--endpoints=${stale}`, '--allow-stale')).error, WARNING);
      assert.equal(await read(t, { fromSnapshot: path }), 'older');
    }),

    t.test('is migrated only with --allow-stale', async t => {
      const out = temporaryDirectory(t);
      const flags = ['--hosts=a=127.0.0.1', `--out=${out}`, `--endpoints=${stale}`];
      await assert.rejects(runSubcommand(migrateCommand, ...flags), INCOMPLETE);
      assert.deepEqual(readdirSync(out), []);
      assert.match((await runSubcommand(migrateCommand, ...flags, '--allow-stale')).error, WARNING);
      assert.equal(await read(t, { fromSnapshot: join(out, 'snapshot.db') }), 'older');
    }),

    t.test('starts a cluster only with allowStale, and then comes from the most recent member', async t => {
      const [dataDir, log] = ['data', 'log'].map(name => join(temporaryDirectory(t), name)) as [string, string];
      const from = `${oldest.endpoint},${stale}`;
      await assert.rejects(read(t, { from, dataDir }), INCOMPLETE);
      assert.ok(!existsSync(join(dataDir, 'cluster.json')));
      assert.equal(await read(t, { from, dataDir, allowStale: true, logLevel: 'warn', logOutputs: [log] }), 'older');
      assert.match(readFileSync(log, 'utf8'), WARNING);
    }),

    t.test('is used by --from only with --allow-stale', async () => {
      const exec = (...flags: string[]) =>
        runKvorum(['exec', '--members=1', `--from=${stale}`, ...flags, '--', process.execPath, '--version']);
      const [refused, allowed] = await Promise.all([exec(), exec('--allow-stale')]);
      assert.match(refused.stderr, /--allow-stale/);
      assert.deepEqual([refused.code === 0, allowed.code === 0], [false, true], allowed.stderr);
    }),

    t.test('is not used if another endpoint has a quorum', async t => {
      assert.equal(await read(t, { from: `${stale},${leader.endpoint}` }), 'current');
    }),

    t.test('is downloaded by a client only with allowStale', async () => {
      using client = connect({ endpoints: stale });
      await assert.rejects(client.snapshot({ timeoutMs: 2_000 }).next(), EtcdError);
      let length = 0;
      for await (const { bytes } of client.snapshot({ allowStale: true })) length += bytes.length;
      assert.ok(length > 0);
    }),
  ]);
});

test('a current snapshot is accepted after a compaction, a restore and a bump of the revision', async t => {
  const directory = temporaryDirectory(t);
  const path = join(directory, 'backup.db');
  const save = ({ endpoints }: Cluster) => runSubcommand(snapshotCommand, 'save', path, `--endpoints=${endpoints[0]}`);
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  await save(cluster);
  await client.put('k', 'v');
  await client.compact((await client.delete('k')).revision, { physical: true });
  await save(cluster);
  const checkpoint = await cluster.checkpoint();
  await client.put('later', 'v');
  await checkpoint.restore();
  await save(cluster);
  const dataDir = join(directory, 'restored');
  const flags = [`--data-dir=${dataDir}`, '--members=1', '--bump-revision=1000', '--mark-compacted'];
  await runSubcommand(snapshotCommand, 'restore', path, ...flags);
  await save(await startTestCluster(t, { members: 1, dataDir }));
});
