/** The groups of `kvorum bench compare` for tail latency, idle and new clusters, beside a real etcd. */

import { test } from 'node:test';
import { requireEtcd } from '../support/etcd.js';
import { compareGroups } from './bench-support.js';

test('bench compare measures the groups tail, idle and cold', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  await compareGroups(t, etcd.server, { tail: 5, idle: 2, cold: 1 });
});
