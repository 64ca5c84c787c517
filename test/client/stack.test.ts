/** The stack trace of a failed call must contain the line that awaits it, with every transport. */
import assert from 'node:assert/strict';
import { CompactedError, type EtcdClient, EtcdError } from 'kvorum';
import { againstEveryTarget } from './targets.js';

/** Calls that fail. Each is awaited in a named function, which the stack trace must contain. */
const FAILING_CALLS: Readonly<Record<string, (client: EtcdClient) => Promise<unknown>>> = {
  async awaitsPut(client) {
    await client.put('stack', 'v', { lease: 99n });
  },
  async awaitsGet(client) {
    await client.get('stack', { revision: 2 ** 40 });
  },
  async awaitsTxn(client) {
    await client.txn({ success: [{ get: 'stack', revision: 2 ** 40 }] });
  },
  async awaitsRole(client) {
    await client.role.get('nobody');
  },
  async awaitsLock(client) {
    await client.lock('stack', { lease: 99n });
  },
  async awaitsLockInTime(client) {
    await client.lock('taken', { timeoutMs: 50 });
  },
  async awaitsCampaign(client) {
    await client.election('stack').campaign('v', { lease: 99n });
  },
  async awaitsAll(client) {
    await Promise.all([client.get('stack', { revision: 2 ** 40 })]);
  },
  async awaitsWatch(client) {
    for await (const _event of client.watch('stack', { startRevision: 1 }));
  },
  async awaitsCompaction(client) {
    await client.compact(2 ** 40);
  },
};

againstEveryTarget({
  'the stack trace of a failed call contains the line that awaits it': async target => {
    const client = target.client();
    await using _taken = await client.lock('taken');
    const { revision } = await client.put('stack', 'v');
    await client.compact(revision);
    for (const [name, run] of Object.entries(FAILING_CALLS)) {
      const error = await run(client).then(
        () => assert.fail(`${name} did not fail`),
        (reason: unknown) => reason,
      );
      assert.ok(error instanceof EtcdError, `${name}: ${error}`);
      assert.match(error.stack ?? '', new RegExp(`at async (Object\\.)?${name} .*stack\\.test`), name);
      assert.ok(error.stack?.includes(error.message), `the stack of ${name} contains the message`);
    }
  },

  "concurrent failures have separate stack traces, and a signal's reason keeps its own": async target => {
    const client = target.client();
    const first = async () => await client.get('a', { revision: 2 ** 40 });
    const second = async () => await client.get('b', { revision: 2 ** 40 });
    const failed = [first(), second()].map(call => call.catch((error: Error) => error.stack));
    const [stackOfFirst, stackOfSecond] = await Promise.all(failed);
    assert.match(String(stackOfFirst), /at async first /);
    assert.match(String(stackOfSecond), /at async second /);
    const reason = new CompactedError(1);
    const { stack } = reason;
    await assert.rejects(client.get('a', { signal: AbortSignal.abort(reason) }), error => error === reason);
    assert.equal(reason.stack, stack);
  },
});
