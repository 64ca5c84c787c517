/**
 * `kvorum --from URL` and `startCluster({ from })`: a new cluster is seeded with the data of a running etcd.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, type StartError, startCluster } from 'kvorum';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd, startEtcd } from '../../support/etcd.js';
import { packageRoot } from '../../support/package-root.js';
import { startServer } from '../../support/server-process.js';

const command = join(packageRoot, 'dist', 'lib', 'src', 'cli', 'main.js');

test('--from seeds a cluster from a running etcd, and a restart no longer needs that etcd', async t => {
  if ((await requireEtcd(t, '3.4')) === undefined) return;
  const path = temporaryDirectory(t);
  const etcd = await startEtcd({ members: 1, version: '3.4', parentDirectory: path });
  t.after(() => etcd.stop());
  const [endpoint] = etcd.endpoints as [string];
  const source = connect({ endpoints: endpoint });
  t.after(() => source.close());
  await source.put('k', 'old');
  const { revision } = await source.put('k', 'new');
  await source.role.add('root');
  await source.user.add('root', 'secret');
  await source.user.grantRole('root', 'root');
  await source.auth.enable();

  const dataDir = join(path, 'data');
  const flags = ['--data-dir', dataDir, '--members', '1', '--port', '0', '--from', `http://${endpoint}`];
  const isReady = (line: string) => (line.includes('ready to serve client requests') ? line : undefined);
  const start = (variables: NodeJS.ProcessEnv) =>
    startServer('kvorum', process.execPath, [command, ...flags], isReady, variables);
  await assert.rejects(start({}), /kvorum: cannot start from .*: auth: user name is empty/);
  const left = readdirSync(path).filter(name => name.startsWith('data'));
  assert.deepEqual(left, [], 'a failed start leaves no files');

  const { server, ready } = await start({ ETCDCTL_USER: 'root:secret' });
  const credentials = { username: 'root', password: 'secret' };
  const [first] = (JSON.parse(ready) as { members: { endpoint: string }[] }).members;
  const client = connect({ endpoints: first?.endpoint as string, ...credentials });
  t.after(() => client.close());
  const kv = await client.get('k');
  assert.deepEqual([kv?.value, kv?.modRevision, kv?.version], ['new', revision, 2]);
  assert.equal((await client.get('k', { revision: revision - 1 }))?.value, 'old');
  await client.put('k', 'its own');
  await server.end();
  await etcd.stop();

  const again = await startTestCluster(t, { dataDir, members: 1, from: endpoint });
  assert.equal((await again.client().get('k'))?.value, 'its own');
});

test('from rejects an unreachable server, an invalid endpoint, and a combination with fromSnapshot', async t => {
  const path = temporaryDirectory(t);
  const dataDir = join(path, 'data');
  for (const [options, pattern] of [
    [{ from: 'http://127.0.0.1:1' }, /^cannot start from http:\/\/127\.0\.0\.1:1: no connection/],
    [{ from: 'no endpoint' }, /^cannot start from no endpoint: .*not an endpoint/],
    [{ from: '127.0.0.1:1', fromSnapshot: 'a.db' }, /drop one of fromSnapshot and from$/],
  ] as const) {
    await assert.rejects(startCluster({ dataDir, ...options, logLevel: 'silent' }), (error: StartError) => {
      assert.equal(error.name, 'StartError', error.stack);
      assert.match(error.message, pattern);
      return true;
    });
    assert.deepEqual(readdirSync(path), []);
  }
});
