/** The faults of a proxy, for a client with sockets and for one without. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect as connectHttp2 } from 'node:http2';
import { connect as connectTcp, type Socket } from 'node:net';
import { after, before, describe, type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { ClosedError, type Cluster, type ClusterProxy, connect, type EtcdClient, GrpcCode, startCluster } from 'kvorum';
import { eventually } from '../../support/wait.js';

let cluster: Cluster;
let direct: EtcdClient;
let proxyCount = 0;
before(async () => {
  // One member, so that no election can fail a call.
  cluster = await startCluster({ members: 1, logLevel: 'silent' });
  direct = cluster.client();
});
after(() => cluster.close());

async function openProxy(t: TestContext): Promise<ClusterProxy> {
  const proxy = await cluster.proxy(`worker-${++proxyCount}`);
  t.after(() => proxy.close());
  return proxy;
}

/** Resolves with whether `work` is still pending after calls without the proxy have completed. */
async function isHeld(work: Promise<unknown>): Promise<boolean> {
  const settled = work.then(
    () => false,
    () => false,
  );
  const elsewhere = direct.put('elsewhere', 'v').then(() => delay(30, true));
  return await Promise.race([settled, elsewhere]);
}

function dial(t: TestContext, { endpoints: [url = ''] }: ClusterProxy): Socket {
  const socket = connectTcp(Number(new URL(url).port), '127.0.0.1').on('error', () => undefined);
  t.after(() => socket.destroy());
  return socket;
}

const CLIENTS: Readonly<Record<string, (proxy: ClusterProxy) => EtcdClient>> = {
  'proxy.client()': proxy => proxy.client(),
  'connect()': ({ endpoints }) => connect({ endpoints, connectTimeoutMs: 60_000 }),
};

for (const [kind, createClient] of Object.entries(CLIENTS)) {
  const begin = async (t: TestContext) => {
    const proxy = await openProxy(t);
    const client = createClient(proxy);
    t.after(() => client.close());
    await client.status();
    return { proxy, client, key: proxy.name };
  };

  describe(kind, () => {
    test('a cut holds requests and events until heal, and does not affect another proxy', async t => {
      const { proxy, client, key } = await begin(t);
      const watch = client.watch(`${key}/watched`);
      await watch.created;
      proxy.cut();
      const put = client.put(key, 'held');
      const event = watch[Symbol.asyncIterator]().next();
      await (await begin(t)).client.put(`${key}/watched`, 'v');
      assert.equal(await isHeld(Promise.race([put, event])), true);
      assert.equal(await direct.get(key), undefined);
      cluster.heal();
      await put;
      assert.equal((await event).value?.kv.value, 'v');
      assert.equal((await direct.get(key))?.value, 'held');
    });

    test('a call ends at its timeout or its signal during a cut', async t => {
      const { proxy, client, key } = await begin(t);
      proxy.cut();
      await assert.rejects(client.get(key, { timeoutMs: 20 }), { code: GrpcCode.DeadlineExceeded });
      await assert.rejects(client.get(key, { signal: AbortSignal.timeout(20) }), { name: 'TimeoutError' });
    });

    test('a delay adds its latency to a call', async t => {
      const { proxy, client, key } = await begin(t);
      proxy.delay(100);
      const startedMs = performance.now();
      await client.put(key, 'v');
      assert.ok(performance.now() - startedMs >= 100);
    });

    test('a reset fails a write that was applied; reads and watches continue without a gap', async t => {
      const { proxy, client, key } = await begin(t);
      const watch = client.watch(key);
      await watch.created;
      proxy.delay(60_000);
      const put = client.put(key, 'first');
      const read = client.get('missing');
      await eventually(() => direct.get(key));
      proxy.reset();
      proxy.heal();
      await assert.rejects(put, { code: GrpcCode.Unavailable });
      assert.equal(await read, undefined);
      await client.put(key, 'second');
      const events = watch[Symbol.asyncIterator]();
      assert.deepEqual(
        [(await events.next()).value?.kv.value, (await events.next()).value?.kv.value],
        ['first', 'second'],
      );
    });

    test('a watcher gets more events than a proxy holds, in order, across cuts and delays', async t => {
      const { proxy, client, key } = await begin(t);
      const watch = client.watch(key);
      await watch.created;
      const faults = [() => proxy.delay(60_000), () => proxy.delay(1), () => proxy.cut(), () => proxy.delay(5)];
      const revisions: number[] = [];
      for (let put = 0; put < 40; put += 1) {
        faults[put]?.();
        revisions.push((await direct.put(key, 'v'.repeat(100_000))).revision);
      }
      proxy.heal();
      const seen: number[] = [];
      for await (const { revision } of watch) if (seen.push(revision) === revisions.length) break;
      assert.deepEqual(seen, revisions);
    });

    test('advance expires the lease of a client that is cut off, which learns of it after heal', async t => {
      const [cutOff, other] = [await begin(t), await begin(t)];
      const options = { ttlSeconds: 100_000 };
      const lost = await cutOff.client.lease(options);
      const survivor = await cutOff.client.lease({ ttlSeconds: 300_000 });
      const kept = await other.client.lease(options);
      assert.ok((await cluster.advance({ seconds: 1 })).keptAlive.includes(lost.id));
      cutOff.proxy.cut();
      const { expired, keptAlive } = await cluster.advance({ seconds: 200_000 });
      assert.deepEqual([expired.includes(lost.id), keptAlive], [true, [kept.id]]);
      assert.equal(lost.lost.aborted, false);
      cutOff.proxy.heal();
      await eventually(() => lost.lost.aborted);
      assert.ok((await cluster.advance({ seconds: 400_000 })).keptAlive.includes(survivor.id));
    });

    test("a member list has the proxy's endpoints", async t => {
      const { proxy, client } = await begin(t);
      const [expected] = await direct.memberList();
      assert.deepEqual(await client.memberList(), [{ ...expected, clientUrls: proxy.endpoints }]);
      assert.deepEqual(expected?.clientUrls, cluster.endpoints);
    });
  });
}

