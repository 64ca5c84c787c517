/** The group of `kvorum bench compare` for watches, beside a real etcd. */
import { test } from 'node:test';
import { requireEtcd } from '../../support/etcd.js';
import { compareGroups } from './support.js';

test('bench compare measures the group watch', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  await compareGroups(t, etcd.server, { watch: 3 });
});
