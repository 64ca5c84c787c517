/** The drill's own writes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ageBackup } from '../../../src/cli/drill/store.js';
import { startCluster } from '../../../src/index.js';
import { withTestDefaults } from '../../support/cluster.js';

for (const method of ['Put', 'DeleteRange'] as const) {
  test(`ageBackup adds 1,000 revisions and leaves no key, although a ${method} times out`, async t => {
    const cluster = await startCluster(withTestDefaults({ members: 1 }));
    t.after(() => cluster.close());
    const client = cluster.client();
    const rule = cluster.inject({ method, error: 'timeout' });
    await ageBackup(client, cluster.host.requests);
    assert.equal(rule.count, 1);
    const { revision, count } = await client.getAll({ prefix: '' });
    assert.ok(revision > 1_000, `the revision is ${revision}`);
    assert.equal(count, 0);
  });
}
