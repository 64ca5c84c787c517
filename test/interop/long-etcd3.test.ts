/**
 * The scenarios from the manual of npm's etcd3 that need streams and leases: watches that survive their member, leases
 * that are renewed and lost, locks, elections, and software transactions. The same code runs against etcd and kvorum.
 */
import assert from 'node:assert/strict';
import { type EventEmitter, once } from 'node:events';
import { after, type TestContext, test } from 'node:test';
import { Etcd3, EtcdLeaseInvalidError, EtcdLockFailedError, type IKeyValue, type Watcher } from 'etcd3';
import { startTestCluster } from '../support/cluster.js';
import type { Family } from '../support/differential.js';
import { requireEtcd } from '../support/etcd.js';
import { type Subject, startSubject } from '../support/subject.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { eventually, eventuallyResolves, withDeadline } from '../support/wait.js';

const FAMILIES: readonly Family[] = ['etcd', 'kvorum'];
/** The client's default backoff grows to half a minute. */
const FAST_BACKOFF = { duration: 50, next: () => FAST_BACKOFF };

// Cancels the watchers that a failed test has left behind.
after(() => Promise.all([...EventRecorder.active].map(watcher => watcher.cancel())));

test("npm's etcd3 runs the streaming scenarios of its manual against etcd and kvorum", {
  concurrency: true,
}, async t => {
  if ((await requireEtcd(t)) === undefined) return;
  await Promise.all(FAMILIES.map(family => t.test(`on ${family}`, one => scenarios(one, family))));
});

test('etcd3 fails over when the leader is killed', async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS);
  const client = new Etcd3({ hosts: cluster.endpoints });
  try {
    await eventuallyResolves(() => client.put('failover').value('before').exec());
    await (await eventually(() => cluster.leader())).kill();
    await eventuallyResolves(() => client.put('failover').value('after').exec());
    assert.equal(await eventuallyResolves(() => client.get('failover').string()), 'after');
  } finally {
    client.close();
  }
});

async function scenarios(t: TestContext, family: Family): Promise<void> {
  const cluster = await startSubject(family, { members: 3, kvorumFlags: ['--lab'] });
  const clients: Etcd3[] = [];
  const connect = (...members: number[]): Etcd3 => {
    const hosts = members.length === 0 ? [...cluster.endpoints] : members.map(member => cluster.endpoints[member]!);
    const client = new Etcd3({ hosts, faultHandling: { watchBackoff: FAST_BACKOFF } });
    clients.push(client);
    return client;
  };
  try {
    await t.test('watches', () => watches(connect(), [connect(0), connect(1), connect(2)]));
    await t.test('leases', () => leases(connect(0), connect(1)));
    await t.test('locks', () => locks(connect(0), connect(1)));
    await t.test('elections', () => elections(connect(0), connect(1), connect(2)));
    await t.test('software transactions', () => transactions(connect(0), connect(1)));
    await t.test('a watch resumes without gaps when its member is killed', () => reconnecting(cluster, connect));
  } finally {
    for (const client of clients) client.close();
    await cluster.stop();
  }
}

/** Records a watcher's events, so that a test can wait for a number of them. */
class EventRecorder {
  /** The watchers that have not ended. They would reconnect forever. */
  static readonly active = new Set<Watcher>();
  readonly events: string[] = [];

