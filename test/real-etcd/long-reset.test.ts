/** What a test finds after the reset of a fixture, on kvorum and on etcd. */
import assert from 'node:assert/strict';
import { connect, type EtcdClient, GrpcCode } from 'kvorum';
import type { FixtureGetters } from 'kvorum/testing';
import { Method } from '../../src/wire/methods.js';
import { encode } from '../../src/wire/schema.js';
import { ETCD_RELEASES } from '../support/etcd.js';
import { ALL_SERVERS, Suite, testOn } from './servers.js';

const ROOT = { username: 'root', password: 'secret' };

/** Returns everything that a reset restores. */
async function readState({ client, cluster }: FixtureGetters) {
  const { kvs } = await client.getAll({ prefix: '' });
  const leases = (await client.leases()).sort();
  const [users, roles] = [await client.user.list(), await client.role.list()];
  return {
    keys: kvs.map(({ keyBytes, valueBytes, version, lease }) => [[...keyBytes], [...valueBytes], version, lease]),
    leases: await Promise.all(leases.map(async id => [id, (await client.leaseTimeToLive(id))?.grantedTtlSeconds])),
    users: await Promise.all(users.map(async name => [name, await client.user.get(name)])),
    roles: await Promise.all(roles.map(async name => [name, JSON.stringify(await client.role.get(name))])),
    alarms: await client.alarms(),
    listed: (await client.memberList()).length,
    members: cluster.members.map(({ name, endpoint, running, paused }) => [name, endpoint, running, paused]),
  };
}

/** Runs each change as a test, and asserts that the next test finds the state of the first. */
async function checkResets(suite: Suite, changes: Record<string, (fixtures: FixtureGetters) => Promise<unknown>>) {
  const initial = await suite.run(readState);
  for (const [name, change] of Object.entries(changes)) {
    await suite.run(change);
    assert.deepEqual(await suite.run(readState), initial, `after ${name}`);
  }
  return initial;
}

async function enableAuth(client: EtcdClient): Promise<void> {
  await client.user.add(ROOT.username, ROOT.password);
  await client.role.add('root');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
}

testOn(ALL_SERVERS, 'a reset restores the keys with their versions, and the leases of setup', async t => {
  const suite = new Suite(t, {
    initialKeys: { 'config/a': '1', 'config/b': '2' },
    maxTxnOps: 4,
    setup: async ({ client }) => {
      for (const value of ['x', 'y', 'z']) await client.put('counter', value);
      await client.put(Uint8Array.of(0), Uint8Array.of(255));
      await client.put('leased', '', { lease: await client.leaseGrant({ id: 7n, ttlSeconds: 600 }) });
      for (let at = 0; at < 20; at++) await client.put(`many/${at}`, `${at}`);
    },
  });
  const { keys, leases } = await checkResets(suite, {
    'new keys': ({ client }) => Promise.all(['a', 'config/aa', 'many/3x', 'z'].map(key => client.put(key, ''))),
    'the same value again': ({ client }) => client.put('counter', 'z'),
    'the deletion of all keys': ({ client }) => client.delete({ prefix: '' }),
    'a compaction': async ({ client }) => client.compact((await client.put('config/a', 'other')).revision),
    'a new lease': async ({ client }) => client.put('config/b', '2', { lease: await client.lease({ ttlSeconds: 60 }) }),
    'a replaced lease': ({ client }) =>
      client.leaseRevoke(7n).then(() => client.leaseGrant({ id: 7n, ttlSeconds: 99 })),
    'new users': ({ client }) => client.user.add('ann', 'pw').then(() => client.role.add('reader')),
  });
  assert.equal(keys.length, 25);
  assert.deepEqual(leases, [[7n, 600]]);
});

testOn(ALL_SERVERS, 'a reset ends faults and alarms', async t => {
  const suite = new Suite(t, { initialKeys: { a: '1' }, strictReconfigCheck: false });
  await checkResets(suite, {
    'a killed leader and a paused follower': async ({ cluster, client }) => {
      await client.put('a', '2');
      const leader = await cluster.waitForLeader();
      await leader.kill();
      await cluster.members.find(member => member !== leader)?.pause();
    },
    'the stop of all members': ({ cluster }) => Promise.all(cluster.members.map(member => member.kill())),
    'an alarm': async ({ client }) => {
      const request = { action: 1, memberID: (await client.status()).memberId, alarm: 1 };
      await client.channel.unary(Method.Alarm, encode('etcdserverpb.AlarmRequest', request));
      assert.equal((await client.alarms()).length, 1);
    },
    'a new learner': ({ client }) => client.memberAdd(['http://127.0.0.1:1'], { learner: true }),
    'the close of the cluster': ({ cluster }) => cluster.close(),
  });
});

