/** Keys and values as text: no call changes a byte in either direction. */
import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import type { KeyValue, MirrorChange, Range } from 'kvorum';
import { eventually } from '../support/wait.js';
import { aborted, againstEveryTarget, take } from './targets.js';

const KEY = Uint8Array.of(0x6b, 0xff);
const VALUE = Uint8Array.of(0x1f, 0x8b);
const BASE64_KEY = { base64: 'a/8=' };

const toJson = (result: unknown) => JSON.parse(JSON.stringify(result));

function assertNotText(read: () => unknown, property: 'keyBytes' | 'valueBytes'): void {
  assert.throws(read, { code: 'KVORUM_INVALID_UTF8', message: new RegExp(property) });
}

function assertBinary(kv: KeyValue | undefined): void {
  assertNotText(() => kv?.key, 'keyBytes');
  assertNotText(() => kv?.value, 'valueBytes');
  assert.deepEqual([kv?.keyBytes, kv?.valueBytes], [KEY, VALUE]);
  assert.deepEqual([toJson(kv).key, toJson(kv).value], [BASE64_KEY, { base64: 'H4s=' }]);
  assert.match(inspect(kv), /<Buffer 1f 8b>/);
}

againstEveryTarget({
  'every result with a pair throws for text that is not UTF-8, and can be logged': async target => {
    const client = target.client().namespace('pairs/');
    const { revision } = await client.put(KEY, VALUE);
    assertBinary(await client.get(KEY));
    assertBinary((await client.getAll({ prefix: '' })).kvs[0]);
    assertBinary((await take(client.stream({ prefix: '' }), 1))[0]);
    assertBinary((await client.txn({ success: [{ get: KEY }] })).responses[0]?.kvs[0]);
    assertBinary((await client.put(KEY, VALUE, { previous: true })).previous);
    await client.stm(async tx => {
      assertBinary(await tx.get(KEY));
      tx.put(KEY, VALUE);
      assertBinary(await tx.get(KEY));
    });
    assertBinary((await client.delete(KEY, { previous: true })).previous[0]);
    const watch = client.watch({ prefix: '' }, { startRevision: revision + 1, previous: true });
    const [event] = await take(watch[Symbol.asyncIterator](), 1);
    watch.cancel();
    assertBinary(event?.kv);
    assertBinary(event?.previous);
  },

  'a copy of a pair has its text at every length, and only the bytes of other data': async target => {
    const client = target.client().namespace('copies/');
    for (const length of [7, 1_024, 1_025, 100_000]) {
      // Both characters are valid, and take three bytes each.
      const text = `\ufeff\ufffd${'x'.repeat(length - 6)}`;
      await client.put(text, text);
      const kv = (await client.get(text))!;
      for (const copy of [kv, { ...kv }, structuredClone(kv)]) assert.deepEqual([copy.key, copy.value], [text, text]);

      const bytes = new Uint8Array(length).fill(0xc3, -1);
      await client.put('binary', bytes);
      const binary = (await client.get('binary'))!;
      assertNotText(() => binary.value, 'valueBytes');
      for (const copy of [{ ...binary }, structuredClone(binary)]) {
        assert.deepEqual([copy.key, 'value' in copy, copy.valueBytes], ['binary', false, bytes]);
      }
    }
  },

  'a mirror follows a key that is not UTF-8, and throws only for its text': async target => {
    const client = target.client().namespace('mirrored/');
    using mirror = await client.mirror({ prefix: '' });
    const changes: MirrorChange[] = [];
    mirror.onChange(batch => changes.push(...batch));
    await client.put(KEY, VALUE);
    await mirror.sync();
    assertBinary([...mirror.values()][0]);
    for (const read of [() => mirror.keys(), () => [...mirror]]) assertNotText(read, 'keyBytes');
    await client.delete(KEY);
    await client.put('text', '1');
    await eventually(() => changes.length === 3);
    for (const change of changes.slice(0, 2)) {
      assertNotText(() => change.key, 'keyBytes');
      assertBinary(change.current ?? change.previous);
      assert.deepEqual([change.keyBytes, toJson(change).keyBytes], [KEY, BASE64_KEY]);
      assert.match(inspect(change), /keyBytes: <Buffer 6b ff>/);
    }
    assert.deepEqual(toJson(changes[2]), { key: 'text', keyBytes: 'text', current: toJson(mirror.get('text')) });
    assert.deepEqual([...mirror.keys()], ['text']);
  },

  'a lease lists a key that is not UTF-8 only as bytes': async target => {
    const client = target.client().namespace('leased/');
    await using lease = await client.lease({ ttlSeconds: 100 });
    await client.put(KEY, VALUE, { lease });
    const left = await lease.timeToLive({ keys: true });
    assertNotText(() => left?.keys, 'keyBytes');
    assert.deepEqual([structuredClone(left)?.keyBytes, toJson(left).keyBytes], [[KEY], [BASE64_KEY]]);
    assert.match(inspect(left), /<Buffer 6b ff>/);
  },

  'an election with a name and a value that are not UTF-8 passes the leadership on': async target => {
    const client = target.client().namespace('elected/');
    const election = client.election(KEY);
    const first = await election.campaign(VALUE, { ttlSeconds: 100 });
    assertNotText(() => first.key, 'keyBytes');
    assert.match(inspect(first), /<Buffer 6b ff/);
    const observer = election.observe();
    for (const leader of [await election.leader(), ...(await take(observer, 1))]) {
      assertNotText(() => leader?.value, 'valueBytes');
      assert.deepEqual([leader?.keyBytes, leader?.valueBytes], [first.keyBytes, VALUE]);
    }
    const campaign = election.campaign('second', { ttlSeconds: 100 });
    await client.delete(first.keyBytes);
    assert.equal(((await aborted(first.lost)) as Error).name, 'OwnershipLostError');
    assert.equal((await take(observer, 1))[0]?.value, 'second');
    await Promise.all([observer.return(), first.resign(), (await campaign).resign()]);
  },

  'every call rejects a string with a lone surrogate, and writes nothing': async target => {
    const client = target.client();
    const half = '😀'.slice(0, 1);
    const { revision } = await client.put('\ufffd', 'kept');
    using mirror = await client.mirror('\ufffd');
    const ranges: Range[] = [half, { prefix: half }, { from: 'a', to: half }];
    for (const call of [
      () => client.put(half, 'a'),
      () => client.put('a', half),
      () => client.get(half),
      ...ranges.map(range => () => client.delete(range)),
      () => client.txn({ compare: [{ key: 'a', value: half }] }),
      () => client.txn({ success: [{ put: 'a', value: half }] }),
      () => client.stm(tx => tx.put('a', half)),
      () => client.namespace(half),
      () => client.lock(half),
      () => client.user.add('a', half),
      () => mirror.get(half),
    ]) {
      await assert.rejects(async () => await call(), { code: 'KVORUM_INVALID_ARGUMENT' }, String(call));
    }
    assert.equal((await client.getAll('a')).revision, revision);
  },
});
