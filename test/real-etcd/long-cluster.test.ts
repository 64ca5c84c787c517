/** The faults, proxies, TLS and time of a fixture's cluster, on kvorum and on etcd. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { ClosedError, type Cluster, connect, GrpcCode } from 'kvorum';
import { ETCD_RELEASES } from '../support/etcd.js';
import { eventually } from '../support/wait.js';
import { ALL_SERVERS, Suite, testOn } from './servers.js';

const UNSUPPORTED = { code: 'KVORUM_UNSUPPORTED_ON_ETCD' };

testOn(ALL_SERVERS, 'the members have the names, ids and leader that the server reports', t =>
  new Suite(t, { electionTimeoutMs: 3_000 }).run(async ({ cluster, client }) => {
    assert.equal(cluster.server, process.env.KVORUM_ETCD ? 'etcd' : 'kvorum');
    const listed = (await client.memberList()).map(({ name, id, clientUrls }) => [
      name,
      id.toString(16),
      ...clientUrls,
    ]);
    assert.deepEqual(
      cluster.members.map(({ name, id, endpoint }) => [name, id, endpoint]),
      listed.sort(),
    );
    const leader = await cluster.waitForLeader();
    assert.equal(leader.id, (await client.status()).leader.toString(16));
    const successor = cluster.members.find(member => member !== leader) ?? assert.fail();
    await cluster.moveLeader(successor);
    assert.equal(await cluster.waitForLeader({ not: leader }), successor);
    assert.equal(cluster.leader(), successor);
    assert.throws(() => cluster.member('m9'), { code: 'KVORUM_UNKNOWN_MEMBER' });
  }),
);

testOn(ALL_SERVERS, 'a client and its watch continue after a kill, a stop and a pause of the leader', t =>
  new Suite(t, {}).run(async ({ cluster, client }) => {
    const watch = client.watch('key');
    await watch.created;
    const faults = ['kill', 'stop', 'pause'] as const;
    for (const fault of faults) {
      const leader = await cluster.waitForLeader();
      await leader[fault]();
      assert.deepEqual([leader.running, leader.paused], [fault === 'pause', fault === 'pause']);
      if (fault !== 'kill') await cluster.waitForLeader({ not: leader });
      await client.put('key', fault);
      assert.notEqual(cluster.leader(), leader);
      await assert.rejects(cluster.client({ member: leader }).get('key', { timeoutMs: 200 }), { name: 'EtcdError' });
      if (fault === 'pause') leader.resume();
      else await leader.start();
      await cluster.healAll();
      assert.equal((await cluster.client({ member: leader }).get('key', { serializable: true }))?.value, fault);
    }
    const seen: string[] = [];
    for await (const { kv } of watch) if (seen.push(kv.value) === faults.length) break;
    assert.deepEqual(seen, faults);
  }),
);

testOn(ETCD_RELEASES, 'a graceful stop of the leader lets the calls in flight finish', t =>
  new Suite(t, {}).run(async ({ cluster, client }) => {
    const leader = await cluster.waitForLeader();
    await client.get('key');
    const puts = Array.from({ length: 32 }, (_, at) => client.put(`key/${at}`, ''));
    await Promise.all([...puts, leader.stop()]);
    assert.equal((await client.getAll({ prefix: 'key/' })).count, puts.length);
  }),
);

testOn(ALL_SERVERS, 'waitForLeader fails without a quorum, and healAll restores it', t =>
  new Suite(t, {}).run(async ({ cluster, client }) => {
    const leader = await cluster.waitForLeader();
    const [first, second] = cluster.members.filter(member => member !== leader);
    await first?.kill();
    await second?.pause();
    await assert.rejects(first?.pause() as Promise<void>, { code: 'KVORUM_MEMBER_NOT_RUNNING' });
    await assert.rejects(cluster.waitForLeader({ timeoutMs: 50 }), { code: 'KVORUM_NO_LEADER' });
    await cluster.healAll();
    await client.put('key', '');
  }),
);

testOn(ALL_SERVERS, 'a proxy holds, delays and resets the calls of its clients, and ends with its test', async t => {
  const suite = new Suite(t, { members: 1 });
  const { proxy, own } = await suite.run(async ({ cluster, client }) => {
    const proxy = await cluster.proxy('worker');
    using remote = connect({ endpoints: proxy.endpoints });
    const own = proxy.client();
    for (const [key, proxied] of Object.entries({ remote, own })) {
      await proxied.put(key, 'before');
      proxy.cut();
      const held = proxied.put(key, 'held');
      await assert.rejects(proxied.get(key, { timeoutMs: 100 }), { code: GrpcCode.DeadlineExceeded });
      assert.equal((await client.get(key))?.value, 'before');
      cluster.heal();
      await held;
      proxy.delay(100);
      const startMs = performance.now();
      await proxied.get(key);
      assert.ok(performance.now() - startMs >= 99);
      proxy.cut();
      const lost = proxied.put(key, 'lost');
      await assert.rejects(proxied.get(key, { timeoutMs: 100 }));
      proxy.reset();
      await assert.rejects(lost, { code: GrpcCode.Unavailable });
      proxy.heal();
      assert.equal((await proxied.get(key))?.value, 'held');
    }
    return { proxy, own };
  });
  assert.equal(proxy.closed, true);
  await assert.rejects(own.get('own'), ClosedError);
});

testOn(ALL_SERVERS, 'the endpoints and those of a proxy require the generated certificates', t =>
  new Suite(t, { members: 1, tls: { clientCertAuth: true } }).run(async ({ cluster, client, endpoints }) => {
    const tls = cluster.tls ?? assert.fail();
    await client.put('key', 'value');
    for (const urls of [endpoints, (await cluster.proxy('worker')).endpoints]) {
      assert.ok(urls.every(url => url.startsWith('https://')));
      using trusted = connect({ endpoints: urls, tls });
      assert.equal((await trusted.get('key'))?.value, 'value');
      using anonymous = connect({ endpoints: urls, tls: { ca: tls.ca }, connectTimeoutMs: 200 });
      await assert.rejects(anonymous.get('key'), { code: GrpcCode.Unavailable });
    }
  }),
);

testOn(ALL_SERVERS, 'advance expires the leases that no client renews, and obeys keep and expire', t =>
  new Suite(t, { members: 1 }).run(async ({ cluster, client }) => {
    const [renewed, named] = [await client.lease({ ttlSeconds: 8 }), await client.lease({ ttlSeconds: 8 })];
    const grant = (ttlSeconds: number) => client.leaseGrant({ ttlSeconds });
    const [abandoned, kept, long] = [await grant(8), await grant(8), await grant(600)];
    await client.put('abandoned', '', { lease: abandoned });
    await client.put('kept', '', { lease: kept });
    const { expired, keptAlive } = await cluster.advance({ seconds: 8, keep: ['kept'], expire: [named.id] });
    assert.equal(await client.get('abandoned'), undefined);
    assert.deepEqual(new Set(expired), new Set([abandoned.id, named.id]));
    assert.deepEqual(new Set(keptAlive), new Set([renewed.id, kept.id]));
    assert.deepEqual(new Set(await client.leases()), new Set([renewed.id, kept.id, long.id]));
    await eventually(() => named.lost.aborted);
    await assert.rejects(cluster.advance({ seconds: 0 }), { code: 'KVORUM_INVALID_OPTION' });
  }),
);

testOn(ALL_SERVERS, 'the options of requests reach the server', t => {
  const options = { members: 1, maxTxnOps: 2, watchProgressNotifyIntervalMs: 100, leaseCheckpoint: true };
  return new Suite(t, { ...options, initialCorruptCheck: true, threads: 'one' }).run(async ({ client }) => {
    const success = ['a', 'b', 'c'].map(put => ({ put, value: '' }));
    await assert.rejects(client.txn({ success }), { message: 'etcdserver: too many operations in txn request' });
  });
});

const ONLY_KVORUM: Record<string, (cluster: Cluster) => unknown> = {
  partition: cluster => cluster.partition('m1'),
  'link fault': cluster => cluster.setLinkFaults('m1', 'm2', {}),
  'disk fault': cluster => cluster.member('m1').disk({ full: true }),
  rule: cluster => cluster.inject({ error: 'timeout' }),
  trace: cluster => cluster.trace(),
  checkpoint: cluster => cluster.checkpoint(),
  fork: cluster => cluster.fork(),
  incident: cluster => cluster.incident('lose-leases'),
  advance: cluster => cluster.advance({ seconds: 30.5 }),
  addMember: cluster => cluster.addMember(),
};

testOn(['3.7'], 'a feature that only kvorum has throws, and keeps its test from passing', async t => {
  const suite = new Suite(t, { members: 1 });
  for (const [name, use] of Object.entries(ONLY_KVORUM)) {
    await suite.run(async session => {
      assert.equal(session.checkRules(), undefined);
      await assert.rejects(async () => use(session.cluster), { ...UNSUPPORTED, message: new RegExp(name) });
      const { code, message } = session.checkRules() ?? assert.fail();
      assert.equal(code, UNSUPPORTED.code);
      assert.equal(session.findSkipReason([`StartError: ${message}`]), message);
      assert.equal(session.findSkipReason([message, 'another failure']), undefined);
    });
  }
  await suite.run(async ({ kubernetes }) => {
    assert.throws(() => kubernetes.kubeconfig, UNSUPPORTED);
    await assert.rejects(async () => await kubernetes, UNSUPPORTED);
  });
  await suite.beforeAll(({ cluster }) => cluster.checkpoint().catch(() => {}));
  await suite.run(async session => assert.equal(session.checkRules()?.code, UNSUPPORTED.code));
});

testOn(ETCD_RELEASES, "the fixture's client is unsupported if another client has set the password of root", t =>
  new Suite(t, { members: 1 }).run(async ({ client, endpoints }) => {
    using other = connect({ endpoints });
    await other.user.add('root', 'secret');
    await other.user.grantRole('root', 'root');
    await other.auth.enable();
    await assert.rejects(client.get('key'), UNSUPPORTED);
  }),
);

testOn(['3.7'], 'close ends the processes, even a paused one, and removes the data', t =>
  new Suite(t, {}).run(async ({ cluster, endpoints }) => {
    await cluster.member('m2').pause();
    assert.ok(existsSync(cluster.dataDir));
    await cluster.close();
    assert.equal(existsSync(cluster.dataDir), false);
    using client = connect({ endpoints, connectTimeoutMs: 200 });
    await assert.rejects(client.get('key'), { message: /ECONNREFUSED|refused/ });
  }),
);
