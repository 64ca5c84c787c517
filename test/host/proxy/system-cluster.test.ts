/** Proxies together with the other features of a cluster. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { ClosedError, type ClusterProxy, connect, GrpcCode } from 'kvorum';
import { WebSocket } from 'ws';
import { Method } from '../../../src/wire/methods.js';
import { decode, encode } from '../../../src/wire/schema.js';
import { followerOf, startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { needsPosix } from '../../support/platform.js';
import { eventually, eventuallyResolves } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';

interface MemberList {
  readonly members: readonly { readonly clientURLs?: readonly string[] }[];
}

function assertListsProxy({ members }: MemberList, proxy: ClusterProxy): void {
  assert.deepEqual(members.flatMap(({ clientURLs = [] }) => clientURLs).sort(), proxy.endpoints.sort());
}

async function post(endpoint: string, path: string, body: object = {}): Promise<MemberList> {
  const response = await fetch(`${endpoint}/v3/${path}`, { method: 'POST', body: JSON.stringify(body) });
  assert.equal(response.status, 200);
  return (await response.json()) as MemberList;
}

test('a proxy follows added, killed, restarted and removed members, and lists only its own endpoints', async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, members: 1, strictReconfigCheck: false, maxLearners: 2 });
  const proxy = await cluster.proxy('worker');
  const added = await cluster.addMember({ learner: true });
  const [first = '', second = ''] = proxy.endpoints;
  assert.equal(proxy.endpoints.length, 2);
  const remote = connect({ endpoints: first });
  t.after(() => remote.close());
  await eventually(
    () => remote.memberList(),
    members => members.every(({ clientUrls }) => clientUrls.length > 0),
  );
  assertListsProxy(await post(first, 'cluster/member/list'), proxy);

  const socket = new WebSocket(`${first.replace('http', 'ws')}/v3/cluster/member/list`);
  await once(socket, 'open');
  socket.send('{}');
  assertListsProxy(JSON.parse(String(await once(socket, 'message').then(([frame]) => frame))), proxy);
  socket.terminate();

  await added.kill();
  await assert.rejects(fetch(`${second}/version`));
  await added.start();
  assert.equal((await fetch(`${second}/version`)).status, 200);

  const update = encode('etcdserverpb.MemberUpdateRequest', { ID: BigInt(`0x${added.id}`), peerURLs: ['http://a:1'] });
  for (const { channel } of [remote, proxy.client()]) {
    assertListsProxy(
      decode('etcdserverpb.MemberUpdateResponse', await channel.unary(Method.MemberUpdate, update)),
      proxy,
    );
  }
  await cluster.removeMember(added);
  assert.deepEqual(proxy.endpoints, [first]);
  await assert.rejects(fetch(`${second}/version`));
});

test("the responses of MemberAdd, MemberPromote and MemberRemove have no member's own endpoint", async t => {
  const cluster = await startTestCluster(t, { ...ONE_THREAD, members: 1, strictReconfigCheck: false });
  const proxy = await cluster.proxy('worker');
  const [url = ''] = proxy.endpoints;
  const assertListsOnlyProxy = ({ members }: MemberList): void => {
    const urls = members.flatMap(({ clientURLs = [] }) => clientURLs);
    assert.ok(urls.includes(url) && urls.every(each => proxy.endpoints.includes(each)), urls.join());
  };
  const addLearner = async (peerUrl: string): Promise<{ ID: string }> => {
    assertListsOnlyProxy(await post(url, 'cluster/member/add', { peerURLs: [peerUrl], isLearner: true }));
    await eventually(
      () => proxy.endpoints.length,
      length => length === 2,
    );
    return { ID: String(BigInt(`0x${followerOf(cluster).id}`)) };
  };
  assertListsOnlyProxy(await post(url, 'cluster/member/remove', await addLearner('http://a:1')));
  await eventually(
    () => proxy.endpoints.length,
    length => length === 1,
  );
  const learner = await addLearner('http://a:2');
  // The promotion fails until the learner is in sync.
  assertListsOnlyProxy(await eventuallyResolves(() => post(url, 'cluster/member/promote', learner)));
});

test('TLS, client certificates and users apply behind a proxy', async t => {
  const cluster = await startTestCluster(t, {
    members: 1,
    tls: { autoTls: true, clientCertAuth: true },
    bcryptCost: 4,
  });
  const proxy = await cluster.proxy('worker');
  const { endpoints } = proxy;
  const tls = cluster.tls ?? assert.fail();
  const admin = proxy.client();
  for (const name of ['root', 'guest']) await admin.user.add(name, 'secret');
  await admin.role.add('root');
  await admin.user.grantRole('root', 'root');
  await admin.auth.enable();
  const clients = {
    certificate: connect({ endpoints, tls }),
    guest: connect({ endpoints, tls, username: 'guest', password: 'secret' }),
    anonymous: connect({ endpoints, tls: { ca: tls.ca }, connectTimeoutMs: 100 }),
  };
  t.after(() => Object.values(clients).map(client => client.close()));
  await admin.put('a', '1');
  await assert.rejects(clients.guest.get('a'), { code: GrpcCode.PermissionDenied });
  await assert.rejects(clients.anonymous.get('a'), { code: GrpcCode.Unavailable });
  assert.deepEqual((await clients.certificate.memberList())[0]?.clientUrls, endpoints);
  const lease = await clients.certificate.lease({ ttlSeconds: 1_000 });
  assert.deepEqual((await cluster.advance({ seconds: 1 })).keptAlive, [lease.id]);
  proxy.cut();
  assert.deepEqual((await cluster.advance({ seconds: 1_001 })).expired, [lease.id]);
});

test('a member on a unix socket gets a TCP endpoint at a proxy', needsPosix('listens on a unix socket'), async t => {
  const listenClientUrls = [`unix://${join(temporaryDirectory(t), 'socket')}`];
  const proxy = await (await startTestCluster(t, { members: 1, listenClientUrls })).proxy('worker');
  assertListsProxy(await post(proxy.endpoints[0] as string, 'cluster/member/list'), proxy);
});

test("advance expires the lease of a follower's client that is cut off", async t => {
  const cluster = await startTestCluster(t, ONE_THREAD);
  const proxy = await cluster.proxy('worker');
  const lease = await proxy.client({ member: followerOf(cluster) }).lease({ ttlSeconds: 1_000 });
  assert.deepEqual((await cluster.advance({ seconds: 2_000 })).keptAlive, [lease.id]);
  proxy.cut();
  assert.deepEqual((await cluster.advance({ seconds: 2_000 })).expired, [lease.id]);
  proxy.heal();
  await eventually(() => lease.lost.aborted);
});

test('a restore keeps proxies and their faults, a fork has none, and close ends calls that are cut off', async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const checkpoint = await cluster.checkpoint();
  const proxy = await cluster.proxy('worker');
  const remote = connect({ endpoints: proxy.endpoints });
  t.after(() => remote.close());
  await remote.put('a', '1');
  proxy.cut();
  await checkpoint.restore();
  await using fork = await cluster.fork();
  assert.deepEqual([cluster.proxies, proxy.isCut, fork.proxies], [[proxy], true, []]);
  const calls = [
    assert.rejects(proxy.client().put('a', '2'), ClosedError),
    assert.rejects(remote.put('a', '3'), { code: GrpcCode.Unavailable }),
    assert.rejects(cluster.proxy('opening'), { code: 'KVORUM_CLUSTER_CLOSED' }),
  ];
  await Promise.all([cluster.close(), ...calls]);
  assert.deepEqual([cluster.proxies, proxy.closed], [[], true]);
  await assert.rejects(cluster.proxy('late'), { code: 'KVORUM_CLUSTER_CLOSED' });
});
