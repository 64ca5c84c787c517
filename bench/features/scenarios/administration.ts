/** Maintenance, membership, users and roles. */
import assert from 'node:assert/strict';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { ALL_CLIENTS, BOTH_CLIENTS, type Context, ROOT, repeat, type Section } from '../feature.js';
import { countKeys, readRevision } from '../keys.js';

const STORE = { size: 20_000, startsWith: 'shared keys' } as const;
const USER = { username: 'user', password: 'password' } as const;

async function enableAuth({ client }: Context): Promise<void> {
  for (const { username, password } of [ROOT, USER]) {
    await client.user.add(username, password);
    await client.role.add(username);
    await client.user.grantRole(username, username);
  }
  await client.role.grantPermission(USER.username, 'other', 'read');
  await client.auth.enable();
}

export const ADMINISTRATION: Section = {
  title: 'administration',
  features: [
    {
      name: 'compact N overwritten keys',
      size: 5_000,
      valueBytes: 4_000,
      startsWith: 'keys',
      interfaces: ['gRPC'],
      async run({ size, keys, client, measure }) {
        await keys.fill(client, size);
        const revision = await readRevision(client);
        await measure(() => client.compact(revision, { physical: true }));
        await assert.rejects(client.get(keys.at(0), { revision: revision - 1 }), { name: 'CompactedError' });
      },
    },
    {
      ...STORE,
      name: 'defragment N keys',
      interfaces: ['gRPC'],
      async run({ size, client, measure }) {
        await measure(() => client.defragment());
        assert.equal(await countKeys(client), size);
      },
    },
    {
      ...STORE,
      name: 'snapshot of N keys',
      interfaces: BOTH_CLIENTS,
      async run({ size, keys, client, measure }) {
        // etcd's snapshot includes the free pages of its file.
        await client.defragment();
        let bytes = 0;
        await measure(async () => {
          for await (const chunk of client.snapshot()) bytes += chunk.bytes.length;
        });
        assert.ok(bytes > size * keys.value.length);
      },
    },
    {
      ...STORE,
      name: 'hash N keys',
      interfaces: ['gRPC'],
      async run({ client, measure }) {
        const response = await measure(() =>
          client.channel.unary(Method.HashKv, encode('etcdserverpb.HashKVRequest', {})),
        );
        assert.notEqual(decode('etcdserverpb.HashKVResponse', response).hash, 0);
      },
    },
    {
      name: 'status and member list, N times',
      size: 1_000,
      interfaces: ALL_CLIENTS,
      async run({ size, client, server, measure }) {
        const ask = async (): Promise<void> => {
          assert.notEqual((await client.status()).leader, 0n);
          assert.equal((await client.memberList()).length, server.endpoints.length);
        };
        await measure(() => repeat(size, 10, ask));
      },
    },
    {
      name: 'add N users, each with a role',
      size: 200,
      startsWith: 'new server',
      interfaces: ['gRPC'],
      async run({ size, keys, client, measure }) {
        const add = async (index: number): Promise<void> => {
          const name = `name-${index}`;
          await client.user.add(name, undefined);
          await client.role.add(name);
          await client.role.grantPermission(name, { prefix: keys.at(index) }, 'readwrite');
          await client.user.grantRole(name, name);
        };
        await measure(() => repeat(size, 10, add));
        assert.equal((await client.user.list()).length, size);
      },
    },
    {
      name: 'grant N permissions to a role, and use each',
      size: 500,
      startsWith: 'new server',
      interfaces: ['gRPC'],
      async run(context) {
        const { size, keys, server, measure } = context;
        await enableAuth(context);
        using root = server.kvorum.connect({ endpoints: server.endpoints, ...ROOT });
        using user = server.kvorum.connect({ endpoints: server.endpoints, ...USER });
        await Promise.all([root.get('other'), user.get('other')]);
        await measure(async () => {
          await repeat(size, 10, index => root.role.grantPermission(USER.username, keys.at(index), 'write'));
          await repeat(size, 10, index => user.put(keys.at(index), keys.value));
        });
        assert.equal(await countKeys(root), size);
      },
    },
    {
      name: 'N logins',
      size: 10,
      startsWith: 'new server',
      interfaces: ['gRPC'],
      async run(context) {
        const { size, client, measure } = context;
        await enableAuth(context);
        await measure(() =>
          repeat(size, 2, async () => assert.ok(await client.auth.authenticate(USER.username, USER.password))),
        );
      },
    },
  ],
};
