/** The lab's operations while the leader's links have each delay that the console offers. */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { EtcdError, GrpcCode } from '../../src/client/client.js';
import { LINK_DELAYS_MS } from '../../src/console/cluster/link-delays.js';
import { STABLE_ELECTIONS, startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

async function startLab(t: TestContext, ms: number) {
  // The strict check would reject a new member for the first five seconds.
  const { cluster, lab } = await startTestLab(t, { ...STABLE_ELECTIONS, strictReconfigCheck: false });
  const run = async (action: string, post: object = {}): Promise<Record<string, unknown>> => {
    const { status, body } = await requestLab(lab.variable, `/lab/${action}`, { post });
    assert.equal(status, 200, `${action}: ${JSON.stringify(body)}`);
    return body as Record<string, unknown>;
  };
  const [...members] = cluster.members;
  const delayLeader = async (): Promise<void> => {
    const from = (await cluster.waitForLeader()).name;
    for (const { name: to } of members) if (to !== from) await run('delay', { from, to, ms });
  };
  return { cluster, client: cluster.client(), run, delayLeader };
}

// The tests only wait for messages, so together they take as long as the slowest.
describe('slow links', { concurrency: true }, () => {
  for (const ms of LINK_DELAYS_MS) {
    test(`checkpoint, release and restore succeed with a delay of ${ms} ms`, async t => {
      const { cluster, client, run, delayLeader } = await startLab(t, ms);
      await run('checkpoint');
      await client.put('key', 'value');
      await run('add', { learner: true });
      await delayLeader();
      await run('checkpoint');
      await run('release');
      await run('restore', { checkpoint: 'c1' });
      assert.equal(cluster.members.length, 3);
      const reads = cluster.members.map(member => cluster.client({ member }).get('key'));
      assert.deepEqual(await Promise.all(reads), [undefined, undefined, undefined]);
    });

    test(`advance, an incident and a fork succeed with a delay of ${ms} ms`, async t => {
      const { cluster, client, run, delayLeader } = await startLab(t, ms);
      await Promise.all([client.leaseGrant({ ttlSeconds: 300 }), client.leaseGrant({ ttlSeconds: 3_600 })]);
      await delayLeader();
      assert.equal(((await run('advance', { seconds: 300 })).expired as string[]).length, 1);
      assert.equal((await run('incident', { name: 'lose-leases' })).leases, 1);
      await (await cluster.fork()).close();
    });
  }
});

test('a restore or an incident fails with the code outcome if a member does not catch up afterward', async t => {
  const { cluster, lab } = await startTestLab(t, { members: 1 });
  await requestLab(lab.variable, '/lab/checkpoint', { post: {} });
  const timeout = new EtcdError(GrpcCode.Unavailable, 'etcdserver: request timed out');
  t.mock.method(cluster.host.requests, 'confirmApplied', () => Promise.reject(timeout));
  for (const [action, post] of Object.entries({ restore: {}, incident: { name: 'lose-leases' } })) {
    const { status, body } = await requestLab(lab.variable, `/lab/${action}`, { post });
    assert.deepEqual([status, (body as { error: { code: string } }).error.code], [504, 'outcome']);
  }
});