test('proxy.client() never sends a write that timed out during a cut', async t => {
  const proxy = await openProxy(t);
  const client = proxy.client();
  proxy.cut();
  await assert.rejects(client.put('abandoned', 'v', { timeoutMs: 1 }), { code: GrpcCode.DeadlineExceeded });
  proxy.heal();
  await client.put('later', 'v');
  assert.equal(await direct.get('abandoned'), undefined);
});

test('a cut holds HTTP/2 pings and keeps the connection open', async t => {
  const proxy = await openProxy(t);
  const session = connectHttp2(proxy.endpoints[0] as string).on('error', () => undefined);
  t.after(() => session.destroy());
  await once(session, 'remoteSettings');
  proxy.cut();
  const pong = new Promise(resolve => session.ping(resolve));
  assert.equal(await isHeld(pong), true);
  assert.equal(proxy.connections, 1);
  proxy.heal();
  assert.equal(await pong, null);
});

test('a connection that is opened during a cut is served after heal, unless its client has given up', async t => {
  const proxy = await openProxy(t);
  const put = (key: string): string => {
    const body = JSON.stringify({ key: btoa(key) });
    return `POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  };
  proxy.cut();
  await once(dial(t, proxy).end(put('gave up')).resume(), 'close').catch(() => undefined);
  const waiting = dial(t, proxy);
  waiting.write(put('waited'));
  const response = once(waiting, 'data');
  assert.equal(await isHeld(response), true);
  assert.equal(proxy.connections, 1);
  proxy.heal();
  assert.match(String(await response), /^HTTP\/1.1 200/);
  assert.equal(await direct.get('gave up'), undefined);
  waiting.end();
  await eventually(
    () => proxy.connections,
    connections => connections === 0,
  );
});

test('a cut proxy stops reading from a client that keeps sending', async t => {
  const proxy = await openProxy(t);
  proxy.cut();
  const socket = dial(t, proxy);
  const megabyte = Buffer.alloc(2 ** 20);
  const write = (): Promise<unknown> => new Promise(resolve => socket.write(megabyte, resolve));
  let megabytes = 0;
  // The kernel's buffers take a few.
  while (megabytes < 100 && !(await isHeld(write()))) megabytes += 1;
  assert.ok(megabytes < 100);
});

test('close ends the calls and connections of a cut proxy, and frees its name and ports', async t => {
  const proxy = await openProxy(t);
  const client = proxy.client();
  proxy.cut();
  const socket = dial(t, proxy).resume();
  await eventually(
    () => proxy.connections,
    connections => connections === 1,
  );
  const pending = [client.get('a'), client.watch('a').created].map(call => assert.rejects(call, ClosedError));
  await proxy[Symbol.asyncDispose]();
  await Promise.all([...pending, eventually(() => socket.destroyed), assert.rejects(client.get('a'), ClosedError)]);
  await assert.rejects(once(dial(t, proxy), 'connect'), { code: 'ECONNREFUSED' });
  for (const use of [() => proxy.cut(), () => proxy.reset(), () => proxy.delay(1), () => proxy.client()]) {
    assert.throws(use, { code: 'KVORUM_PROXY_CLOSED' });
  }
  assert.deepEqual(cluster.proxies, []);
  await using reopened = await cluster.proxy(proxy.name);
  assert.deepEqual([proxy.closed, reopened.closed, reopened.isCut], [true, false, false]);
});

test('calls with one name return one proxy, which reports its faults', async () => {
  const [proxy, again] = await Promise.all([cluster.proxy('shared'), cluster.proxy('shared')]);
  assert.equal(proxy, again);
  assert.deepEqual([cluster.proxies, proxy.endpoints.length], [[proxy], 1]);
  proxy.cut();
  proxy.delay(5);
  proxy.reset();
  assert.deepEqual([proxy.isCut, proxy.delayMs], [true, 5]);
  proxy.heal();
  assert.deepEqual([proxy.isCut, proxy.delayMs], [false, 0]);
  await proxy.close();
});

test('invalid names, delays and surplus arguments are rejected', async t => {
  const invalid = { code: 'KVORUM_INVALID_ARGUMENT' };
  for (const name of [undefined, '', 'a b', 'a\n', 'x'.repeat(65), 7])
    await assert.rejects(cluster.proxy(name as never), invalid);
  await assert.rejects(Reflect.apply(cluster.proxy, cluster, ['a', { cut: true }]), invalid);
  const proxy = await openProxy(t);
  for (const delayMs of [undefined, -1, 60_001, Number.NaN, '5'])
    assert.throws(() => proxy.delay(delayMs as never), invalid);
  for (const method of [proxy.cut, proxy.reset, proxy.heal])
    assert.throws(() => Reflect.apply(method, proxy, ['m1']), invalid);
  assert.throws(() => proxy.client({ member: 'm9' }), { code: 'KVORUM_UNKNOWN_MEMBER' });
});

test('a delay passes under fake timers', async t => {
  const proxy = await openProxy(t);
  const remote = connect({ endpoints: proxy.endpoints });
  t.after(() => remote.close());
  t.mock.timers.enable();
  proxy.delay(5);
  await Promise.all([remote.put('faked', 'v'), proxy.client().put('faked', 'v')]);
});
