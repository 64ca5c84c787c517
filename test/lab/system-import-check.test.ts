/** The dry run of an import refuses what the import would refuse, and has no effect. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { ClusterOptions } from 'kvorum';
import { enableAuthWithReader } from '../support/users.js';
import { eventually } from '../support/wait.js';
import { startTestLab } from './lab-fixture.js';

async function start(t: TestContext, options: ClusterOptions) {
  const { cluster, lab, readState } = await startTestLab(t, { members: 1, bcryptCost: 4, ...options });
  const { origin, password } = new URL(lab.variable);
  const headers: Record<string, string> = { authorization: `Bearer ${password}` };
  const post = (path: string, body: object) =>
    fetch(`${origin}${path}`, { method: 'POST', headers, body: JSON.stringify(body) });
  return {
    client: cluster.client(),
    readState,
    /** Returns `ok`, or the code of the error. */
    async send(query: string, file: object): Promise<string> {
      const { error } = (await (await post(`/lab/import?${query}`, file)).json()) as { error?: { code: string } };
      return error?.code ?? 'ok';
    },
    async logIn(name: string): Promise<void> {
      const response = await post('/v3/auth/authenticate', { name, password: 'secret' });
      headers['etcd-token'] = ((await response.json()) as { token: string }).token;
    },
  };
}

test('a dry run accepts no value that is too large for the import, and refuses few that fit', async t => {
  const maxRequestBytes = 20_000;
  const { client, send, logIn } = await start(t, { maxRequestBytes });
  const compare = async (): Promise<void> => {
    const results: string[] = [];
    for (let bytes = maxRequestBytes - 45; bytes <= maxRequestBytes; bytes += 1) {
      const file = { key: 'x'.repeat(bytes) };
      results.push(`${await send('dryRun=true', file)} ${await send('', file)}`);
    }
    assert.deepEqual([results[0], results.at(-1), results.includes('ok file')], ['ok ok', 'file file', false]);
    assert.ok(results.filter(result => result === 'file ok').length <= 8, results.join());
  };
  await compare();
  await enableAuthWithReader(client);
  await logIn('root');
  await compare();
});

test('a dry run refuses a change of a key that the user may only read', async t => {
  const { client, send, logIn } = await start(t, {});
  await client.put('public/a', '1');
  await enableAuthWithReader(client);
  await client.role.grantPermission('public', 'public/own', 'write');
  await logIn('reader');
  for (const [query, file, expected] of [
    ['', { 'public/a': '2' }, 'permission'],
    ['replace=true&prefix=public/', { 'public/own': '1' }, 'permission'],
    ['', { 'public/a': '1', 'public/own': '1' }, 'ok'],
  ] as const) {
    assert.deepEqual([await send(`${query}&dryRun=true`, file), await send(query, file)], [expected, expected]);
  }
});

test('a dry run refuses puts beyond the quota without raising the alarm, and all puts during the alarm', async t => {
  const { client, send, readState } = await start(t, { quotaBackendBytes: 1_000_000 });
  await client.put('old', '');
  await eventually(readState, ({ members }) => members[0]?.sizeBytes != null);
  const large = { key: 'x'.repeat(1_000_000) };
  assert.equal(await send('dryRun=true', { key: 'small' }), 'ok');
  assert.equal(await send('dryRun=true', large), 'quota');
  assert.deepEqual((await readState()).alarms, []);
  assert.equal(await send('', large), 'etcd');
  await eventually(readState, ({ alarms }) => alarms.includes('NOSPACE'));
  assert.equal(await send('dryRun=true', { key: 'small' }), 'etcd');
  assert.equal(await send('dryRun=true&replace=true', {}), 'ok');
});
