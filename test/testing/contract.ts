/** Test bodies that use only `TestCluster`. system-contract.test.ts runs each on real and simulated clusters. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { inspect } from 'node:util';
import { ClosedError, GrpcCode, type Lease, type TestCluster, type TestMember } from 'kvorum';
import { eventuallyResolves, withDeadline } from '../support/wait.js';

type Contract = Readonly<Record<string, (cluster: TestCluster) => Promise<void>>>;

/** So long that no renewal is due during a test. */
const TTL = { ttlSeconds: 3_600 } as const;
const TWO_TTLS = { seconds: 2 * TTL.ttlSeconds } as const;

/** These leave the leader alone, so they need no election. */
export const WITH_ONE_LEADER: Contract = {
  async 'a member is found by name, id or object, and reports its state'(cluster) {
    const [member] = await followersOf(cluster);
    for (const reference of [member, member.name, member.id]) assert.equal(cluster.member(reference), member);
    assert.equal(cluster.leader(), await cluster.waitForLeader({ not: member }));
    const states = [];
    for (const action of ['pause', 'resume', 'pause', 'kill', 'start'] as const) {
      await member[action]();
      states.push(member.paused ? 'paused' : member.running);
    }
    assert.deepEqual(states, ['paused', true, 'paused', false, true]);
    await member.kill();
    await assert.rejects(member.pause(), { code: 'KVORUM_MEMBER_NOT_RUNNING' });
    await assert.rejects(cluster.client({ member }).get('k'), { code: GrpcCode.Unavailable });
  },

  async 'each form of partition isolates a member, and a partition keeps the faults of a link'(cluster) {
    const [member, other] = await followersOf(cluster);
    const leader = await cluster.waitForLeader();
    const forms = [[member], [member.name], [[member.id, member]], [[leader, other.name], member]];
    for (const groups of forms) {
      cluster.partition(...groups);
      await assertIsolated(cluster, member);
      await cluster.healAll();
    }
    cluster.setLinkFaults(leader, member.name, { dropRate: 1 });
    cluster.partition();
    await assertIsolated(cluster, member);
    cluster.setLinkFaults(leader, member, {});
    assert.ok(await cluster.client({ member }).get('isolated'));
  },

  async 'a proxy holds the calls of its clients until it heals, and closes them with itself'(cluster) {
    const proxy = await cluster.proxy('worker');
    assert.equal(await cluster.proxy('worker'), proxy);
    assert.deepEqual(cluster.proxies, [proxy]);
    const client = proxy.client();
    proxy.cut();
    const put = client.put('k', 'v');
    assert.equal(await cluster.client().get('k'), undefined);
    cluster.heal();
    await put;
    await proxy.close();
    assert.deepEqual([proxy.closed, cluster.proxies], [true, []]);
    await assert.rejects(client.get('k'), ClosedError);
    assert.throws(() => proxy.cut(), { code: 'KVORUM_PROXY_CLOSED' });
  },

  async "a rule fails the request of a proxy's client, and a trace has only the user's requests"(cluster) {
    const proxy = await cluster.proxy('worker');
    const trace = cluster.trace();
    const rule = cluster.inject({ proxy, error: 'timeout', when: 'after' });
    assert.deepEqual(cluster.rules, [rule]);
    await assert.rejects(proxy.client().put('k', 'v'), { code: GrpcCode.Unavailable });
    await cluster.advance({ seconds: 1, clients: true });
    await cluster.healAll();
    assert.deepEqual(
      trace.stop().map(record => [record.method, record.proxy, record.rule]),
      [['Put', 'worker', rule.id]],
    );
  },

  async 'advance tells a connected holder of a revoked lease, at any member, and keeps its other lease alive'(cluster) {
    for (const member of cluster.members) {
      const holder = cluster.client({ member });
      const [revoked, kept] = [await holder.lease(TTL), await holder.lease(TTL)];
      await cluster.advance({ seconds: 1 });
      await cluster.client().leaseRevoke(revoked.id);
      assert.deepEqual(await cluster.advance({ ...TWO_TTLS, clients: true }), { expired: [], keptAlive: [kept.id] });
      assert.deepEqual([revoked.lost.aborted, kept.lost.aborted], [true, false]);
      await kept.revoke();
    }
  },

  async 'advance keeps and expires the leases that keep and expire name, by key or by id'(cluster) {
    const client = cluster.client();
    const forms = [
      (key: string) => key,
      (key: string) => Buffer.from(key),
      (_: string, id: bigint) => id,
      (_: string, id: bigint) => id.toString(16),
    ];
    for (const [at, name] of forms.entries()) {
      const [abandoned, held] = [await client.leaseGrant(TTL), await client.lease(TTL)];
      await client.put('abandoned', '', { lease: abandoned });
      await client.put('held', '', { lease: held });
      const named = { keep: [name('abandoned', abandoned.id)], expire: [name('held', held.id)], clients: at % 2 === 0 };
      assert.deepEqual((await cluster.advance({ seconds: 1, ...named })).expired, []);
      assert.deepEqual(await cluster.advance({ seconds: TTL.ttlSeconds, ...named }), {
        expired: [held.id],
        keptAlive: [abandoned.id],
      });
      assert.equal(held.lost.aborted, true);
      assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [abandoned.id]);
    }
  },

  async 'with clients: true, a holder that is cut off does not give up a lease in keep'(cluster) {
    const { lease } = await holdAndCutOff(cluster, CUTS.proxy!);
    assert.deepEqual((await cluster.advance({ ...TWO_TTLS, clients: true, keep: [lease.id] })).expired, []);
    assert.equal(lease.lost.aborted, false);
  },

  async 'advance passes no time if keep or expire names no lease, or both name the same'(cluster) {
    const client = cluster.client();
    const lease = await client.leaseGrant(TTL);
    const hexadecimal = lease.id.toString(16);
    await client.put('leased', '', { lease });
    // A key takes precedence over the lease with that id.
    await client.put(hexadecimal, '');
    const invalid = [
      ...['missing', '', 'abc', '0', hexadecimal, 0n, lease.id + 1n, 2n ** 64n, 1, null].map(name => ({
        keep: [name],
      })),
      { expire: ['missing'] },
      { expire: 'leased' },
      { keep: ['leased'], expire: [lease.id] },
    ];
    for (const options of invalid) {
      const advanced = cluster.advance({ ...TWO_TTLS, ...(options as object) });
      await assert.rejects(advanced, { code: 'KVORUM_INVALID_OPTION' }, inspect(options));
    }
    assert.deepEqual(await client.leases(), [lease.id]);
  },

  async 'advance tells a holder of each of many revoked leases'(cluster) {
    const [holder, other] = [cluster.client(), cluster.client()];
    const leases = await Promise.all(Array.from({ length: 300 }, () => holder.lease(TTL)));
    await Promise.all(leases.map(({ id }) => other.leaseRevoke(id)));
    await cluster.advance({ seconds: 1 });
    assert.equal(leases.filter(({ lost }) => !lost.aborted).length, 0);
  },

  async 'a holder that is cut off learns of the expiry when the fault ends, and not before'(cluster) {
    for (const [name, cutOff] of Object.entries(CUTS)) {
      for (const heal of ['heal', 'healAll'] as const) {
        const { lease, member } = await holdAndCutOff(cluster, cutOff);
        assert.deepEqual((await cluster.advance(TWO_TTLS)).expired, [lease.id], name);
        assert.equal(lease.lost.aborted, false, name);
        member.resume();
        await cluster[heal]();
        if (heal === 'heal' && !lease.lost.aborted) await withDeadline(once(lease.lost, 'abort'), `the loss: ${name}`);
        assert.equal(lease.lost.aborted, true, name);
      }
    }
  },

  async 'with clients: true, a holder that is cut off gives up when its TTL has passed, and not before'(cluster) {
    for (const [name, cutOff] of Object.entries(CUTS)) {
      const { lease } = await holdAndCutOff(cluster, cutOff);
      await cluster.advance({ seconds: TTL.ttlSeconds * 0.6, clients: true });
      assert.equal(lease.lost.aborted, false, name);
      await cluster.advance({ seconds: TTL.ttlSeconds * 0.6, clients: true });
      assert.equal(lease.lost.aborted, true, name);
      await cluster.healAll();
    }
  },

  async 'with clients: true, a leader that is cut off steps down before its successor is elected'(cluster) {
    const proxy = await cluster.proxy('first');
    const first = await proxy.client().election('scheduler').campaign('first', TTL);
    // Not awaited, so its lease is granted during the advance.
    const second = cluster.client().election('scheduler').campaign('second', TTL);
    const hadSteppedDown = second.then(() => first.lost.aborted);
    proxy.cut();
    await cluster.advance({ ...TWO_TTLS, clients: true });
    assert.equal(await hadSteppedDown, true);
    assert.equal((await second).lost.aborted, false);
  },

  async 'invalid calls fail with the same codes'(cluster) {
    const m1 = cluster.member('m1');
    const calls: readonly [code: string, method: keyof TestCluster, ...args: unknown[]][] = [
      ['KVORUM_UNKNOWN_MEMBER', 'member', 'm9'],
      ['KVORUM_UNKNOWN_MEMBER', 'partition', 'm9'],
      ['KVORUM_UNKNOWN_MEMBER', 'setLinkFaults', 'm1', 'm9', {}],
      ['KVORUM_UNKNOWN_MEMBER', 'waitForLeader', { not: 'm9' }],
      ['KVORUM_UNKNOWN_MEMBER', 'client', { member: 'm9' }],
      ['KVORUM_UNKNOWN_PROXY', 'inject', { proxy: 'other', hold: true }],
      ['KVORUM_UNKNOWN_PROXY', 'trace', { proxy: 'other' }],
      ['KVORUM_INVALID_ARGUMENT', 'partition', [undefined]],
      ['KVORUM_INVALID_ARGUMENT', 'partition', Promise.resolve(m1)],
      ['KVORUM_INVALID_ARGUMENT', 'partition', [m1], ['m1']],
      ['KVORUM_INVALID_ARGUMENT', 'setLinkFaults', 'm1', 'm1', {}],
      ['KVORUM_INVALID_ARGUMENT', 'setLinkFaults', 'm1', 'm2'],
      ['KVORUM_INVALID_ARGUMENT', 'setLinkFaults', m1],
      ['KVORUM_INVALID_ARGUMENT', 'waitForLeader', m1],
      ['KVORUM_INVALID_ARGUMENT', 'client', m1],
      ['KVORUM_INVALID_ARGUMENT', 'client', { member: undefined }],
      ['KVORUM_INVALID_ARGUMENT', 'proxy', 'a b'],
      ['KVORUM_INVALID_ARGUMENT', 'proxy', 'a', { cut: true }],
      ['KVORUM_INVALID_ARGUMENT', 'advance', 60],
      ['KVORUM_INVALID_ARGUMENT', 'heal', m1],
      ['KVORUM_INVALID_ARGUMENT', 'healAll', m1],
      ['KVORUM_INVALID_OPTION', 'setLinkFaults', 'm1', 'm2', { dropRate: 1.5 }],
      ['KVORUM_INVALID_OPTION', 'setLinkFaults', 'm1', 'm2', { drop: 1 }],
      ['KVORUM_INVALID_OPTION', 'waitForLeader', { timeoutMs: Number.NaN }],
      ['KVORUM_INVALID_OPTION', 'waitForLeader', { signal: new AbortController() }],
      ['KVORUM_INVALID_OPTION', 'inject', {}],
      ['KVORUM_INVALID_OPTION', 'advance'],
      ['KVORUM_INVALID_OPTION', 'advance', { seconds: 1, clients: 'yes' }],
      ['KVORUM_INVALID_OPTION', 'healAll', { timeoutMs: -1 }],
      ['KVORUM_NO_LEADER', 'waitForLeader', { not: await cluster.waitForLeader(), timeoutMs: 10 }],
    ];
    for (const [code, method, ...args] of calls) {
      const call = async () => await Reflect.apply(cluster[method] as () => unknown, cluster, args);
      await assert.rejects(call, { name: 'StartError', code }, inspect([method, args]));
    }
  },
};

