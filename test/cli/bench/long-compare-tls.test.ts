/** The group of `kvorum bench compare` with and without TLS, beside a real etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireEtcd } from '../../support/etcd.js';
import { compareGroups } from './support.js';

test('bench compare tls uses TLS in every second row, and kubernetes is skipped without an API server', async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const { stdout, stderr, report } = await compareGroups(t, etcd.server, { tls: 10, kubernetes: 0 });
  assert.match(stdout, /^Skipped kubernetes: cannot find kube-apiserver/m);
  assert.match(stderr, /^\d+:\d\d {2}group 2 of 2: kubernetes$/m);
  for (const { row, pairs } of report.cells) {
    assert.deepEqual(
      pairs[0]?.map(({ hasTls }) => hasTls),
      Array(2).fill(row.endsWith('TLS')),
    );
  }
});
