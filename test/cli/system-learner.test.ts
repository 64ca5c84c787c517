/** The client and the commands with a login, in a cluster with a learner, which serves no logins. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '../../src/client/connect.js';
import { isLearnerRejection } from '../../src/client/errors.js';
import { startTestCluster } from '../support/cluster.js';
import { runKvorum } from '../support/command.js';
import { untilStatus } from './status-support.js';

const ROOT = { username: 'root', password: 'secret' };

test('a cluster with authentication and a learner', async t => {
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const [voter] = cluster.endpoints as [string];
  const learner = await cluster.addMember({ learner: true });
  const admin = cluster.client();
  await admin.user.add('root', 'secret');
  await admin.user.grantRole('root', 'root');
  await admin.auth.enable();
  const endpoints = [learner.endpoint, voter];
  const flags = ['--endpoints', endpoints.join(), '--user', 'root:secret'];

  await t.test('the client cannot log in at the learner', async () => {
    using client = connect({ endpoints: learner.endpoint, ...ROOT });
    await assert.rejects(client.status(), isLearnerRejection);
  });

  await t.test('the client logs in at another of its endpoints', async () => {
    using client = connect({ endpoints, ...ROOT });
    await client.put('key', 'value');
    assert.equal((await runKvorum(['get', 'key', ...flags])).stdout, 'key\nvalue\n');
  });

  await t.test('status shows the state of the learner', async () => {
    const { members } = await untilStatus(flags, ({ level }) => level === 'healthy');
    assert.deepEqual(
      members.map(({ role, sizeBytes }) => [role, Boolean(sizeBytes)]),
      [
        ['leader', true],
        ['learner', true],
      ],
    );
  });
});
