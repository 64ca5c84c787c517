/** The client's auth API and login handling. The same cases run against etcd and kvorum. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { EtcdClient } from 'kvorum';
import { connectTestClient, nextEvent } from './servers.js';

/** Runs the cases as subtests. The server must be new, and should have the lowest bcrypt cost. */
export async function runAuthCases(context: TestContext, endpoints: readonly string[]): Promise<void> {
  const connectAs = (username?: string, password = ''): EtcdClient =>
    connectTestClient(context, endpoints, username === undefined ? {} : { username, password });
  const anonymous = connectAs();
  const root = connectAs('root', 'secret');
  const ann = connectAs('ann', 'wonder');

  await context.test('users, roles and permissions can be added, listed and removed', async () => {
    await anonymous.user.add('root', 'secret');
    await anonymous.user.add('ann', 'wonder');
    await anonymous.user.add('bare', undefined);
    await assert.rejects(anonymous.user.add('ann', 'x'), { code: 9, message: 'etcdserver: user name already exists' });
    await assert.rejects(anonymous.user.add('long', 'x'.repeat(73)), { message: /bcrypt|72/ });
    assert.deepEqual(await anonymous.user.list(), ['ann', 'bare', 'root']);
    await anonymous.role.add('readers');
    await anonymous.role.add('root');
    await anonymous.role.grantPermission('readers', { prefix: 'public/' }, 'read');
    await anonymous.role.grantPermission('readers', 'own', 'readwrite');
    const granted = (await anonymous.role.get('readers')).map(({ type, keyBytes, rangeEndBytes }) => [
      type,
      Buffer.from(keyBytes).toString(),
      Buffer.from(rangeEndBytes).toString(),
    ]);
    assert.deepEqual(granted, [
      ['readwrite', 'own', ''],
      ['read', 'public/', 'public0'],
    ]);
    await anonymous.role.add('gone');
    await anonymous.role.delete('gone');
    assert.deepEqual(await anonymous.role.list(), ['readers', 'root']);
    await anonymous.user.grantRole('ann', 'readers');
    await anonymous.user.grantRole('root', 'root');
    assert.deepEqual(await anonymous.user.get('ann'), ['readers']);
    const { enabled, revision } = await anonymous.auth.status();
    assert.equal(enabled, false);
    await anonymous.role.revokePermission('readers', 'own');
    await anonymous.role.grantPermission('readers', 'own', 'readwrite');
    assert.equal((await anonymous.auth.status()).revision, revision + 2);
  });

  await context.test('a client with credentials works before and after authentication is enabled', async () => {
    await ann.put('own', 'before');
    await assert.rejects(anonymous.auth.authenticate('ann', 'wonder'), {
      code: 9,
      message: 'etcdserver: authentication is not enabled',
    });
    await anonymous.auth.enable();
    assert.equal((await ann.get('own'))?.value, 'before');
    await assert.rejects(anonymous.get('own'), { code: 3, message: 'etcdserver: user name is empty' });
    await root.put('public/a', '1');
    assert.equal((await ann.get('public/a'))?.value, '1');
    const denied = { code: 7, message: 'etcdserver: permission denied' };
    await assert.rejects(ann.put('public/a', '2'), denied);
    await assert.rejects(ann.get('other'), denied);
    assert.deepEqual(await ann.user.get('ann'), ['readers']);
    await assert.rejects(ann.user.list(), denied);
    assert.deepEqual(await root.auth.status().then(({ enabled }) => enabled), true);
  });

  await context.test('a login fails with a wrong or missing password or an unknown user', async () => {
    const failed = { code: 3, message: 'etcdserver: authentication failed, invalid user ID or password' };
    await assert.rejects(connectAs('ann', 'wrong').get('own'), failed);
    await assert.rejects(connectAs('nobody', 'x').get('own'), failed);
    await assert.rejects(connectAs('ann').get('own'), failed);
    await assert.rejects(connectAs('bare', 'x').get('own'), { message: /password was given for no password user/ });
    assert.match(await root.auth.authenticate('ann', 'wonder'), /^[a-zA-Z]{16}\.\d+$/);
  });

  await context.test('calls, watches, leases and snapshots log in again after the token is invalidated', async () => {
    // Setting a password invalidates the user's tokens, even if the password is the same.
    const invalidateTokens = async (): Promise<void> => {
      await root.user.changePassword('ann', 'wonder');
      await root.user.changePassword('root', 'secret');
    };
    await ann.get('own');
    await invalidateTokens();
    const gets = Array.from({ length: 20 }, () => ann.get('own'));
    for (const kv of await Promise.all(gets)) assert.equal(kv?.value, 'before');
    await ann.put('own', 'after');

    await invalidateTokens();
    await using lease = await root.lease({ ttlSeconds: 60 });
    await root.put('public/leased', 'x', { lease });

    await invalidateTokens();
    using watch = ann.watch({ prefix: 'public/' });
    await watch.created;
    await root.put('public/b', '3');
    const event = await nextEvent(watch);
    assert.deepEqual([event?.kv.key, event?.kv.value], ['public/b', '3']);

    await invalidateTokens();
    let bytes = 0;
    for await (const chunk of root.snapshot()) bytes += chunk.bytes.length;
    assert.ok(bytes > 10_000);

    using deniedWatch = ann.watch('other');
    await assert.rejects(deniedWatch.created, { code: 7, message: 'etcdserver: permission denied' });
  });

  await context.test('clients with and without credentials work after authentication is disabled', async () => {
    await root.auth.disable();
    await anonymous.put('other', 'x');
    assert.equal((await ann.get('other'))?.value, 'x');
    await anonymous.user.revokeRole('ann', 'readers');
    await anonymous.user.delete('ann');
    assert.deepEqual(await anonymous.user.list(), ['bare', 'root']);
  });
}
