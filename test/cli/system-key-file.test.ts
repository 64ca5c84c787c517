/** `kvorum export` and `kvorum import` with the cluster of a folder. */
import assert from 'node:assert/strict';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { KEY_FILE_BYTES_MAX } from '../../src/key-file/format/entries.js';
import { startTestCluster } from '../support/cluster.js';
import { runKvorum, startKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';

test('export and import', async t => {
  const cwd = temporaryDirectory();
  const cluster = await startTestCluster(t, { members: 1, dataDir: join(cwd, 'kvorum.data'), unsafeNoFsync: true });
  const client = cluster.client();
  const kvorum = async (words: string, input?: string | Uint8Array) => {
    const { code, stdout, stderr } = await runKvorum(words.split(' '), { cwd, input });
    return { code, stdout, stderr };
  };
  const readStore = async () => (await client.getAll({ prefix: '' })).kvs.map(({ key, value }) => `${key}=${value}`);
  const initial = ['app/a=1', 'app/b=2', 'other=3'];
  t.beforeEach(async () => {
    await client.delete({ prefix: '' });
    for (const pair of initial) await client.put(...(pair.split('=') as [string, string]));
  });

  await t.test('export prints the keys of a prefix, and counts the leased ones on stderr', async () => {
    await client.put('app/lock', '', { lease: await client.leaseGrant({ ttlSeconds: 600 }) });
    const expected = { code: 0, stdout: 'app/a: 1\napp/b: 2\n', stderr: 'kvorum: left out 1 leased key\n' };
    assert.deepEqual(await kvorum('export app/'), expected);
    assert.deepEqual(JSON.parse((await kvorum('export -w json')).stdout), { 'app/a': '1', 'app/b': '2', other: '3' });
  });

  await t.test('import --dry-run lists escaped changes, and --replace deletes only with --yes', async () => {
    writeFileSync(join(cwd, 'keys.yaml'), 'app/a: 007\n"app/\\e": x\nother: 3\n');
    const changes = '+ app/\\x1b: "x"\n~ app/a: "1" -> "007"\n- app/b\n';
    const stdout = `${changes}dry run: 1 to create, 1 to update, 1 to delete, 1 unchanged\n`;
    assert.deepEqual(await kvorum('import keys.yaml --replace --dry-run'), { code: 0, stdout, stderr: '' });
    const unconfirmed = await kvorum('import keys.yaml --replace', 'y\n');
    assert.match(unconfirmed.stderr, /deletes 1 key .*"app\/b"; add --yes/);
    assert.deepEqual([unconfirmed.code, await readStore()], [1, initial]);
    assert.equal((await kvorum('import - --replace --prefix app/ --yes', 'app/a: 007')).code, 0);
    assert.deepEqual(await readStore(), ['app/a=007', 'other=3']);
  });

  await t.test('import rejects invalid input with one line, and writes nothing', async () => {
    writeFileSync(join(cwd, 'large'), '');
    truncateSync(join(cwd, 'large'), KEY_FILE_BYTES_MAX + 1);
    const cases: readonly [words: string, input: string | Uint8Array, cause: RegExp][] = [
      ['import -', 'new: 1\nb: c: d\n', /stdin:2: /],
      ['import - --replace --yes', '', /is empty/],
      ['import - --replace --yes --prefix=', '{}', /--prefix is empty/],
      ['import - --prefix app/', '{}', /add --replace/],
      ['import -', Buffer.alloc(KEY_FILE_BYTES_MAX + 1, '#'), /64 MiB/],
      ['import large', '', /64 MiB/],
      ['import missing.yaml', '', /no such file/],
    ];
    for (const [words, input, cause] of cases) {
      const { code, stderr } = await kvorum(words, input);
      assert.match(stderr, new RegExp(`^kvorum: .*${cause.source}.*\n$`), words);
      assert.deepEqual([code, await readStore()], [1, initial], words);
    }
  });

  await t.test('an import that has stopped says how far it came, and a second one writes only the rest', async () => {
    const input = Array.from({ length: 200 }, (_, at) => `k${at}: 1\n`).join('');
    cluster.inject({ method: 'Txn', skip: 1, times: 1, error: 'no-space' });
    const { code, stderr } = await kvorum('import -', input);
    assert.deepEqual([code, /after 128 of 200 changes/.test(stderr)], [1, true], stderr);
    assert.equal((await kvorum('import -', input)).stdout, '72 created, 0 updated, 0 deleted, 128 unchanged\n');
  });

  await t.test('import fails and names a key that another client has changed meanwhile', async t => {
    const rule = cluster.inject({ method: 'Txn', skip: 1, times: 1, hold: true });
    const command = startKvorum(t, ['import', '-'], { cwd, input: 'app/a: file\napp/b: file\n' });
    const held = await rule.next();
    await client.put('app/b', 'theirs');
    held.release();
    const { code, stderr } = await command.waitForExit();
    assert.match(stderr, /did not write 1 key .*"app\/b"/);
    assert.deepEqual([code, await readStore()], [1, ['app/a=file', 'app/b=theirs', 'other=3']]);
  });
});
