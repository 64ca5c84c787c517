import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import { LeaseLostError } from '../../src/client/client.js';
import { againstEveryTarget, take } from './targets.js';

/** Returns the properties that comparisons, spreading and cloning see. */
function enumerableKeys(result: object): string[] {
  return Reflect.ownKeys({ ...result }).map(String);
}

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
});
