/** Export and import against a real cluster. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import type { EtcdClient } from '../../src/client/client.js';
import { connect } from '../../src/client/connect.js';
import { applyImport, exportKeys, parseKeyFile, planImport } from '../../src/key-file/index.js';
import { startTestCluster } from '../support/cluster.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { countValueKinds, generateEntries, toHex, VALUE_KINDS } from './generate.js';

async function plan(client: EtcdClient, contents: string | Uint8Array, replacePrefix?: string) {
  return await planImport(client, await parseKeyFile(Buffer.from(contents), 'f'), { replacePrefix });
}

async function readStore(client: EtcdClient): Promise<string[]> {
  return (await client.getAll({ prefix: '' })).kvs.map(({ key, value }) => `${key}=${value}`);
}

const toText = (keys: readonly Uint8Array[]): string[] => keys.map(key => Buffer.from(key).toString());

test('key files and a server with low limits', async t => {
  const cluster = await startTestCluster(t, { members: 1, maxTxnOps: 10, maxRequestBytes: 100_000 });
  // The code under test recognizes the errors of the unbundled client.
  const client = connect({ endpoints: cluster.endpoints });
  t.after(() => client.close());
  t.beforeEach(() => client.delete({ prefix: '' }));

  await t.test('export followed by import keeps every byte, and a second import writes nothing', async t => {
    const events = requireEvents(t, VALUE_KINDS);
    for (const seed of seeds(2, 30)) {
      const entries = generateEntries(new Prng(seed), 150);
      countValueKinds(events, entries);
      await client.delete({ prefix: '' });
      await Promise.all(entries.map(({ key, value }) => client.put(key, value)));
      const { contents } = await exportKeys(client, { format: seed % 2 === 0 ? 'json' : 'yaml' });
      await client.delete({ prefix: '' });
      await client.put('other key', '');
      await applyImport(client, await plan(client, contents, ''));
      const stored = (await client.getAll({ prefix: '' })).kvs.map(kv => ({ key: kv.keyBytes, value: kv.valueBytes }));
      assert.deepEqual(toHex(stored), toHex(entries), `seed ${seed}`);
      assert.deepEqual((await plan(client, contents, '')).changes, [], `seed ${seed}`);
    }
  });

  await t.test(
    'leased keys are not exported, overwritten or deleted, nor are keys outside the prefix deleted',
    async () => {
      const { id: lease } = await client.leaseGrant({ ttlSeconds: 600 });
      for (const key of ['a/lock', 'a/node']) await client.put(key, 'held', { lease });
      for (const key of ['a/old', 'a/same', 'a/changed', 'b']) await client.put(key, '1');
      const { contents, ...counts } = await exportKeys(client, { prefix: 'a/' });
      assert.deepEqual(
        [toText([contents]), counts],
        [['a/changed: 1\na/old: 1\na/same: 1\n'], { exported: 3, leased: 2 }],
      );
      const planned = await plan(client, 'a/lock: x\na/same: 1\na/changed: 2\nc: 3', 'a/');
      assert.deepEqual([planned.unchanged, toText(planned.leased)], [1, ['a/lock']]);
      assert.deepEqual(await applyImport(client, planned), { created: 1, updated: 1, deleted: 1, conflicts: [] });
      assert.deepEqual(await readStore(client), [
        'a/changed=2',
        'a/lock=held',
        'a/node=held',
        'a/same=1',
        'b=1',
        'c=3',
      ]);
    },
  );

  await t.test('a key that changes after the plan keeps that change, and the other keys are written', async () => {
    for (const key of ['b', 'x', 'y']) await client.put(key, 'old');
    const planned = await plan(client, 'a: new\nb: new\nc: new\nd: new', '');
    for (const key of ['a', 'b', 'x']) await client.put(key, 'theirs');
    await client.put('c', 'new');
    assert.deepEqual(toText((await applyImport(client, planned)).conflicts), ['a', 'b', 'x']);
    assert.deepEqual(await readStore(client), ['a=theirs', 'b=theirs', 'c=new', 'd=new', 'x=theirs']);
  });

  await t.test('a transaction whose response is lost is applied once', async () => {
    const planned = await plan(client, 'a: 1');
    cluster.inject({ method: 'Txn', error: 'timeout', when: 'after', times: 1 });
    assert.deepEqual(await applyImport(client, planned), { created: 1, updated: 0, deleted: 0, conflicts: [] });
    assert.equal((await client.get('a'))?.version, 1);
  });

  await t.test('a value that the server rejects for its size is reported with its line, before any write', async () => {
    const small = Array.from({ length: 30 }, (_, at) => `k${at}: 1\n`).join('');
    for (const size of [100_001, 1_000_000]) {
      const planned = await plan(client, `${small}z: ${'x'.repeat(size)}`);
      await assert.rejects(applyImport(client, planned), { code: 'KVORUM_INVALID_KEY_FILE', message: /^f:31: / });
      assert.deepEqual(await readStore(client), []);
    }
  });

  await t.test('an entry that fits a put but no transaction is imported', async () => {
    const [key, value] = ['k'.repeat(900), 'x'.repeat(99_000)];
    await applyImport(client, await plan(client, `${key}: ${value}\nsecond: ${value}`));
    assert.deepEqual(await readStore(client), [`${key}=${value}`, `second=${value}`]);
  });
});