  constructor(watcher: Watcher) {
    EventRecorder.active.add(watcher);
    watcher.on('end', () => EventRecorder.active.delete(watcher));
    watcher.on('put', (pair, previous) => this.#add('put', pair, previous));
    watcher.on('delete', (pair, previous) => this.#add('delete', pair, previous));
  }

  /** Waits for `count` events, and removes and returns them. */
  async take(count: number): Promise<string[]> {
    await eventually(
      () => this.events,
      events => events.length >= count,
    );
    return this.events.splice(0, count);
  }

  #add(type: string, { key, value, mod_revision }: IKeyValue, previous?: IKeyValue): void {
    const before = previous === undefined || previous === null ? '' : ` was ${previous.value}`;
    this.events.push(`${type} ${key}=${value} at ${mod_revision}${before}`);
  }
}

async function watches(client: Etcd3, memberClients: readonly Etcd3[]): Promise<void> {
  const { header } = await client.put('w/a').value('1');
  const start = BigInt(header.revision);
  const at = (offset: bigint) => `${start + offset}`;
  const past = client.watch().prefix('w/').startRevision(at(0n)).withPreviousKV().watcher();
  const one = client.watch().key('w/b').watcher();
  const [all, single] = [new EventRecorder(past), new EventRecorder(one)];
  await Promise.all([past, one].map(watcher => waitForEvent(watcher, 'connected')));
  await client.put('w/a').value('2');
  await client.put('w/b').value('3');
  await client.delete().prefix('w/');
  assert.deepEqual(await single.take(2), [`put w/b=3 at ${at(2n)}`, `delete w/b= at ${at(3n)}`]);
  assert.deepEqual(await all.take(5), [
    `put w/a=1 at ${at(0n)}`,
    `put w/a=2 at ${at(1n)} was 1`,
    `put w/b=3 at ${at(2n)}`,
    `delete w/a= at ${at(3n)} was 2`,
    `delete w/b= at ${at(3n)} was 3`,
  ]);
  await one.cancel();
  await client.put('w/b').value('for the others');
  assert.deepEqual(await all.take(1), [`put w/b=for the others at ${at(4n)}`]);
  assert.deepEqual(single.events, []);
  await client.put('w/b').value('newest');
  await client.kv.compact({ revision: at(5n) });
  // etcd3 picks a random member for each call. A linearizable read waits until a member has applied the compaction.
  await Promise.all(memberClients.map(memberClient => memberClient.get('w/b').exec()));
  const compacted = client.watch().key('w/b').startRevision('1').watcher();
  const [error] = (await waitForEvent(compacted, 'error')) as [Error];
  assert.match(error.message, /Watcher canceled/);
  await past.cancel();
}

async function leases(client: Etcd3, other: Etcd3): Promise<void> {
  const lease = client.lease(2);
  await lease.put('l/kept').value('alive');
  for (let kept = 0; kept < 4; kept++) await waitForEvent(lease, 'keepaliveSucceeded');
  assert.equal(await other.get('l/kept').string(), 'alive', 'kept beyond its two seconds');
  const id = await lease.grant();
  const { TTL, grantedTTL, keys } = await other.leaseClient.leaseTimeToLive({ ID: id, keys: true });
  assert.equal(grantedTTL, '2');
  assert.ok(Number(TTL) <= 2);
  assert.deepEqual(keys.map(String), ['l/kept']);
  assert.equal((await lease.keepaliveOnce()).TTL, '2');
  const watcher = await other.watch().prefix('l/').create();
  const seen = new EventRecorder(watcher);
  const lost = waitForEvent(lease, 'lost');
  await other.leaseClient.leaseRevoke({ ID: id });
  assert.match((await seen.take(1))[0]!, /^delete l\/kept=/);
  assert.ok((await lost)[0] instanceof EtcdLeaseInvalidError);
  await assert.rejects(async () => lease.put('l/again').value('x'), EtcdLeaseInvalidError);
  const left = client.lease(1, { autoKeepAlive: false });
  await left.put('l/b').value('left');
  await left.put('l/a').value('left');
  await seen.take(2);
  const [first, second] = await seen.take(2);
  assert.match(first!, /^delete l\/a= at \d+$/);
  assert.equal(second, first!.replace('l/a', 'l/b'), 'in one revision, in key order');
  await watcher.cancel();
}

async function locks(client: Etcd3, other: Etcd3): Promise<void> {
  const lock = await client.lock('mutex').ttl(10).acquire();
  await assert.rejects(other.lock('mutex').ttl(10).acquire(), EtcdLockFailedError);
  await lock.release();
  const result = await other
    .lock('mutex')
    .ttl(10)
    .do(async () => {
      await assert.rejects(client.lock('mutex').ttl(10).acquire(), EtcdLockFailedError);
      return 'done';
    });
  assert.equal(result, 'done');
  await (await client.lock('mutex').ttl(10).acquire()).release();
}

async function elections(client: Etcd3, other: Etcd3, third: Etcd3): Promise<void> {
  const observer = await third.election('office').observe();
  const changes: (string | undefined)[] = [];
  observer.on('change', value => changes.push(value));
  const leaderIs = (value: string) =>
    eventually(
      () => observer.leader(),
      leader => leader === value,
    );
  const first = client.election('office', 3).campaign('alice');
  await waitForEvent(first, 'elected');
  await leaderIs('alice');
  const second = other.election('office', 3).campaign('bob');
  await second.getCampaignKey();
  assert.equal(await third.election('office').leader(), 'alice');
  await first.proclaim('alice again');
  await leaderIs('alice again');
  const won = second.wait();
  await first.resign();
  await withDeadline(won, 'the second campaign');
  await leaderIs('bob');
  assert.deepEqual(
    changes.filter(value => value !== undefined),
    ['alice', 'alice again', 'bob'],
  );
  await second.resign();
  await observer.cancel();
}

async function transactions(client: Etcd3, other: Etcd3): Promise<void> {
  await client.put('stm/count').value('0');
  const rounds = 10;
  const increments = async (one: Etcd3) => {
    for (let round = 0; round < rounds; round++) {
      await one.stm({ retries: 100 }).transact(async tx => {
        const count = await tx.get('stm/count').number();
        await tx.put('stm/count').value((count ?? 0) + 1);
      });
    }
  };
  await Promise.all([increments(client), increments(other)]);
  assert.equal(await client.get('stm/count').number(), 2 * rounds);
}

/** Kills two members in turn. Every watch must see exactly the events of the history, in order. */
async function reconnecting(cluster: Subject, connect: (...members: number[]) => Etcd3): Promise<void> {
  const writers = cluster.endpoints.map((_, member) => connect(member));
  const header = (await writers[0]!.put('r/start').value('0')).header;
  // A watch starts at its member's revision. A linearizable read waits until a member has applied the put.
  await Promise.all(writers.map(client => client.get('r/start').exec()));
  const watchers = await Promise.all([
    ...writers.map(client => client.watch().prefix('r/').create()),
    connect().watch().prefix('r/').create(),
  ]);
  const seen = watchers.map(watcher => new EventRecorder(watcher));
  const interrupted = [0, 1].map(victim => waitForEvent(watchers[victim]!, 'disconnected'));
  let made = 0;
  for (const victim of [0, 1]) {
    const writer = writers[(victim + 1) % writers.length]!;
    const put = () =>
      eventuallyResolves(() =>
        writer
          .put(`r/${made % 3}`)
          .value(`${made++}`)
          .exec(),
      );
    for (let i = 0; i < 5; i++) await put();
    await cluster.kill(victim);
    for (let i = 0; i < 5; i++) await put();
    await cluster.restart(victim);
    for (let i = 0; i < 5; i++) await put();
  }
  await eventuallyResolves(() => writers[0]!.put('r/end').value('').exec());
  const start = `${BigInt(header.revision) + 1n}`;
  const whole = connect(1).watch().prefix('r/').startRevision(start).watcher();
  const history = new EventRecorder(whole);
  const expected: string[] = [];
  while (!expected.at(-1)?.startsWith('put r/end')) expected.push(...(await history.take(1)));
  for (const [i, one] of seen.entries()) assert.deepEqual(await one.take(expected.length), expected, `watch ${i}`);
  await Promise.all(interrupted);
  await Promise.all([whole, ...watchers].map(watcher => watcher.cancel()));
}

function waitForEvent(emitter: EventEmitter, name: string): Promise<unknown[]> {
  return withDeadline(once(emitter, name), `the event ${name}`);
}
