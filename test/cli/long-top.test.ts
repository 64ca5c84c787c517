/** `kvorum top` as a process: its sums, older watches and leases, permissions, a failover, and a real etcd. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect } from 'kvorum';
import type { TopSample } from '../../src/base/top-sample.js';
import { followersOf, startTestCluster } from '../support/cluster.js';
import { runKvorum } from '../support/command.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { enableAuthWithReader } from '../support/users.js';
import { startLineReader } from './trace-support.js';

/** Repeats `work` for the whole of one sample. */
async function sample(t: TestContext, flags: readonly string[], work: () => Promise<unknown>) {
  const top = startLineReader(t, 'top', '--json', '--seconds', '1', ...flags);
  assert.match(await top.error(), /sampling requests/);
  while (top.command.isRunning) await work();
  assert.equal(await top.waitForExit(), 0, top.command.stderr);
  return JSON.parse(top.command.stdout) as TopSample & { space: string };
}

test('top shows a hot key, a large range, and the watches and leases from before its start', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  using client = connect({ endpoints: cluster.endpoints, name: 'api' });
  for (const id of [1, 2, 3]) {
    await client.put(`jobs/${id}`, 'new');
    await client.watch(`results/${id}`).created;
    const lease = await client.leaseGrant({ ttlSeconds: 600 });
    if (id === 3) await client.leaseRevoke(lease.id);
  }
  await cluster.client().leaseGrant({ ttlSeconds: 600 });
  await cluster.host.client().leaseGrant({ ttlSeconds: 600 });
  const { rows, clients, space } = await sample(t, ['--endpoints', cluster.endpoints.join()], async () => {
    await client.txn({ compare: [{ key: 'stats/done', is: '=', version: 9 }] });
    await client.getAll({ prefix: 'jobs/' }, { limit: 1 });
  });
  assert.deepEqual(
    rows.map(row => [row.group, row.method, row.comparesFailed / row.calls, row.keysReadPerCall]).sort(),
    [
      ['jobs/', 'Range', 0, 3],
      ['stats/done', 'Txn', 1, 0],
    ],
  );
  assert.deepEqual(
    clients.map(({ client, watches, leases, mostWatched }) => [
      client.replace(/:\d+$/, ''),
      watches,
      leases,
      mostWatched,
    ]),
    [
      ['api 127.0.0.1', 3, 2, 'results/'],
      ['in process', 0, 1, null],
      ['unknown', 0, 1, null],
    ],
  );
  assert.match(space, /never compacted/);
});

test('top --depth groups the requests and the watches by their first segments', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const client = cluster.client();
  for (const key of ['flags/a/on', 'flags/b/on', 'other']) await client.watch(key).created;
  const flags = ['--endpoints', cluster.endpoints.join(), '--depth', '1'];
  const { depth, rows, clients } = await sample(t, flags, () =>
    Promise.all([client.get('audit/a/ann'), client.get('audit/b/bob')]),
  );
  assert.deepEqual([depth, rows.map(({ group }) => group), clients[0]?.mostWatched], [1, ['audit/'], 'flags/']);
  const { code, stderr } = await runKvorum(['top', ...flags, '--by', 'key']);
  assert.notEqual(code, 0);
  assert.match(stderr, /--depth cannot be used with --by key/);
});

test('top shows only what its user may read, and needs a login', async t => {
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const client = cluster.client();
  await enableAuthWithReader(client);
  for (const key of ['public/a', 'private/a', 'private/b']) await client.watch(key).created;
  await client.leaseGrant({ ttlSeconds: 600 });
  const flags = ['--endpoints', cluster.endpoints.join(), '--user', 'reader:secret'];
  const seen = await sample(t, flags, () => Promise.all([client.get('public/a'), client.get('private/a')]));
  assert.doesNotMatch(JSON.stringify(seen), /private/);
  assert.deepEqual(
    seen.rows.map(({ group, calls }) => [group, calls]),
    [['public/a', seen.calls]],
  );
  assert.deepEqual(
    seen.clients.map(({ watches, leases }) => [watches, leases]),
    [[1, null]],
  );
  for (const [denied, cause] of [
    [flags.slice(0, 2), /user name is empty/],
    [[...flags, '--prefix', 'private/'], /permission denied/],
  ] as const) {
    const { code, stderr } = await runKvorum(['top', ...denied]);
    assert.equal(code, 1);
    assert.match(stderr, cause);
  }
});

test('top continues at another member when its member is killed, and fails when the cluster stops', async t => {
  const cluster = await startTestCluster(t);
  const [first, second] = followersOf(cluster);
  await second.stop();
  const top = startLineReader(t, 'top', '--seconds', '3600', '--endpoints', `${first.endpoint},${second.endpoint}`);
  await top.error();
  await second.start();
  await first.kill();
  assert.match(await top.error(), /the connection was lost/);
  await cluster.close();
  assert.equal(await top.waitForExit(), 1);
});

test('with etcd, a named client works, and top says that it needs kvorum', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const etcd = await startEtcd({ members: 1 });
  t.after(() => etcd.stop());
  using client = connect({ endpoints: etcd.endpoints, name: '旗\n' });
  await (await client.lock('job')).unlock();
  const { code, stderr } = await runKvorum(['top', '--endpoints', etcd.endpoints.join()]);
  assert.equal(code, 1);
  assert.match(stderr, /^kvorum: .* must be kvorum, not etcd.*\n$/);
});
