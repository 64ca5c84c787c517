/** What a service needs in production: traces of calls, the details of errors, readiness and a graceful shutdown. */
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { tracingChannel } from 'node:diagnostics_channel';
import { inspect } from 'node:util';
import { ClosedError, CompactedError, GrpcCode, type TracedCall } from 'kvorum';
import { createDeferred } from '../../src/runtime/deferred.js';
import { eventually, withDeadline } from '../support/wait.js';
import { aborted, againstEveryTarget, take } from './targets.js';

const NOT_SENT = { name: 'ClosedError', outcome: 'not-sent' };

/** The targets run concurrently, so a case collects only the calls of its own async context. */
const tracedCalls = new AsyncLocalStorage<{ started: TracedCall[]; ended: TracedCall[] }>();
tracingChannel<unknown, TracedCall>('kvorum:client:call').subscribe({
  start: call => tracedCalls.getStore()?.started.push(call),
  end() {},
  asyncStart() {},
  asyncEnd: call => tracedCalls.getStore()?.ended.push(call),
  error() {},
});

async function trace(work: () => Promise<unknown>) {
  const calls = { started: [] as TracedCall[], ended: [] as TracedCall[] };
  await tracedCalls.run(calls, work);
  return calls;
}

againstEveryTarget({
  async 'a call is published once in the async context of its caller, without its request or response'(target) {
    const client = target.client();
    const { started, ended } = await trace(async () => {
      await client.put('secret-key', 'secret-value');
      await client.get('secret-key');
      await assert.rejects(client.put('secret-key', 'secret-value', { lease: 404n }));
    });
    const endpoint = client.channel.isRemote ? target.endpoint.replace(/^\w+:\/\//, '') : undefined;
    assert.deepEqual(
      ended.map(call => [
        call.method,
        call.endpoint,
        call.attempts,
        (call.error as { code: number } | undefined)?.code,
      ]),
      [
        ['Put', endpoint, 1, undefined],
        ['Range', endpoint, 1, undefined],
        ['Put', endpoint, 1, GrpcCode.NotFound],
      ],
    );
    assert.deepEqual(started, ended);
    assert.doesNotMatch(inspect(ended, { depth: 9, showHidden: true }), /secret|Buffer|Uint8Array/);
  },

  async 'the requests and streams of mirrors, leases and elections are published, and each of them ends'(target) {
    const client = target.client();
    const calls = await trace(async () => {
      (await client.mirror({ prefix: 'traced/' })).close();
      await (await client.election('traced').campaign('me')).resign();
    });
    const methods = new Set(calls.started.map(({ method }) => method));
    for (const method of ['Range', 'RangeStream', 'Watch', 'LeaseGrant', 'LeaseKeepAlive', 'Txn', 'LeaseRevoke'])
      assert.ok(methods.has(method), method);
    await eventually(
      () => calls.started.length - calls.ended.length,
      open => open === 0,
    );
  },

  async 'an error has the method, the endpoint and the outcome of its request'(target) {
    const client = target.client();
    const { revision } = await client.put('details', '1');
    await client.compact((await client.put('details', '2')).revision);
    const error = await client.get('details', { revision }).catch(thrown => thrown);
    assert.ok(error instanceof CompactedError);
    assert.deepEqual([error.method, error.outcome], ['Range', 'rejected']);
    assert.equal(
      error.endpoint !== undefined && target.endpoint.endsWith(error.endpoint),
      client.channel.isRemote === true,
    );
    client.close();
    await assert.rejects(client.put('details', '3'), { ...NOT_SENT, method: 'Put' });
  },

  async 'sync() confirms a mirror after writes inside and outside its range'(target) {
    const client = target.client();
    using mirror = await client.mirror({ prefix: 'confirmed/' });
    for (const key of ['confirmed/a', 'elsewhere', 'confirmed/b', 'elsewhere']) {
      const { revision } = await client.put(key, '');
      const calledAt = Date.now();
      await mirror.sync();
      assert.deepEqual([mirror.revision, mirror.confirmedAt >= calledAt, mirror.isConnected], [revision, true, true]);
    }
    assert.deepEqual([...mirror.keys()], ['confirmed/a', 'confirmed/b']);
  },

  async 'drain() completes the writes in flight, rejects new calls, and closes the client'(target) {
    const client = target.client();
    const mirror = await client.mirror('drained');
    const puts = Array.from({ length: 20 }, () => client.put('drained', ''));
    const drained = client.drain();
    const late = [
      client.namespace('late/').put('a', ''),
      client.stm(tx => tx.put('late/b', '')),
      client.lock('late'),
      client.user.list(),
      client.stream({ prefix: '' }).next(),
      client.snapshot().next(),
      client.election('late').observe().next(),
      mirror.sync(),
    ];
    await Promise.all([
      ...puts,
      ...late.map(call => assert.rejects(call, NOT_SENT)),
      assert.rejects(client.watch('late').created, ClosedError),
      drained,
    ]);
    assert.ok((await aborted(mirror.lost)) instanceof ClosedError);
    await assert.rejects(client.get('drained'), ClosedError);
    await client.drain();
    assert.equal((await target.client().get('drained'))?.version, 20);
    assert.equal((await target.client().getAll({ prefix: 'late' })).count, 0);
  },

  async 'drain() lets calls of several requests finish, while a retry loop is rejected'(target) {
    const client = target.client();
    await client.txn({ success: Array.from({ length: 50 }, (_, index) => ({ put: `steps/${index}`, value: '' })) });
    const lock = await client.lock('steps-lock');
    const started = createDeferred();
    const transaction = client.stm(async tx => {
      await started.promise;
      tx.put('steps-done', (await tx.get('steps/1'))!.key);
    });
    const calls = [transaction, lock.unlock(), take(client.stream({ prefix: 'steps/' }), 51)] as const;
    let isDrained = false;
    const drained = client.drain().then(() => (isDrained = true));
    started.resolve();
    while (!isDrained) await assert.rejects(client.get('a'), ClosedError);
    const [, , keys] = await Promise.all([...calls, drained]);
    const other = target.client();
    assert.deepEqual([keys.length, (await other.get('steps-done'))?.value], [50, 'steps/1']);
    assert.equal((await other.getAll({ prefix: 'steps-lock/' })).count, 0);
  },

  async 'drain() ends a campaign that waits, and removes its key'(target) {
    const [leader, standby] = [target.client(), target.client()];
    await using _leadership = await leader.election('standby').campaign('leader');
    const campaign = assert.rejects(standby.election('standby').campaign('standby', { ttlSeconds: 600 }), ClosedError);
    const waitForKeys = (keys: number) =>
      eventually(
        () => leader.getAll({ prefix: 'standby/' }),
        ({ count }) => count === keys,
      );
    await waitForKeys(2);
    await withDeadline(Promise.all([standby.drain(), campaign]), 'the drain');
    await waitForKeys(1);
  },

  async 'drain() closes the client and rejects if a call is in flight at its timeout, and close() ends it'(target) {
    for (const endsByClose of [false, true]) {
      const client = target.client();
      const release = createDeferred();
      const stuck = client.stm(tx => release.promise.then(() => tx.get('a')));
      await assert.rejects(client.drain({ timeout: 1 } as never), TypeError);
      if (endsByClose) await Promise.all([client.drain(), client.close()]);
      else await assert.rejects(client.drain({ timeoutMs: 10 }), { code: GrpcCode.DeadlineExceeded });
      release.resolve();
      await assert.rejects(stuck, ClosedError);
    }
  },
});
