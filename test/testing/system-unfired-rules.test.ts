/** A fixture fails a test whose rule has never fired. test/package/long-unfired-rules.test.ts runs the real runners. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Cluster, EtcdClient, Rule, RuleOptions } from 'kvorum';
import { allKeys, manualFixture, startedFixture } from './manual-hooks.js';

const NOT_FIRED = { code: 'KVORUM_RULE_NOT_FIRED' };
const UNUSED = { key: 'unused', error: 'timeout' } as const;

/** Returns a function that runs `body` as a test, and resolves with the fixture's message, if any. */
async function createRunner(t: TestContext) {
  const { etcd, hooks } = await startedFixture(t, { members: 1 });
  t.mock.method(process.stderr, 'write', () => true);
  return async (body: (cluster: Cluster, client: EtcdClient) => unknown): Promise<string> => {
    await hooks.beforeEach();
    assert.deepEqual([etcd.cluster.rules, await allKeys(etcd)], [[], []]);
    await body(etcd.cluster, etcd.client);
    return await hooks.afterEach().then(
      () => '',
      error => {
        assert.equal(error.code, NOT_FIRED.code);
        return error.message;
      },
    );
  };
}

test('only a firing or its own remove() keeps a rule from failing its test', async t => {
  const run = await createRunner(t);
  const ends: Record<string, (cluster: Cluster, rule: Rule) => unknown> = {
    nothing: () => {},
    restore: async cluster => (await cluster.checkpoint()).restore(),
    heal: cluster => cluster.heal(),
    healAll: cluster => cluster.healAll(),
    using: (_, rule) => rule[Symbol.dispose](),
    'removal of another rule': cluster => cluster.inject(UNUSED).remove(),
    close: cluster => cluster.close(),
  };
  for (const [name, end] of Object.entries(ends)) {
    assert.match(await run(cluster => end(cluster, cluster.inject(UNUSED))), /^rule 1 .*key: 'unused'/, name);
    const removed = await run(async cluster => {
      const rule = cluster.inject(UNUSED);
      await end(cluster, rule);
      rule.remove();
    });
    assert.equal(removed, '', name);
  }
  const firedOnce = await run(async (cluster, client) => {
    cluster.inject({ ...UNUSED, times: 3 });
    await assert.rejects(client.put('unused', '1'));
    cluster.heal();
  });
  assert.equal(firedOnce, '');
  assert.match(await run(async cluster => (await cluster.fork()).inject(UNUSED)), /key: 'unused'/);
});

test('a rule that lets a lease expire during advance need not fire', async t => {
  const run = await createRunner(t);
  const message = await run(async (cluster, client) => {
    const trace = cluster.trace({ method: 'LeaseKeepAlive' });
    const lease = await client.lease({ ttlSeconds: 3_600 });
    for await (const _firstRenewal of trace) break;
    const rule = cluster.inject({ method: 'LeaseKeepAlive', hold: true });
    assert.deepEqual([(await cluster.advance({ seconds: 7_200 })).expired, rule.count], [[lease.id], 0]);
  });
  assert.equal(message, '');
});

test('the message says why the closest requests have not fired the rule', async t => {
  const run = await createRunner(t);
  const put = (client: EtcdClient) => client.put('jobs/1', '1');
  const cases: [RuleOptions, (client: EtcdClient) => Promise<unknown>, RegExp][] = [
    [{ hold: true, key: Uint8Array.of(0x61, 0xff) }, async () => {}, /\{ key: 'a\\xff', hold: true \}\s+No request/],
    [{ method: 'Txn', key: 'jobs/1', hold: true }, put, /Put jobs\/1: the method differs\n/],
    [{ method: 'Txn', prefix: 'job/', hold: true }, put, /Put jobs\/1: the method differs, the key differs\n/],
    [{ proxy: 'worker', hold: true }, put, /Put jobs\/1: the proxy differs/],
    [{ skip: 1, hold: true }, put, /Put jobs\/1: skip: 1 /],
    [{ error: 'leader-changed' }, put, /Put jobs\/1: etcd never fails .* leader-changed/],
    [{ hold: true }, client => client.watch('a').created, /Watch a: .* not on its creation/],
    [
      { when: 'after', hold: true },
      client => assert.rejects(client.get('a', { revision: 9 })),
      /Range a: .*successful/,
    ],
    [
      { method: 'Lock', error: 'timeout' },
      async client => (await client.lock('job')).unlock(),
      /requests:\n +Txn compare job\/.*'job' with Txn, LeaseRevoke.* key: 'job'/s,
    ],
  ];
  for (const [options, act, expected] of cases) {
    const message = await run(async (cluster, client) => {
      await cluster.proxy('worker');
      cluster.inject(options);
      await act(client);
    });
    assert.match(message, expected);
  }
  const shadowed = await run(async (cluster, client) => {
    cluster.inject({ delayMs: 0 });
    cluster.inject({ hold: true });
    await put(client);
  });
  assert.match(shadowed, /^rule 2 .*Put jobs\/1: an older rule/s);
});

test('the message has the most similar key, and a limited size for any number of requests and rules', async t => {
  const run = await createRunner(t);
  const message = await run(async (cluster, client) => {
    for (let rule = 0; rule < 25; rule += 1) cluster.inject({ method: 'Put', key: 'jobs/17', error: 'timeout' });
    await client.get('x'.repeat(100_000));
    await Promise.all(Array.from({ length: 300 }, (_, at) => client.put(at === 150 ? 'jobs/1' : `j${at}`, '')));
  });
  assert.match(message, /requests:\n +Put jobs\/1 \(and 299 similar\): the key differs\n +Range x+…/);
  assert.match(message, /^15 more rules/m);
  assert.ok(message.length < 5_000, message);
});

test('the report of a failed test has its unfired rule, and the fixture adds no error', async t => {
  const { etcd, hooks, nextTest } = await startedFixture(t, { members: 1 });
  etcd.cluster.inject(UNUSED);
  const write = t.mock.method(process.stderr, 'write', () => true);
  await hooks.afterEach({ error: new Error('on purpose') });
  assert.match(String(write.mock.calls[0]?.arguments[0]), /rule 1 has never fired/);
  await hooks.beforeEach();
  await nextTest();
});

test('an unfired rule of setup fails the start, and one of a before hook fails each test', async t => {
  const inSetup = manualFixture(t, { members: 1, setup: ({ cluster }) => cluster.inject(UNUSED) });
  await assert.rejects(inSetup.hooks.before(), NOT_FIRED);
  const { etcd, hooks } = manualFixture(t, { members: 1 });
  t.mock.method(process.stderr, 'write', () => true);
  await hooks.before();
  etcd.cluster.inject(UNUSED);
  for (let count = 0; count < 2; count += 1) {
    await hooks.beforeEach();
    await assert.rejects(hooks.afterEach(), { ...NOT_FIRED, message: /beforeEach/ });
  }
});
