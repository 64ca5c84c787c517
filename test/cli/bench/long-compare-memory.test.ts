/** The groups of `kvorum bench compare` for memory, processes and value sizes, beside a real etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireEtcd } from '../../support/etcd.js';
import { compareGroups } from './support.js';

test('bench compare measures the groups memory, processes and sizes', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { report } = await compareGroups(t, etcd.server, { memory: 2, processes: 2, sizes: 5 });
  assert.deepEqual(report.groups?.find(({ name }) => name === 'processes')?.sides, [
    'processes',
    report.clusters[1]?.name,
  ]);
});
