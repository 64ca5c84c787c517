/** The groups of `kvorum bench compare` for latency and watches, beside a real etcd. */

import { test } from 'node:test';
import { requireEtcd } from '../support/etcd.js';
import { compareGroups } from './bench-support.js';

test('bench compare measures the groups tail, idle, cold and watch', async t => {
  const etcd = await requireEtcd(t, '3.5');
  if (etcd === undefined) return;
  await compareGroups(t, etcd.server, { tail: 5, idle: 2, cold: 1, watch: 3 });
});