testOn(ALL_SERVERS, 'a reset restores users, passwords and roles, and the client has all permissions', async t => {
  const suite = new Suite(t, {
    members: 1,
    setup: async ({ client }) => {
      await client.put('app/a', '1');
      await client.role.add('app');
      await client.role.grantPermission('app', { prefix: 'app/' }, 'read');
      await client.role.grantPermission('app', 'single', 'readwrite');
      await client.user.add('ann', 'first');
      await client.user.add('certificate', undefined);
      await client.user.grantRole('ann', 'app');
      await enableAuth(client);
    },
  });
  const asRoot = async ({ endpoints }: FixtureGetters, change: (client: EtcdClient) => Promise<unknown>) => {
    using client = connect({ endpoints, ...ROOT });
    await change(client);
  };
  const { users } = await checkResets(suite, {
    'a new user': ({ client }) => client.user.add('bob', 'pw'),
    'a deleted role': ({ client }) => client.role.delete('app'),
    'disabled auth': ({ client }) => client.auth.disable(),
    'a watch': async ({ client }) => void (await client.watch('app/a').created),
    'a new password of root': ({ client }) => client.user.changePassword('root', 'new').then(() => client.put('b', '')),
    "another client's password of root": fixtures => asRoot(fixtures, root => root.user.changePassword('root', 'new')),
    "another client's password of a user": fixtures => asRoot(fixtures, root => root.user.changePassword('ann', 'new')),
  });
  assert.equal(users.length, 3);
  await suite.run(async ({ endpoints }) => {
    using ann = connect({ endpoints, username: 'ann', password: 'first' });
    assert.equal((await ann.get('app/a'))?.value, '1');
    await assert.rejects(ann.put('app/a', '2'), { code: GrpcCode.PermissionDenied });
  });
});

testOn(ALL_SERVERS, 'a reset disables the auth that another client has enabled', async t => {
  await checkResets(new Suite(t, { members: 1, initialKeys: { a: '1' } }), {
    'enabled auth': async ({ endpoints }) => {
      using client = connect({ endpoints });
      await enableAuth(client);
    },
  });
});

testOn(ALL_SERVERS, 'each test has the users that another client has added in setup', async t => {
  const setup = async ({ endpoints }: Pick<FixtureGetters, 'endpoints'>) => {
    using client = connect({ endpoints });
    await client.put('a', '1');
    await enableAuth(client);
  };
  const suite = new Suite(t, { members: 1, setup });
  await suite.beforeAll(async () => {});
  for (const _ of [1, 2]) {
    await suite.run(async ({ endpoints }) => {
      using root = connect({ endpoints, ...ROOT });
      assert.equal((await root.put('a', '2', { previous: true })).previous?.value, '1');
      await root.user.add('ann', 'pw');
    });
  }
});

testOn(ALL_SERVERS, 'sequential and concurrent tests begin with the data of a beforeAll hook', async t => {
  const suite = new Suite(t, { members: 1, initialKeys: { a: '1', b: '2' } });
  let ofHook: EtcdClient | undefined;
  await suite.beforeAll(async ({ client }) => {
    ofHook = client;
    await client.delete('a');
    await client.put('c', '3');
    await enableAuth(client);
  });
  const { members: _own, ...initial } = await checkResets(suite, { 'a put': ({ client }) => client.put('c', '4') });
  const { members: _other, ...concurrent } = await suite.run(readState, true);
  assert.deepEqual(concurrent, initial);
  assert.equal(initial.keys.length, 2);
  assert.equal((await ofHook?.get('c'))?.value, '3');
});

testOn(ETCD_RELEASES, 'a reset after changes of keys, leases and users restarts no member', async t => {
  const suite = new Suite(t, { members: 1, initialKeys: { a: '1' }, setup: ({ client }) => enableAuth(client) });
  const revision = await suite.run(async ({ client }) => {
    await client.user.add('ann', 'pw');
    for (const value of 'xyz') await client.put('a', value);
    return (await client.put('b', '', { lease: await client.leaseGrant({ ttlSeconds: 60 }) })).revision;
  });
  // A cluster that starts again without data has lower revisions.
  assert.ok((await suite.run(({ client }) => client.status())).revision > revision);
});

testOn(ETCD_RELEASES, "the history of earlier tests does not use up a test's quota", async t => {
  const suite = new Suite(t, { members: 1, quotaBackendBytes: 8 << 20 });
  for (let at = 0; at < 6; at++) {
    await suite.run(async ({ client }) => {
      for (const key of 'abc') await client.put(key, new Uint8Array(1 << 20));
      // etcd updates the size of its store only when it commits.
      await client.defragment();
    });
  }
});
