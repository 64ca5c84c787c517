/** The samples of the `metrics` event. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from 'kvorum';
import { MetricsSampler } from '../../src/lab/metrics.js';
import { eventually } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';

test('a metrics sample has the requests, failures and pending calls since the previous one', async t => {
  const { cluster } = await startTestLab(t, { members: 1 });
  const client = connect({ endpoints: cluster.endpoints });
  t.after(() => client.close());
  await client.get('before');
  const sampler = new MetricsSampler();
  sampler.read(cluster);

  const rule = cluster.inject({ key: 'held', hold: true });
  const held = client.put('held', '');
  await rule.triggered;
  await assert.rejects(client.leaseRevoke(1n));
  await client.leaseGrant({ ttlSeconds: 3_600 });
  const { methods, members, elections } = sampler.read(cluster);
  assert.deepEqual(
    methods.map(({ method, failures, pending, p99Ms }) => [method, failures, pending, p99Ms !== null]),
    [
      ['Put', {}, 1, false],
      ['LeaseGrant', {}, 0, true],
      ['LeaseRevoke', { NotFound: 1 }, 0, true],
    ],
  );
  assert.deepEqual([elections, members[0]?.fsyncP99Ms], [0, null]);
  rule.remove();
  await held;

  const watch = client.watch('key');
  await watch.created;
  await eventually(
    () => sampler.read(cluster),
    ({ watchers, leases }) => watchers === 1 && leases === 1,
  );
  client.close();
  await eventually(() => {
    const sample = sampler.read(cluster);
    assert.deepEqual(sample.methods, [], 'a canceled watch is no failure');
    return sample.watchers === 0;
  });

  await cluster.members[0]?.kill();
  assert.equal(sampler.read(cluster).leases, null);
});
