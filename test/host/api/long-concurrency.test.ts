/** etcd passes the cases that system-concurrency.test.ts runs against kvorum. */

import { test } from 'node:test';
import { connect } from 'kvorum';
import { requireEtcd, startEtcd } from '../../support/etcd.js';
import { CASES } from './concurrency-cases.js';

test("etcd's Lock and Election services", async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const etcd = await startEtcd({ members: 1 });
  t.after(() => etcd.stop());
  for (const [title, run] of Object.entries(CASES)) {
    await t.test(title, async () => {
      using client = connect({ endpoints: `http://${etcd.endpoints[0]}` });
      await run({ server: 'etcd', client });
    });
  }
});
