/**
 * Whatever a test does to its cluster, the next test gets one that equals a new cluster.
 *
 * A seed is a sequence of operations. Its first two go through all ordered pairs as the seeds ascend; the rest are
 * random. The fixture is then reset, and its cluster compared with a new one. The seed decides the operations, but not
 * the timing of the threads.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type Cluster,
  type ClusterOptions,
  type EtcdClient,
  EtcdError,
  GrpcCode,
  KvorumError,
  startCluster,
  type Trace,
} from 'kvorum';
import { type Hook, useCluster } from 'kvorum/testing';
import { Prng } from '../../src/base/prng.js';
import type { MemberSupervisor } from '../../src/host/cluster/supervisor.js';
import { LinkFaultCells } from '../../src/transport/faults.js';
import { type EventCounts, requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { withDeadline } from '../support/wait.js';
import { type Context, OPERATIONS } from './operations.js';

const OPTIONS: ClusterOptions = {
  ...FAST_ELECTIONS,
  strictReconfigCheck: false,
  autoCompactionRetention: '1h',
  bcryptCost: 4,
  logLevel: 'silent',
};
const NAMES = Object.keys(OPERATIONS);
const RANDOM_OPERATIONS = 3;
/** An operation that takes longer, usually for lack of a quorum, is left running, as by a test that has timed out. */
const OPERATION_MS_MAX = 400;
/** Sequences mostly wait for elections, so several fixtures run side by side. */
const FIXTURES_MAX = 6;
const SEEDED_LEASE = 7n;

async function setup({ cluster, client }: { readonly cluster: Cluster; readonly client: EtcdClient }): Promise<void> {
  await cluster.proxy('of-setup');
  await client.leaseGrant({ id: SEEDED_LEASE, ttlSeconds: 1_000_000 });
  await client.put('seed/plain', 'v');
  await client.put('seed/leased', 'v', { lease: SEEDED_LEASE });
  await client.user.add('seeded', 'secret');
}

/** Everything by which a test could tell two clusters apart. */
async function observe(cluster: Cluster): Promise<unknown> {
  const client = cluster.client();
  const { kvs, revision } = await client.getAll({ prefix: '' });
  const members = (cluster.members as readonly MemberSupervisor[]).map(({ name, running, paused, handle }) => ({
    name,
    running,
    paused,
    disk: [...new Int32Array(handle.diskFaults.buffer, 0, 3)],
    links: handle.bootConfig.peers().map(({ toPeer }) => new LinkFaultCells(toPeer).get()),
  }));
  const state = {
    kvs: kvs.map(({ key, value, createRevision, modRevision, version, lease }) => [
      key,
      value,
      createRevision,
      modRevision,
      version,
      lease,
    ]),
    revision,
    firstRevision: (await client.getAll({ prefix: '' }, { revision: 1 })).count,
    leases: await client.leases(),
    users: await client.user.list(),
    roles: await client.role.list(),
    auth: await client.auth.status(),
    alarms: (await client.status()).errors.filter(error => error.includes('alarm')),
    listed: (await client.memberList()).map(({ id, name, isLearner }) => [id, name, isLearner]),
    members,
    // A replacement starts from a snapshot, and so without the proxy of `setup`.
    proxies: cluster.proxies.filter(({ name, isCut, delayMs }) => name !== 'of-setup' || isCut || delayMs > 0),
    rules: cluster.rules,
    hashes: await cluster.host.requests.hashes(),
  };
  // The cluster also behaves like a new one.
  const watch = client.watch('probe', { startRevision: revision + 2 });
  await watch.created;
  const checkpoint = await cluster.checkpoint();
  for (const member of cluster.members) await putThrough(cluster.client({ member }));
  const event = (await withDeadline(watch[Symbol.asyncIterator]().next(), 'the event of the probe')).value?.revision;
  watch.cancel();
  await checkpoint.restore();
  await checkpoint.release();
  return { ...state, event };
}

/** On a busy machine an election can fail a write. */
async function putThrough(client: EtcdClient): Promise<void> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      await client.put('probe', 'v');
      return;
    } catch (error) {
      if (attempt === 5 || !(error instanceof EtcdError && error.code === GrpcCode.Unavailable)) throw error;
    }
  }
}

