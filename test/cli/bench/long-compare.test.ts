/** `kvorum bench` with a scenario that fails, and with a large response. */
import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { requireEtcd } from '../../support/etcd.js';
import { bench, countFigures, SMALL } from './support.js';

test('bench compare keeps the other results if a scenario fails, and exits with code 1', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  // An etcd without etcdctl and the load program for Go's client.
  const directory = temporaryDirectory(t);
  symlinkSync(etcd.server, join(directory, 'etcd'));
  const args = ['compare', 'go', 'bulk', 'cold', '--vs', join(directory, 'etcd'), ...SMALL];
  const { code, stdout, report } = await bench(t, args, { PATH: directory });
  assert.deepEqual([code, countFigures(report)], [1, { go: 0, bulk: 6, cold: 2 }]);
  assert.match(stdout, /^Skipped go: it needs kvorum-go-load/m);
  assert.match(stdout, /^Failed in bulk: snapshot save and restore: cannot find etcdctl/m);
});

test('bench range receives a response above 16 MiB', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  for (let key = 0; key < 17; key++) await cluster.client().put(`large/${key}`, Buffer.alloc(2 ** 20));
  const target = ['--endpoints', cluster.endpoints.join(), '--total', '1', '--clients', '1'];
  const { code, report } = await bench(t, ['range', 'large/', 'large0', ...target]);
  assert.deepEqual([code, report.cells[0]?.pairs[0]?.[0]?.requests], [0, 1]);
});
