/** kvorum-etcd and a real etcd that call each other's peer ports. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { KVORUM_ETCD, runCommand, startCommand } from '../../../support/command.js';
import { requireEtcd } from '../../../support/etcd.js';
import { startServer } from '../../../support/server.js';
import { planCluster } from './plan.js';

test('kvorum and a real etcd in one --initial-cluster each log that they cannot be mixed', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const { path, member } = await planCluster(['a', 'b']);
  const options = { cwd: path };
  const server = await startServer(
    t,
    process.execPath,
    [KVORUM_ETCD, ...member(0).flags],
    'listening for peers',
    options,
  );
  const etcd = startCommand(t, binaries.server, member(1).flags, options);
  await server.waitForLine('rejected a request of etcd');
  await server.waitForLine(`${member(1).peer} is etcd`);
  await etcd.waitForLine('server version incompatibility');
  await etcd.stop();
  const joiner = [...member(1).flags, '--initial-cluster-state=existing', '--data-dir=joiner'];
  const { stderr } = await runCommand(binaries.server, joiner, options);
  assert.match(stderr, /kvorum and etcd cannot be members of one cluster/);
});