function sequenceOf(seed: number, prng: Prng): string[] {
  // 11 has no factor in common with the number of pairs, so consecutive seeds reach all pairs in a mixed order.
  const pair = (seed * 11) % NAMES.length ** 2;
  const random = Array.from({ length: RANDOM_OPERATIONS }, () => prng.nextBelow(NAMES.length));
  return [pair % NAMES.length, Math.floor(pair / NAMES.length), ...random].map(at => NAMES[at] as string);
}

/**
 * Applies a sequence, and counts the operations that the cluster has accepted. An operation may fail, but only with a
 * coded error; other errors are added to `unexpected`.
 */
async function apply(
  names: readonly string[],
  shared: Omit<Context, 'background'>,
  unexpected: unknown[],
  events: EventCounts,
): Promise<void> {
  const settle = (work: Promise<unknown>): Promise<boolean> =>
    work.then(
      () => true,
      error => {
        const isCoded =
          error instanceof EtcdError || (error instanceof KvorumError && error.code !== 'KVORUM_START_FAILED');
        // A member whose next fsync is set to fail cannot start, also after it was replaced.
        const isInjected = names.includes('diskFaults') && error instanceof KvorumError && /EIO/.test(error.message);
        if (!isCoded && !isInjected) unexpected.push(error);
        // On a busy machine an election can fail a valid operation.
        return error instanceof EtcdError && error.code === GrpcCode.Unavailable;
      },
    );
  const context: Context = { ...shared, background: work => void settle(work) };
  for (const name of names) {
    const work = (async () => await OPERATIONS[name]?.(context))();
    if (await Promise.race([settle(work), delay(OPERATION_MS_MAX, true)])) events.count(name);
  }
}

async function runSeeds(t: TestContext, own: readonly number[], expected: unknown, events: EventCounts): Promise<void> {
  const hooks = new Map<string, Hook>();
  const register = (name: string) => (hook: Hook) => void hooks.set(name, hook);
  const run = (name: string) => hooks.get(name)?.call(undefined);
  const [before, beforeEach, afterEach, after] = [
    register('before'),
    register('beforeEach'),
    register('afterEach'),
    register('after'),
  ];
  const etcd = useCluster({ ...OPTIONS, setup, hooks: { before, beforeEach, afterEach, after } });
  await run('before');
  t.after(() => run('after'));
  await run('beforeEach');
  const unexpected: unknown[] = [];
  for (const seed of own) {
    const prng = new Prng(seed);
    const names = sequenceOf(seed, prng);
    const label = `SEEDS=${seed}: ${names.join(', ')}`;
    const traces: Trace[] = [];
    await apply(
      names,
      { cluster: etcd.cluster, client: etcd.client, prng, checkpoints: [], traces },
      unexpected,
      events,
    );
    // A skipped test may leave rules that have not fired.
    await hooks.get('afterEach')?.call({ currentTest: { state: 'pending' } });
    await run('beforeEach');
    const actual = await observe(etcd.cluster).catch(cause => assert.fail(new Error(label, { cause })));
    const traced = traces.flatMap(trace => trace.read()).filter(({ key }) => key === 'probe');
    assert.deepEqual({ label, actual, unexpected, traced }, { label, actual: expected, unexpected: [], traced: [] });
  }
}

test('the sequences of consecutive seeds begin with every ordered pair of operations', () => {
  const count = NAMES.length ** 2;
  const pairs = Array.from({ length: count }, (_, seed) => sequenceOf(seed, new Prng(seed)).slice(0, 2).join());
  assert.equal(new Set(pairs).size, count);
});

test('after any sequence of operations, a reset fixture equals a new cluster', { concurrency: true }, async t => {
  const events = requireEvents(t, [], NAMES);
  const fresh = await startCluster(OPTIONS);
  await setup({ cluster: fresh, client: fresh.client() });
  const expected = await observe(fresh).finally(() => fresh.close());
  // In the integration tier, every operation begins a sequence. SEEDS=1-1024 covers every ordered pair.
  const all = seeds(3, 3 + NAMES.length);
  const count = Math.min(FIXTURES_MAX, Math.ceil(all.length / 10));
  const fixtures = Array.from({ length: count }, (_, fixture) => {
    const own = all.filter((_, at) => at % count === fixture);
    return t.test(`fixture ${fixture + 1}: ${own.length} sequences`, t => runSeeds(t, own, expected, events));
  });
  await Promise.all(fixtures);
});