export const WITH_ELECTIONS: Contract = {
  async 'a paused leader is no longer the leader, and its clients move to the next one'(cluster) {
    const first = await cluster.waitForLeader();
    const watch = cluster.client().watch('k');
    await watch.created;
    await first.pause();
    assert.notEqual(cluster.leader(), first);
    await cluster.waitForLeader({ not: first, timeoutMs: 60_000 });
    const event = watch[Symbol.asyncIterator]().next();
    await eventuallyResolves(() => cluster.client().put('k', 'v'));
    assert.equal((await withDeadline(event, 'the event')).value?.kv.value, 'v');
  },

  async 'healAll undoes faults that leave no quorum, and every member then has the data'(cluster) {
    const [m1, m2, m3] = cluster.members as [TestMember, TestMember, TestMember];
    const proxy = await cluster.proxy('worker');
    await m3.kill();
    await cluster.waitForLeader({ timeoutMs: 60_000 });
    await eventuallyResolves(() => cluster.client().put('k', 'v'));
    await m1.kill();
    await m2.pause();
    cluster.partition(m1, m2);
    cluster.setLinkFaults(m2, m3, { minDelayMs: 600_000 });
    const rule = cluster.inject({ hold: true });
    proxy.cut();
    await cluster.healAll();
    assert.deepEqual([cluster.rules, proxy.isCut], [[], false]);
    rule.remove();
    for (const member of cluster.members) {
      assert.equal((await proxy.client({ member }).get('k', { serializable: true }))?.value, 'v');
    }
  },
};

