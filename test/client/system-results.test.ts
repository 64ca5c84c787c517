/** What a call returns with every transport: printable results, streamed ranges, and errors with the caller's stack. */
import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { CompactedError, type EtcdClient, EtcdError, type Range, type RangeStreamOptions } from 'kvorum';
import { LeaseLostError } from '../../src/client/client.js';
import { againstEveryTarget, take } from './targets.js';

/** Returns the properties that comparisons, spreading and cloning see. */
function enumerableKeys(result: object): string[] {
  return Reflect.ownKeys({ ...result }).map(String);
}

const keys = Array.from({ length: 45 }, (_, at) => `users/${String(at).padStart(3, '0')}`);

async function streamKeys(client: EtcdClient, range: Range, options?: RangeStreamOptions): Promise<string[]> {
  const found: string[] = [];
  for await (const kv of client.stream(range, options)) found.push(kv.key);
  return found;
}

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
  'KeyValue is logged and serialized as text, or as hex and base64 if it is not UTF-8': async target => {
    const client = target.client();
    const { revision } = await client.put('display/a', 'ü');
    await client.put('display/b', new Uint8Array([0xff, 0x00]));
    const [text, bytes] = (await client.getAll({ prefix: 'display/' })).kvs;
    assert.deepEqual(JSON.parse(JSON.stringify(text)), {
      key: 'display/a',
      value: 'ü',
      createRevision: revision,
      modRevision: revision,
      version: 1,
      lease: '0',
    });
    assert.deepEqual(JSON.parse(JSON.stringify(bytes)).value, { base64: '/wA=' });
    const numbers = `createRevision: ${revision}, modRevision: ${revision}, version: 1`;
    assert.equal(inspect(text, { breakLength: 200 }), `KeyValue { key: 'display/a', value: 'ü', ${numbers} }`);
    assert.match(inspect(bytes), /value: <Buffer ff 00>/);
    assert.deepEqual(enumerableKeys(text!), [
      'keyBytes',
      'valueBytes',
      'createRevision',
      'modRevision',
      'version',
      'lease',
      'key',
      'value',
    ]);
  },

  'a range result is an iterable plain object, also in a transaction': async target => {
    const client = target.client();
    await client.put('display/a', '1');
    const result = await client.getAll({ prefix: 'display/' });
    assert.deepEqual([...result], result.kvs);
    const { kvs, count, more, revision } = result;
    assert.deepEqual(result, { kvs, count, more, revision });
    assert.deepEqual(enumerableKeys(result), ['kvs', 'count', 'more', 'revision']);
    const { responses } = await client.txn({ success: [{ get: { prefix: 'display/' } }] });
    const [got] = responses;
    assert.ok(got?.kind === 'get');
    assert.deepEqual([...got], kvs);
  },

  'JSON.stringify accepts every result, including those with 64-bit integers': async target => {
    const client = target.client();
    const grant = await client.leaseGrant({ ttlSeconds: 100, id: 2n ** 61n + 1n });
    assert.equal(JSON.stringify(grant), `{"id":"2305843009213693953","ttlSeconds":${grant.ttlSeconds}}`);
    assert.deepEqual(grant, { id: 2n ** 61n + 1n, ttlSeconds: grant.ttlSeconds });
    await client.put('display/leased', 'v', { lease: grant });
    assert.match(JSON.stringify(await client.leases()), /"2305843009213693953"/);
    const left = await client.leaseTimeToLive(grant, { keys: true });
    assert.deepEqual(JSON.parse(JSON.stringify(left)).keyBytes, ['display/leased']);
    assert.match(inspect(left), /keyBytes: \[ 'display\/leased' \]/);
    const status = await client.status();
    assert.equal(JSON.parse(JSON.stringify(status)).clusterId, String(status.clusterId));
    const [member] = await client.memberList();
    assert.equal(JSON.parse(JSON.stringify(member)).id, String(member?.id));

    const watch = client.watch('display/a', { previous: true });
    await watch.created;
    const put = await client.put('display/a', '2', { previous: true });
    JSON.stringify(put);
    const [batch] = await take(watch.batches(), 1);
    watch.cancel();
    const { header, events } = JSON.parse(JSON.stringify(batch));
    assert.equal(header.clusterId, String(status.clusterId));
    assert.equal(events[0].kv.value, '2');

    await client.role.add('display');
    await client.role.grantPermission('display', { prefix: 'public/' }, 'read');
    const permissions = await client.role.get('display');
    assert.equal(JSON.stringify(permissions), '[{"type":"read","keyBytes":"public/","rangeEndBytes":"public0"}]');
    assert.match(inspect(permissions), /keyBytes: 'public\/'/);
    await client.role.delete('display');

    await using lock = await client.lock('display/lock');
    assert.deepEqual(JSON.parse(JSON.stringify(lock)), { key: lock.key, revision: lock.revision, isLost: false });
    assert.match(inspect(lock), /^Lock \{ key: 'display\/lock\//);
    await using lease = await client.lease({ ttlSeconds: 100 });
    assert.equal(JSON.parse(JSON.stringify(lease)).id, String(lease.id));
    assert.equal(JSON.parse(JSON.stringify(new LeaseLostError(5n, 'test'))).lease, '5');
  },

  // etcd has no RangeStream, so the client falls back to pagination.
  'stream reads a range at one revision': async target => {
    const client = target.client();
    await client.txn({ success: keys.map(put => ({ put, value: `of ${put}` })) });
    const { revision } = await client.put('other', 'key');
    assert.deepEqual(await streamKeys(client, { prefix: 'users/' }), keys);
    assert.deepEqual(await streamKeys(client, { prefix: 'users/' }, { limit: 33 }), keys.slice(0, 33));
    assert.deepEqual(await streamKeys(client, { from: 'users/040' }), keys.slice(40));
    assert.deepEqual(await streamKeys(client, 'other'), ['other']);
    assert.deepEqual(await streamKeys(client, 'none'), []);
    for await (const kv of client.stream({ prefix: 'users/' }, { keysOnly: true, limit: 1 }))
      assert.equal(kv.value, '');

    const seen: string[] = [];
    for await (const kv of client.stream({ prefix: 'users/' })) {
      if (seen.length === 0) await client.delete({ prefix: 'users/' });
      assert.equal(kv.value, `of ${kv.key}`);
      seen.push(kv.key);
    }
    assert.deepEqual(seen, keys, 'keys deleted during the stream are still returned');
    assert.deepEqual(await streamKeys(client, { prefix: 'users/' }, { revision }), keys);

    await assert.rejects(client.stream('a', { sortBy: 'key' } as RangeStreamOptions).next(), {
      code: 'KVORUM_INVALID_OPTION',
    });
    const aborted = AbortSignal.abort(new Error('enough'));
    await assert.rejects(client.stream('other', { signal: aborted }).next(), /enough/);
    await assert.rejects(client.stream('other', { revision: revision + 99 }).next(), /future revision/);
  },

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
      assert.match(error.stack ?? '', new RegExp(`at async (Object\\.)?${name} .*results\\.test`), name);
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
