/** The group of `kvorum bench compare` with a real API server, beside a real etcd. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { requireEtcd } from '../../support/etcd.js';
import { KUBERNETES_ENVIRONMENT, NEEDS_KUBERNETES } from '../../support/kubernetes.js';
import { bench, countFigures, SMALL } from './support.js';

test('bench compare measures a real API server over TLS', NEEDS_KUBERNETES, async t => {
  const etcd = await requireEtcd(t);
  if (etcd === undefined) return;
  const args = ['compare', 'kubernetes', '--tls', '--vs', etcd.server, ...SMALL];
  const { code, stdout, report } = await bench(t, args, KUBERNETES_ENVIRONMENT);
  assert.deepEqual([code, countFigures(report)], [0, { kubernetes: 4 }], stdout);
  const cpu = report.groups?.[0]?.figures.find(({ row }) => row === 'CPU time during that start');
  assert.ok(cpu?.pairs[0]?.every(ms => ms > 0));
});
