/**
 * Sends random requests for every RPC to etcd and kvorum, in each state in which a server has its own reason to reject
 * them. The comparison shows which error wins. Every second request has an unusual encoding.
 */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { ServerGroup } from '../auth/server-group.js';
import { ask, type CallName, calls } from '../support/calls.js';
import { startTestCluster } from '../support/cluster.js';
import { requireEtcd, startEtcdWithLearner } from '../support/etcd.js';
import { GrpcClient } from '../support/grpc-client.js';
import { requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { startSubjects } from '../support/subject.js';
import { encodeUnusually } from '../support/unusual-encoding.js';
import { eventually } from '../support/wait.js';
import { generateRequest, LEASE } from './random-requests.js';

const ALL_CALLS = [...calls.keys()];
/** The calls with the most options are repeated. Observe would wait, and AuthDisable would end a state. */
const SERVED_CALLS = [
  ...ALL_CALLS.filter(call => call !== 'Observe' && call !== 'AuthDisable'),
  ...(['Range', 'RangeStream', 'Put', 'Txn', 'Watch'] as const).flatMap(call => Array<CallName>(8).fill(call)),
];
const ALARMS = { NOSPACE: 1, CORRUPT: 2 };
const REPORTED_DIFFERENCES_MAX = 20;

interface Plan {
  readonly names?: readonly CallName[];
  readonly identities?: readonly string[];
  readonly metadata?: Readonly<Record<string, string>>;
}

/** Compares the responses, of which at least one must be `expected`, so that the state is known to be in effect. */
async function compare(t: TestContext, servers: ServerGroup, expected: string, plan: Plan = {}): Promise<void> {
  const { names = SERVED_CALLS, identities = [''], metadata = {} } = plan;
  // Earlier states of the same servers must not count.
  servers.responses.clear();
  for (const seed of seeds(2, 4)) {
    const prng = new Prng(seed);
    for (const identity of identities) {
      for (const call of names) {
        const request = generateRequest(prng, call);
        const encoding = prng.nextBelow(2) === 0 && { body: encodeUnusually(prng, calls.get(call)!.request, request) };
        await servers.send(identity, call, request, { metadata, ...encoding });
      }
    }
    const differences = servers.differences.slice(0, REPORTED_DIFFERENCES_MAX);
    assert.equal(differences.length, 0, `in the seeds up to ${seed}:\n${differences.join('\n')}`);
  }
  for (const [name, count] of servers.known) t.diagnostic(`known difference "${name}": ${count} times`);
  requireEvents(t, [expected]).countAll(servers.responses);
}

/** Writes enough keys for several chunks of a RangeStream, and compacts. */
async function fill(servers: ServerGroup): Promise<void> {
  await servers.send('', 'LeaseGrant', { ID: LEASE, TTL: 3600n });
  for (let at = 10; at < 45; at += 1) {
    await servers.send('', 'Put', { key: Buffer.from(`k${at}`), value: Buffer.from(`${(at * 7) % 45}`) });
  }
  await servers.send('', 'Compact', { revision: 2n, physical: true });
}

/** Returns the identities: anonymous, an invalid token, a user with access to some keys, and root. */
async function enableAuth(servers: ServerGroup): Promise<string[]> {
  for (const name of ['root', 'user']) {
    await servers.send('', 'UserAdd', { name, password: name });
    await servers.send('', 'RoleAdd', { name });
    await servers.send('', 'UserGrantRole', { user: name, role: name });
  }
  const perm = { permType: 2, key: Buffer.from('a'), range_end: Buffer.from('c') };
  await servers.send('', 'RoleGrantPermission', { name: 'user', perm });
  await servers.send('', 'AuthEnable', {});
  for (const name of ['root', 'user']) await servers.login(name);
  servers.setTokens('forger', 'XXXXXXXXXXXXXXXX.7');
  return ['', 'forger', 'user', 'root'];
}

test('random calls get the responses of etcd', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  await using servers = await ServerGroup.start(['--max-txn-ops=3', '--auth-token-ttl=36000']);
  await fill(servers);
  await t.test('without auth', t => compare(t, servers, '3 etcdserver: invalid sort option'));
  const identities = await enableAuth(servers);
  await t.test('with auth', t => compare(t, servers, '7 etcdserver: permission denied', { identities }));
  for (const [name, expected] of [
    ['NOSPACE', '8 etcdserver: mvcc: database space exceeded'],
    ['CORRUPT', '15 etcdserver: corrupt cluster'],
  ] as const) {
    await servers.send('root', 'Alarm', { action: 1, memberID: 99n, alarm: ALARMS[name] });
    await t.test(`with auth and the alarm ${name}`, t => compare(t, servers, expected, { identities }));
  }
});

test('random calls get the responses of etcd above the quota', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  await using servers = await ServerGroup.start(['--quota-backend-bytes=1']);
  const identities = await enableAuth(servers);
  await compare(t, servers, '8 etcdserver: mvcc: database space exceeded', { identities });
});

test('random calls get the responses of etcd at a learner', async t => {
  const etcd = await startEtcdWithLearner(t);
  if (etcd === undefined) return;
  const cluster = await startTestCluster(t, { members: 1, bcryptCost: 4 });
  const learner = await cluster.addMember({ learner: true });
  const endpoints = [etcd.learner, learner.endpoint].map(url => url.replace('http://', ''));
  await using servers = await ServerGroup.connect(endpoints.map(each => ({ endpoints: [each], stop: async () => {} })));
  await compare(t, servers, '9 etcdserver: rpc not supported for learner', { names: ALL_CALLS });
});

test('random calls that require a leader get the responses of etcd without one', async t => {
  if ((await requireEtcd(t)) === undefined) return;
  const clusters = await startSubjects(['etcd', 'kvorum'], {
    members: 3,
    flags: ['--bcrypt-cost=4'],
    kvorumFlags: ['--lab'],
  });
  await using servers = await ServerGroup.connect(clusters);
  await Promise.all(clusters.flatMap(cluster => [cluster.kill(1), cluster.kill(2)]));
  const metadata = { hasleader: 'true' };
  for (const { endpoints } of clusters) {
    const client = await GrpcClient.connect(endpoints[0] as string);
    t.after(() => client.close());
    await eventually(
      () => ask(client, 'Status', {}, undefined, { metadata }),
      ({ status }) => status !== 0,
    );
  }
  await compare(t, servers, '14 etcdserver: no leader', { names: ALL_CALLS, metadata });
});
