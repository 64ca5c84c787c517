/**
 * `etcdctl check datascale` fills a prefix, reads the memory usage from /metrics, and cleans up. `check perf` takes a
 * minute by design and is run manually.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { readOutput } from '../support/command.js';
import { requireEtcd } from '../support/etcd.js';
import { ETCDCTL_TIMEOUT_FLAGS, SLOW_STEP_TIMEOUT_MS } from '../support/timeouts.js';

test('etcdctl check datascale passes', async t => {
  const binaries = await requireEtcd(t);
  if (binaries === undefined) return;
  const cluster = await startTestCluster(t);
  const endpoints = `--endpoints=${new URL(cluster.endpoints[0] as string).host}`;
  const args = [endpoints, ...ETCDCTL_TIMEOUT_FLAGS, 'check', 'datascale', '--load=s'];
  const stdout = await readOutput(binaries.control, args, {
    timeoutMs: SLOW_STEP_TIMEOUT_MS,
  });
  assert.match(stdout, /^PASS: Approximate system memory used : [\d.]+ [KM]B\.$/m);
  assert.equal((await cluster.client().getAll({ prefix: '/etcdctl-check-datascale/' })).count, 0);
});
