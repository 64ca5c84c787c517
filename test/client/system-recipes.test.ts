/** Namespaces, software transactions, mirrors and `tryLock`. */
import assert from 'node:assert/strict';
import {
  CompactedError,
  type EtcdClient,
  EtcdError,
  GrpcCode,
  type KeyValue,
  type Mirror,
  type MirrorChange,
} from 'kvorum';
import { eventually } from '../support/wait.js';
import { createDisconnectableClient } from './disconnectable-client.js';
import { withChannel } from './servers.js';
import { aborted, againstEveryTarget, take } from './targets.js';

const keysOf = (kvs: Iterable<KeyValue>): string[] => [...kvs].map(({ key }) => key);
const contentOf = (mirror: Mirror) => [...mirror].map(([key, { value }]) => `${key}=${value}`);
const describeChanges = (changes: readonly MirrorChange[]): string =>
  changes.map(({ key, previous, current }) => `${key}: ${previous?.value} to ${current?.value}`).join(', ');

function putAll(client: EtcdClient, keys: readonly (string | Uint8Array)[]) {
  return client.txn({ success: keys.map(key => ({ put: key, value: 'outside' })) });
}

againstEveryTarget({
  'a namespace confines keys and every kind of range, and namespaces nest': async target => {
    const client = target.client();
    const outside = ['ns.', 'ns/', 'ns0'];
    await putAll(client, outside);
    const space = client.namespace('ns/');
    for (const key of ['a', 'b']) await space.put(key, '1');
    await space.namespace('in/').put('c', '1');
    assert.equal((await client.get('ns/in/c'))?.value, '1');
    assert.equal((await space.put('a', '2', { previous: true })).previous?.key, 'a');
    assert.equal((await space.get('a'))?.key, 'a');
    for (const range of [{ prefix: '' }, { from: '' }, { from: 'a' }, { from: 'a', to: '\0' }]) {
      assert.deepEqual(keysOf(await space.getAll(range)), ['a', 'b', 'in/c']);
    }
    assert.deepEqual(keysOf(await space.getAll({ from: 'b', to: 'c' })), ['b']);
    assert.deepEqual(keysOf(await take(space.stream({ prefix: '' }), 9)), ['a', 'b', 'in/c']);
    await assert.rejects(space.put('', 'x'), { code: GrpcCode.InvalidArgument });
    assert.deepEqual(keysOf((await space.delete({ prefix: '' }, { previous: true })).previous), ['a', 'b', 'in/c']);
    assert.deepEqual(keysOf(await client.getAll({ prefix: 'ns' })), outside);
  },

  'a namespace whose prefix ends in 0xff ends at the next prefix': async target => {
    const client = target.client();
    await putAll(client, [Uint8Array.of(1, 0xff, 0xff), Uint8Array.of(2)]);
    const { kvs } = await client.namespace(Uint8Array.of(1, 0xff)).getAll({ prefix: Uint8Array.of(0xff) });
    assert.deepEqual(
      kvs.map(({ keyBytes }) => [...keyBytes]),
      [[0xff]],
    );
  },

  'a namespace confines transactions, watches and the keys of a lease': async target => {
    const client = target.client();
    const space = client.namespace('confined/');
    using watch = space.watch({ prefix: '' }, { previous: true });
    await watch.created;
    await using lease = await space.lease({ ttlSeconds: 600 });
    await client.put('confined0', 'outside', { lease });
    await space.put('confined0', '1', { lease });
    const result = await space.txn({
      compare: [{ key: { prefix: '' }, value: '1' }],
      success: [{ txn: { success: [{ put: 'confined0', value: '2', lease, previous: true }] } }, { get: { from: '' } }],
    });
    assert.ok(result.succeeded);
    assert.equal(result.responses[0].responses[0].previous?.key, 'confined0');
    assert.deepEqual(
      result.responses[1].kvs.map(({ key, value }) => [key, value]),
      [['confined0', '2']],
    );
    const events = await take(watch[Symbol.asyncIterator](), 2);
    assert.deepEqual(
      events.map(({ kv, previous }) => [kv.key, kv.value, previous?.key]),
      [
        ['confined0', '1', undefined],
        ['confined0', '2', 'confined0'],
      ],
    );
    assert.deepEqual((await lease.timeToLive({ keys: true }))?.keys, ['confined0']);
  },

  'a namespace confines locks and elections, and their keys serve as fencing tokens in it': async target => {
    const client = target.client();
    const [one, two] = [client.namespace('one/'), client.namespace('two/')];
    await using lock = await one.lock('job');
    await using _other = await two.lock('job');
    assert.equal(await client.tryLock('one/job'), undefined);
    assert.ok((await one.txn({ compare: [{ key: lock.key, createRevision: lock.revision }] })).succeeded);
    await using leadership = await one.election('e').campaign('me');
    assert.equal((await one.election('e').leader())?.key, leadership.key);
    const observer = one.election('e').observe();
    assert.equal((await observer.next()).value?.key, leadership.key);
    await observer.return();
    assert.equal((await client.election('one/e').leader())?.key, `one/${leadership.key}`);
    assert.equal(await two.election('e').leader(), undefined);
  },

  'tryLock returns the lock only if it is free, and otherwise leaves no key or lease': async target => {
    const client = target.client();
    const lock = await client.tryLock('try');
    const [leases, { revision }] = [await client.leases(), await client.getAll('try')];
    await using lease = await client.lease({ ttlSeconds: 600 });
    for (const options of [{}, { lease }]) assert.equal(await client.tryLock('try', options), undefined);
    assert.equal((await client.getAll('try')).revision, revision);
    await eventually(
      () => client.leases(),
      now => now.every(id => id === lease.id || leases.includes(id)),
    );
    await lock!.unlock();
    const attempts = await Promise.all([1, 2, 3, 4].map(() => client.tryLock('try')));
    assert.equal(attempts.filter(Boolean).length, 1);
    for (const attempt of attempts) await attempt?.unlock();
  },

  'stm loses no increment of concurrent callers, and returns the result of the committed attempt': async target => {
    const clients = [target.client(), target.client().namespace('')];
    const increment = (client: EtcdClient) =>
      client.stm(async tx => {
        const next = Number((await tx.get('stm/counter'))?.value ?? 0) + 1;
        tx.put('stm/counter', String(next));
        return next;
      });
    const results = await Promise.all([...clients, ...clients, ...clients].map(increment));
    assert.deepEqual(results.toSorted(), [1, 2, 3, 4, 5, 6]);
    assert.equal((await clients[0]!.get('stm/counter'))?.version, 6);
  },

  'stm reads one revision and its own writes, and runs again after a conflict or a compaction': async target => {
    const client = target.client().namespace('snapshot/');
    const writeBoth = (value: string) => client.txn({ success: ['a', 'b'].map(key => ({ put: key, value })) });
    await writeBoth('0');
    const seen: string[] = [];
    let attempts = 0;
    await client.stm(async tx => {
      const a = await tx.get('a');
      attempts += 1;
      const { revision } = attempts < 3 ? await writeBoth(String(attempts)) : { revision: 0 };
      if (attempts === 2) await client.compact(revision);
      seen.push(`${a?.value} ${(await tx.get('b'))?.value}`);
      tx.delete('a');
      tx.put('b', 'overwritten');
      tx.put('b', 'own');
      assert.deepEqual([await tx.get('a'), (await tx.get('b'))?.value], [undefined, 'own']);
    });
    assert.deepEqual([attempts, seen], [3, ['0 0', '2 2']]);
    assert.deepEqual(
      (await client.getAll({ prefix: '' })).kvs.map(({ key, value }) => [key, value]),
      [['b', 'own']],
    );
  },

  'stm writes nothing if the callback throws or the server rejects the commit': async target => {
    const client = target.client();
    const reason = new Error('enough');
    const throwing = client.stm(tx => {
      tx.put('unwritten', '');
      throw reason;
    });
    await assert.rejects(throwing, reason);
    const rejected = client.stm(tx => tx.put('unwritten', '', { lease: 12_345n }));
    await assert.rejects(rejected, { name: 'EtcdError', code: GrpcCode.NotFound });
    const ended = await client.stm(tx => tx);
    assert.throws(() => ended.put('unwritten', ''), { code: 'KVORUM_INVALID_ARGUMENT' });
    assert.equal(await client.get('unwritten'), undefined);
    client.close();
    await assert.rejects(
      client.stm(tx => tx.put('unwritten', '')),
      { name: 'ClosedError' },
    );
  },

  'a mirror follows its range, reports each revision, and keeps its state when it is closed': async target => {
    const client = target.client().namespace('mirrored/');
    await client.put('m/b', '1');
    using mirror = await client.mirror({ prefix: 'm/' });
    assert.deepEqual(contentOf(mirror), ['m/b=1']);
    const changes: string[] = [];
    mirror.onChange(batch => changes.push(describeChanges(batch)));
    await client.txn({
      success: [
        { put: 'm/b', value: '2' },
        { put: 'm/a', value: '1' },
      ],
    });
    await mirror.sync();
    assert.deepEqual(contentOf(mirror), ['m/a=1', 'm/b=2']);
    await client.delete('m/b');
    const { revision } = await client.put('elsewhere', '');
    await mirror.sync();
    assert.deepEqual([mirror.size, mirror.has('m/b'), mirror.get('m/a')?.value], [1, false, '1']);
    assert.ok(mirror.revision >= revision);
    assert.deepEqual(changes, ['m/b: 1 to 2, m/a: undefined to 1', 'm/b: 2 to undefined']);
    mirror.close();
    await assert.rejects(mirror.sync(), { code: GrpcCode.Canceled });
    assert.deepEqual([[...mirror.keys()], mirror.lost.aborted], [['m/a'], false]);
  },

  'a mirror distinguishes keys that are not UTF-8': async target => {
    const client = target.client().namespace('binary/');
    const keys = ['\ufffd', Uint8Array.of(0xfe), Uint8Array.of(0xff)];
    await client.txn({ success: keys.map((key, at) => ({ put: key, value: String(at) })) });
    using mirror = await client.mirror({ prefix: '' });
    assert.deepEqual(
      keys.map(key => mirror.get(key)?.value),
      ['0', '1', '2'],
    );
  },

  'a mirror loads its range again after a compaction, and reports the difference': async target => {
    const client = target.client();
    const { client: disconnectable, disconnect, reconnect } = createDisconnectableClient(client);
    await putAll(client, ['reload/gone', 'reload/kept']);
    using mirror = await disconnectable.mirror({ prefix: 'reload/' });
    const changes: string[] = [];
    mirror.onChange(batch => changes.push(describeChanges(batch)));
    disconnect();
    await client.delete('reload/gone');
    await client.put('reload/new', '1');
    await client.compact((await client.put('reload/new', '2')).revision);
    reconnect();
    await mirror.sync();
    assert.deepEqual(changes, ['reload/gone: outside to undefined, reload/new: undefined to 2']);
  },

  'mirror() rejects an invalid range, and a mirror that is lost with its client throws at every read': async target => {
    const client = target.client();
    await assert.rejects(client.mirror({ from: 'b', to: 'a' }), { message: 'mvcc: watcher range is empty' });
    const mirror = await client.mirror('lost');
    client.close();
    assert.equal(((await aborted(mirror.lost)) as Error).name, 'ClosedError');
    await assert.rejects(mirror.sync(), { name: 'ClosedError' });
    const lookups = [() => mirror.get('lost'), () => mirror.has('lost'), () => mirror.size];
    for (const read of [...lookups, () => mirror.keys(), () => mirror.values(), () => [...mirror]]) {
      assert.throws(read, error => error === mirror.lost.reason);
    }
  },

  'a range stream that breaks after each message yields every key at one revision': async target => {
    const client = target.client();
    const { channel } = client;
    const keys = Array.from({ length: 35 }, (_, at) => `broken/${at + 10}`);
    await putAll(client, keys);
    let breaks = 3;
    const breaking = withChannel(client, {
      unary: (...args) => channel.unary(...args),
      stream(method, listener) {
        const message = (bytes: Uint8Array): void => {
          listener.message(bytes);
          if (breaks-- <= 0) return;
          stream.cancel();
          listener.end(new EtcdError(GrpcCode.Unavailable, 'disconnected'));
        };
        const stream = channel.stream(method, { ...listener, message });
        return stream;
      },
    });
    const seen: string[] = [];
    for await (const { key } of breaking.stream({ prefix: 'broken/' })) {
      if (seen.push(key) === 1) await client.delete({ prefix: 'broken/' });
    }
    assert.deepEqual(seen, keys);
  },

  'a lock whose name exceeds the size limit of headers is released': async target => {
    const client = target.client();
    const lock = await client.lock('ü'.repeat(50_000));
    await lock.unlock();
    assert.equal(await client.get(lock.key), undefined);
  },

  'every read at a compacted revision throws CompactedError': async target => {
    const client = target.client();
    const { revision } = await client.put('compacted', '1');
    await client.compact((await client.put('compacted', '2')).revision);
    const reads = [
      () => client.get('compacted', { revision }),
      () => client.getAll('compacted', { revision }),
      () => client.txn({ success: [{ get: 'compacted', revision }] }),
      () => client.stream('compacted', { revision }).next(),
    ];
    for (const read of reads) {
      await assert.rejects(read, CompactedError);
      await assert.rejects(read, { code: GrpcCode.OutOfRange, compactRevision: 0 });
    }
  },

  'watches that are created together with rejected ones each receive their own events': async target => {
    const client = target.client();
    for (let round = 0; round < 5; round++) {
      const keys = Array.from({ length: 20 }, (_, at) => `together/${round}/${at}`);
      const rejected = round % 2 === 0 ? undefined : client.watch({ from: 'b', to: 'a' });
      const watches = keys.map(key => client.watch(key));
      await Promise.all(watches.map(watch => watch.created));
      if (rejected !== undefined) await assert.rejects(rejected.created, { message: 'mvcc: watcher range is empty' });
      await putAll(client, keys);
      const events = await Promise.all(watches.map(watch => take(watch[Symbol.asyncIterator](), 1)));
      assert.deepEqual(
        events.map(([event]) => event?.kv.key),
        keys,
      );
      for (const watch of watches) watch.cancel();
    }
  },
});
