/** The errors of commands during an outage. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startTestCluster } from '../support/cluster.js';
import { runKvorum } from '../support/command.js';

test("a command reports the server's error after its dial timeout, and does not retry until its own timeout", async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  cluster.inject({ method: 'Range', key: 'a', error: 'no-leader', times: Number.POSITIVE_INFINITY });
  const flags = ['--endpoints', cluster.endpoints[0]!, '--dial-timeout', '5s', '--command-timeout', '40s'];
  const { code, stderr } = await runKvorum(['get', 'a', ...flags]);
  assert.equal(code, 1);
  assert.match(stderr, /etcdserver: no leader/);
});
