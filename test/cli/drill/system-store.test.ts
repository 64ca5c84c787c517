/** The drill's own writes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ageBackup } from '../../../src/cli/drill/store.js';
import { Cluster } from '../../../src/host/cluster/cluster.js';
import { withTestDefaults } from '../../support/cluster.js';

for (const method of ['Put', 'DeleteRange'] as const) {
  test(`ageBackup adds 1,000 revisions and leaves no key, although a ${method} times out`, async t => {
    const cluster = await Cluster.start(withTestDefaults({ members: 1 }));
    t.after(() => cluster.close());
    const client = cluster.client();
    const rule = cluster.inject({ method, error: 'timeout' });
    await ageBackup(client, cluster.internals);
    assert.equal(rule.count, 1);
    const { revision, count } = await client.getAll({ prefix: '' });
    assert.ok(revision > 1_000, `the revision is ${revision}`);
    assert.equal(count, 0);
  });
}
