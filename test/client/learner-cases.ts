/** A remote client that has the endpoint of a learner. The same cases run against etcd and kvorum. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { GrpcCode } from 'kvorum';
import { startRelay } from '../support/relay.js';
import { eventually } from '../support/wait.js';
import { connectTestClient, nextEvent, waitForWriteError } from './servers.js';

interface ServerWithLearner {
  readonly voter: string;
  readonly learner: string;
}

/** Runs the cases as subtests. */
export async function runLearnerCases(t: TestContext, { voter, learner }: ServerWithLearner): Promise<void> {
  const direct = connectTestClient(t, voter);

  await t.test('a write, a read, a watch, a lock and a login that it rejects are retried at the voter', async t => {
    const fresh = (options = {}) => connectTestClient(t, [learner, voter], options);
    assert.equal((await fresh().status()).isLearner, true);
    await fresh().put('a', '1');
    assert.equal((await fresh().get('a'))?.version, 1);
    assert.equal((await nextEvent(fresh().watch('a', { startRevision: 1 })))?.kv.value, '1');
    assert.equal((await fresh().stream('a').next()).value?.value, '1');
    await (await fresh().lock('job')).unlock();
    assert.equal((await fresh({ username: 'root', password: 'secret' }).get('a'))?.value, '1');
  });

  await t.test('a call fails with its rejection if no endpoint is a voter', async t => {
    const rejection = { message: 'etcdserver: rpc not supported for learner' };
    await assert.rejects(connectTestClient(t, learner).put('a', '2'), rejection);
    const client = connectTestClient(t, [learner, learner], { connectTimeoutMs: 0 });
    await waitForWriteError(client, message => message === rejection.message);
  });

  await t.test('a watch waits for its voter while only the learner is reachable', async t => {
    const relay = await startRelay(t, voter);
    const watch = connectTestClient(t, relay.endpoint).watch('b');
    await watch.created;
    relay.switchTo(learner);
    await eventually(
      () => relay.connections,
      count => count >= 2,
    );
    await direct.put('b', '1');
    await connectTestClient(t, learner).status();
    relay.switchTo(voter);
    assert.equal((await nextEvent(watch))?.kv.value, '1');
  });

  await t.test('a write whose response is lost fails, and is not sent to another endpoint', async t => {
    for (const end of ['disconnect', 'timeout']) {
      const relay = await startRelay(t, voter);
      const client = connectTestClient(t, [relay.endpoint, voter]);
      await client.status();
      relay.dropResponses();
      const timeout = new AbortController();
      const expected = end === 'timeout' ? { name: 'TimeoutError' } : { code: GrpcCode.Unavailable };
      const put = assert.rejects(client.put(end, '', { signal: timeout.signal }), expected);
      await eventually(() => direct.get(end));
      if (end === 'timeout') timeout.abort(new DOMException('too late', 'TimeoutError'));
      else relay.switchTo(voter);
      await put;
      assert.equal((await client.get(end))?.version, 1);
    }
  });
}
