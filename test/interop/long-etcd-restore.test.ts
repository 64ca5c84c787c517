/** etcd's restore procedure with etcd's own tools: save, delete the data, restore, start with the same command line. */

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, GrpcCode } from 'kvorum';
import { ETCD_RELEASES } from '../support/etcd.js';
import { treeOf } from '../support/etcd-restore.js';
import { READY_MESSAGE, startServer } from '../support/server.js';
import { setUp } from './restore-setup.js';

const ROOT = { username: 'root', password: 'secret' };

for (const release of ETCD_RELEASES) {
  test(`kvorum-etcd serves a restore of etcd ${release} with the same ids, users and leases as etcd`, async t => {
    const setup = await setUp(t, release);
    if (setup === undefined) return;
    const { binaries, directory, urls, flags, control, start, restore } = setup;
    const dataDir = join(directory, 'd0');
    const first = start(0);
    await first.waitForLine(READY_MESSAGE);
    const [, lease] = (await control('lease', 'grant', '600')).split(' ');
    await control('put', 'key', 'saved', `--lease=${lease}`);
    await control('user', 'add', 'root:secret');
    await control('auth', 'enable');
    const asRoot = (...args: string[]) => control('--user=root:secret', ...args);
    await asRoot('snapshot', 'save', 'backup.db');
    await first.stop('SIGTERM');
    const observe = async () => ({
      members: await asRoot('member', 'list'),
      key: (await asRoot('get', 'key', '-w', 'fields')).replace(/"RaftTerm".*\n/, ''),
      leases: await asRoot('lease', 'list'),
      users: await asRoot('user', 'list'),
    });

    await restore(0, 'backup.db');
    const server = await startServer(t, binaries.server, flags(0), READY_MESSAGE);
    const expected = await observe();
    await server.stop();
    // An etcd has run on this restore.
    const files = treeOf(dataDir);
    const refused = await start(0).waitForExit();
    assert.equal(refused.code, 1);
    assert.match(refused.stderr, /belongs to an etcd; .*kvorum snapshot restore .* --skip-hash-check/);
    assert.deepEqual(treeOf(dataDir), files);

    await restore(0, 'backup.db');
    const etcdFiles = treeOf(join(dataDir, 'member'));
    const second = start(0);
    await second.waitForLine(READY_MESSAGE);
    assert.deepEqual(await observe(), expected);
    await assert.rejects(control('get', 'key'));
    await asRoot('put', 'key', 'written');
    await second.stop('SIGKILL');
    const third = start(0);
    await third.waitForLine(READY_MESSAGE);
    await using client = connect({ endpoints: urls, ...ROOT });
    assert.equal((await client.get('key'))?.value, 'written');
    assert.deepEqual(treeOf(join(dataDir, 'member')), etcdFiles);
    await third.stop('SIGTERM');

    await (await startServer(t, binaries.server, flags(0), READY_MESSAGE)).stop();
    await assert.rejects(start(0).waitForLine(READY_MESSAGE), /has since been used by an etcd/);
  });
}

test('an import keeps the revision and the compaction of etcdutl --bump-revision --mark-compacted', async t => {
  const setup = await setUp(t, '3.7');
  if (setup === undefined) return;
  const { urls, control, start, restore } = setup;
  const first = start(0);
  await first.waitForLine(READY_MESSAGE);
  await control('put', 'key', 'saved');
  await control('snapshot', 'save', 'backup.db');
  await first.stop('SIGTERM');
  await restore(0, 'backup.db', '--bump-revision=1000', '--mark-compacted');
  for (const next of [1_003, 1_004]) {
    const server = start(0);
    await server.waitForLine(READY_MESSAGE);
    await using client = connect({ endpoints: urls });
    assert.equal((await client.get('key'))?.value, 'saved');
    await assert.rejects(client.get('key', { revision: 1_001 }), { code: GrpcCode.OutOfRange });
    assert.equal((await client.put('next', '')).revision, next);
    await server.stop('SIGTERM');
  }
});
