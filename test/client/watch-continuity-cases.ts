/** A watch that reconnects to another history. The same cases run against etcd and kvorum. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { ClusterChangedError, CompactedError, GrpcCode } from 'kvorum';
import { startRelay } from '../support/relay.js';
import { connectTestClient, nextEvent } from './servers.js';
import { aborted } from './targets.js';

export interface RestorableServer {
  readonly endpoint: string;
  /** Takes the store back to revision 1, with the same cluster id. */
  rollBack(): Promise<void>;
}

/** Runs the cases as subtests. The servers must be new, and have different cluster ids. */
export async function runContinuityCases(
  t: TestContext,
  server: RestorableServer,
  other: RestorableServer,
): Promise<void> {
  const writer = connectTestClient(t, server.endpoint);
  for (const value of ['1', '2', '3']) await writer.put('k', value);

  await t.test('fails at a different cluster, and so does a lock, even if the revision is higher', async t => {
    const otherWriter = connectTestClient(t, other.endpoint);
    for (let i = 0; i < 8; i++) await otherWriter.put('k', 'foreign');
    const relay = await startRelay(t, server.endpoint);
    const client = connectTestClient(t, relay.endpoint);
    const lock = await client.lock('job', { lease: (await client.leaseGrant({ ttlSeconds: 600 })).id });
    const watch = client.watch('k');
    await watch.created;
    relay.switchTo(other.endpoint);
    await assert.rejects(nextEvent(watch), { name: 'ClusterChangedError', code: GrpcCode.FailedPrecondition });
    assert.ok((await aborted(lock.lost)) instanceof ClusterChangedError);
    assert.equal((await nextEvent(client.watch('k', { startRevision: 1 })))?.kv.value, 'foreign');
  });

  await t.test('fails with CompactedError at a store whose revision went backward', async t => {
    const relay = await startRelay(t, server.endpoint);
    const client = connectTestClient(t, relay.endpoint);
    const watches = [client.watch('k'), client.watch({ prefix: '' }), client.watch('')];
    await Promise.all(watches.map(watch => watch.created));
    relay.switchTo(undefined);
    await server.rollBack();
    relay.switchTo(server.endpoint);
    for (const watch of watches) {
      await assert.rejects(nextEvent(watch), (error: unknown) => {
        assert.ok(error instanceof CompactedError);
        assert.equal(error.compactRevision, 2);
        assert.match(error.message, /backward from 5 to 1/);
        return true;
      });
    }
  });

  await t.test('delivers nothing from a restored store whose revision has caught up again', async t => {
    const relay = await startRelay(t, server.endpoint);
    const watch = connectTestClient(t, relay.endpoint).watch('k');
    await watch.created;
    await writer.get('k');
    await writer.put('k', 'old');
    assert.equal((await nextEvent(watch))?.revision, 2);
    relay.switchTo(undefined);
    await server.rollBack();
    await writer.get('k');
    for (let i = 0; i < 3; i++) await writer.put('k', 'new');
    relay.switchTo(server.endpoint);
    await assert.rejects(nextEvent(watch), { name: 'CompactedError', compactRevision: 5 });
  });

  await t.test('continues in the same store, also if its last event has been compacted', async t => {
    const relay = await startRelay(t, server.endpoint);
    const watch = connectTestClient(t, relay.endpoint).watch('k');
    await watch.created;
    for (const value of ['first', 'kept', 'compacted']) {
      relay.switchTo(undefined);
      const { revision } = await writer.put('k', value);
      if (value === 'compacted') await writer.compact(revision);
      relay.switchTo(server.endpoint);
      assert.equal((await nextEvent(watch))?.kv.value, value);
    }
  });
}
