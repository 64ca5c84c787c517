/** The client's auth API and login handling against kvorum. */
import { test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { runAuthCases } from './auth-cases.js';

test('client authentication', async t => {
  await runAuthCases(t, (await startTestCluster(t, { members: 1, bcryptCost: 4 })).endpoints);
});
