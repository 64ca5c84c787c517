/** The groups of `kvorum bench compare` for tail latency, idle and new clusters and the mixed load, beside a real etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireEtcd } from '../../support/etcd.js';
import { compareGroups } from './support.js';

test('bench compare measures the groups tail, idle, cold and mixed', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { report } = await compareGroups(t, etcd.server, { tail: 5, idle: 2, cold: 2, mixed: 4 });
  assert.equal(report.cells[0]?.row, '10,000 puts/s');
});
