/**
 * Starting kvorum on a real etcd's data directory. The directory stays unchanged, and the error contains the command
 * that migrates its data.
 */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { connect, startCluster } from 'kvorum';
import { snapshotCommand } from '../../src/cli/snapshot/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { requireEtcd, startEtcd } from '../support/etcd.js';
import { runSubcommand } from '../support/subcommand.js';

test('the data of a running or stopped etcd can be migrated with the command in the error message', async context => {
  if ((await requireEtcd(context)) === undefined) return;
  const etcd = await startEtcd({ members: 1 });
  context.after(() => etcd.stop());
  const own = temporaryDirectory(context);
  const [{ dataDirectory, endpoint }] = etcd.members as [(typeof etcd.members)[0]];
  const client = connect({ endpoints: endpoint });
  await client.put('greeting', 'hello');
  client.close();

  const start = () => startCluster({ dataDir: dataDirectory, members: 1 });
  await assert.rejects(start(), /an etcd that is running; .*: kvorum snapshot save etcd.db --endpoints HOST:PORT && /);
  const saved = join(own, 'etcd.db');
  assert.equal((await runSubcommand(snapshotCommand, 'save', saved, '--endpoints', endpoint)).code, 0);
  await etcd.kill(0);
  const database = join(dataDirectory, 'member', 'snap', 'db');
  const restore = `kvorum snapshot restore ${database} --data-dir ${dataDirectory}.kvorum --skip-hash-check`;
  await assert.rejects(start(), { message: `${dataDirectory} belongs to an etcd; to import its data: ${restore}` });
  assert.deepEqual(readdirSync(dataDirectory), ['member']);

  for (const [file, ...flags] of [[saved], [database, '--skip-hash-check']] as [string, ...string[]][]) {
    const dataDir = join(own, `from-${flags.length}`);
    const args = ['restore', file, '--data-dir', dataDir, '--members', '1', ...flags];
    assert.equal((await runSubcommand(snapshotCommand, ...args)).code, 0);
    await using cluster = await startCluster({ dataDir, members: 1 });
    assert.equal((await cluster.client().get('greeting'))?.value, 'hello');
  }
});