type CutOff = (cluster: TestCluster, member: TestMember) => unknown;

/** The ways to keep the renewals of a client from the leader. The client uses `member`, through the proxy `holder`. */
const CUTS: Readonly<Record<string, CutOff>> = {
  partition: (cluster, member) => cluster.partition(member),
  pause: (_cluster, member) => member.pause(),
  proxy: async cluster => (await cluster.proxy('holder')).cut(),
  rule: cluster => cluster.inject({ method: 'LeaseKeepAlive', hold: true, times: Number.POSITIVE_INFINITY }),
};

async function holdAndCutOff(cluster: TestCluster, cutOff: CutOff): Promise<{ lease: Lease; member: TestMember }> {
  const [member] = await followersOf(cluster);
  const trace = cluster.trace({ method: 'LeaseKeepAlive' });
  const lease = await (await cluster.proxy('holder')).client({ member }).lease(TTL);
  for await (const _firstRenewal of trace) break;
  await cutOff(cluster, member);
  return { lease, member };
}

async function followersOf(cluster: TestCluster): Promise<[TestMember, TestMember]> {
  const leader = await cluster.waitForLeader();
  return cluster.members.filter(member => member !== leader) as [TestMember, TestMember];
}

/** Asserts that `member` misses a write that the others have committed. */
async function assertIsolated(cluster: TestCluster, member: TestMember): Promise<void> {
  const { revision } = await cluster.client().put('isolated', 'v');
  const client = cluster.client({ member });
  await assert.rejects(client.get('isolated', { timeoutMs: 50 }), { code: GrpcCode.DeadlineExceeded });
  assert.ok((await client.getAll('isolated', { serializable: true })).revision < revision);
}
