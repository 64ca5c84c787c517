/**
 * An alarm must not disable permission checks. etcd before 3.6 skips them while an alarm is active (etcd pull request
 * 22386), so a user who can fill the store can disable auth. The expected results are therefore listed here instead of
 * being compared with a real etcd.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ask, type CallName } from '../support/calls.js';
import { startTestCluster } from '../support/cluster.js';
import { GrpcClient } from '../support/grpc-client.js';
import type { Message } from '../support/messages.js';

const DENIED = '7 etcdserver: permission denied';
const NO_SPACE = '8 etcdserver: mvcc: database space exceeded';
const CORRUPT = '15 etcdserver: corrupt cluster';
const secret = Buffer.from('secret');
const lease = 0x7201n;

/** Calls by a user without permissions, and their results with no alarm, with NOSPACE and with CORRUPT. */
const CASES: readonly (readonly [CallName, Message, string, string, string])[] = [
  ['AuthDisable', {}, DENIED, DENIED, DENIED],
  ['UserAdd', { name: 'eve', password: 'eve' }, DENIED, DENIED, DENIED],
  ['UserGrantRole', { user: 'ann', role: 'root' }, DENIED, DENIED, DENIED],
  ['RoleGrantPermission', { name: 'one', perm: { permType: 2, key: secret } }, DENIED, DENIED, DENIED],
  ['Range', { key: secret }, DENIED, DENIED, DENIED],
  ['DeleteRange', { key: secret }, DENIED, DENIED, CORRUPT],
  ['Put', { key: secret }, DENIED, NO_SPACE, CORRUPT],
  ['Txn', { success: [{ request_delete_range: { key: secret } }] }, DENIED, DENIED, CORRUPT],
  ['LeaseRevoke', { ID: lease }, DENIED, DENIED, CORRUPT],
  ['Compact', { revision: 2n }, DENIED, DENIED, DENIED],
];

test('permission checks stay in force while a NOSPACE or CORRUPT alarm is active', async t => {
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const client = await GrpcClient.connect(cluster.endpoints[0]!);
  t.after(() => client.close());
  const tokens = new Map<string, string>();
  const send = async (user: string, call: CallName, request: Message) => {
    const outcome = await ask(client, call, request, tokens.get(user));
    return `${outcome.status} ${outcome.text}`.trimEnd();
  };
  const setupCalls: readonly (readonly [CallName, Message])[] = [
    ...['root', 'ann'].map(name => ['UserAdd', { name, password: name }] as const),
    ['UserGrantRole', { user: 'root', role: 'root' }],
    ['RoleAdd', { name: 'one' }],
    ['UserGrantRole', { user: 'ann', role: 'one' }],
    ['LeaseGrant', { ID: lease, TTL: 9000n }],
    ['Put', { key: secret, lease }],
    ['AuthEnable', {}],
  ];
  for (const [call, request] of setupCalls) assert.equal(await send('', call, request), '0', call);
  for (const name of ['root', 'ann']) {
    tokens.set(name, (await ask(client, 'Authenticate', { name, password: name })).response?.token as string);
  }
  for (const alarm of [0, 1, 2]) {
    if (alarm > 0) assert.equal(await send('root', 'Alarm', { action: 1, alarm }), '0');
    for (const [call, request, ...expected] of CASES) {
      assert.equal(await send('ann', call, request), expected[alarm], `${call}, alarm ${alarm}`);
    }
  }
  for (const alarm of [1, 2]) assert.equal(await send('root', 'Alarm', { action: 2, alarm }), '0');
  assert.equal(await send('root', 'Range', { key: secret }), '0');
});
