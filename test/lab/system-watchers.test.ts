/** The lag that `GET /lab/watchers` reports is the one that the watch's client has. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import { connect, type EtcdClient } from 'kvorum';
import type { WatcherPage } from '../../src/lab/responses.js';
import { followerOf, leaderOf } from '../support/cluster.js';
import { eventually } from '../support/wait.js';
import { STABLE_ELECTIONS, startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

const WRITES = 20;

async function start(t: TestContext, members: number) {
  const { cluster, lab } = await startTestLab(t, { members, ...STABLE_ELECTIONS });
  const writer = cluster.client({ member: leaderOf(cluster) });
  const readPage = async (query = '') => (await requestLab(lab.variable, `/lab/watchers?${query}`)).body as WatcherPage;
  const readLags = async () => Object.fromEntries((await readPage()).watchers.map(({ key, behind }) => [key, behind]));
  return {
    cluster,
    lab,
    readPage,
    write: async (...keys: string[]): Promise<void> => {
      for (let at = 0; at < WRITES; at += 1) await writer.txn({ success: keys.map(put => ({ put, value: `${at}` })) });
    },
    waitForLags: (lags: Record<string, number>) =>
      eventually(readLags, found => Object.entries(lags).every(([key, lag]) => found[key] === lag)),
  };
}

function connectTo(t: TestContext, endpoints: readonly string[]): EtcdClient {
  const client = connect({ endpoints });
  t.after(() => client.close());
  return client;
}

test("a watcher on an isolated member lags behind the cluster's revision, from its start revision on", async t => {
  const { cluster, write, waitForLags } = await start(t, 3);
  const follower = followerOf(cluster);
  const client = connectTo(t, [follower.endpoint]);
  const { revision } = await client.put('a', '');
  await client.watch('a').created;
  await client.watch('later', { startRevision: revision + WRITES - 4 }).created;
  await client.watch('future', { startRevision: revision + 1_000 }).created;
  await cluster.partition([follower]);
  await write('a', 'later', 'future');
  await waitForLags({ a: WRITES, later: 5, future: 0 });
  await cluster.heal();
  await waitForLags({ a: 0, later: 0, future: 0 });
});

test('the lag has only the revisions with an event for the watcher, unless they are compacted', async t => {
  const { cluster, write, readPage } = await start(t, 3);
  const [follower, writer] = [followerOf(cluster), cluster.client({ member: leaderOf(cluster) })];
  const client = connectTo(t, [follower.endpoint]);
  await client.put('jobs/0', '');
  await client.watch('quiet').created;
  await client.watch('jobs/2').created;
  await client.watch({ prefix: 'jobs' }, { filter: 'noPut' }).created;
  await client.watch({ prefix: 'jobs/' }).created;
  await cluster.partition([follower]);
  for (const key of ['jobs/1', 'jobs/2', 'jobs/2']) await writer.put(key, '');
  await write('other');
  const { revision } = await writer.delete({ prefix: 'jobs/' });
  const waitFor = (expected: string[]) =>
    eventually(
      async () =>
        (await readPage()).watchers.map(
          each => `${each.key ?? each.prefix} ${each.isUpperBound ? '<=' : ''}${each.behind}`,
        ),
      found => isDeepStrictEqual(found, expected),
    );
  await waitFor(['jobs/ 4', 'jobs/2 3', 'jobs 1', 'quiet 0']);
  await writer.compact(revision);
  await waitFor(['quiet', 'jobs/2', 'jobs', 'jobs/'].map(range => `${range} <=${WRITES + 4}`));
});

test('the pages of more than 1,000 watchers have each watcher once', async t => {
  const { cluster, readPage } = await start(t, 3);
  const clients = cluster.members.map(member => cluster.client({ member }));
  await Promise.all(Array.from({ length: 2_100 }, (_, at) => clients[at % 3]?.watch(`key/${at}`).created));
  const keys: (string | undefined)[] = [];
  for (let from: number | undefined = 0; from !== undefined; ) {
    const page: WatcherPage = await readPage(`from=${from}&limit=700`);
    keys.push(...page.watchers.map(({ key }) => key));
    from = page.next;
  }
  assert.deepEqual([keys.length, new Set(keys).size], [2_100, 2_100]);
});

test('a watcher lags while its proxy is cut or delays its events, over a socket and in the process', async t => {
  const { cluster, write, waitForLags } = await start(t, 1);
  const proxy = await cluster.proxy('app');
  for (const [key, client] of [
    ['socket', connectTo(t, proxy.endpoints)],
    ['local', proxy.client()],
  ] as const) {
    await client.watch(key).created;
    await client.watch('quiet').created;
    for (const injectFault of [() => proxy.cut(), () => proxy.delay(60_000)]) {
      injectFault();
      await write(key);
      await waitForLags({ [key]: WRITES, quiet: 0 });
      proxy.heal();
      await waitForLags({ [key]: 0 });
    }
  }
});

test('a watcher lags while a rule holds its events, and is listed first', async t => {
  const { cluster, write, readPage, waitForLags } = await start(t, 1);
  const client = connectTo(t, cluster.endpoints);
  for (const key of ['other', 'held']) await client.watch(key).created;
  const rule = cluster.inject({ method: 'Watch', key: 'held', hold: true });
  await write('held');
  await waitForLags({ held: WRITES, other: 0 });
  const { watchers, count, next } = await readPage('limit=1');
  assert.deepEqual([watchers.map(({ key, revision }) => [key, revision]), count, next], [[['held', 1]], 2, 1]);
  rule.remove();
  await waitForLags({ held: 0 });
});

test("watchers leaves out the lab's own watch", async t => {
  const { lab, readPage } = await start(t, 1);
  const { origin, password } = new URL(lab.variable);
  const { body } = await fetch(`${origin}/lab/events?changes=`, { headers: { authorization: `Bearer ${password}` } });
  assert.deepEqual(await readPage(), { watchers: [] });
  await body?.cancel();
});

test('the pages of the watchers of several members have each watcher once, by decreasing lag', async t => {
  const { cluster, write, waitForLags, readPage } = await start(t, 3);
  const follower = followerOf(cluster);
  const { revision } = await cluster.client().put('a', '');
  const lags: Record<string, number> = {};
  for (const member of cluster.members) {
    const client = connectTo(t, [member.endpoint]);
    await client.get('a');
    for (const skipped of [WRITES, 0, 10, 5]) {
      const key = `${member.name}/${skipped}`;
      await client.watch(key, { startRevision: revision + 1 + skipped }).created;
      lags[key] = member === follower ? WRITES - skipped : 0;
    }
  }
  await cluster.partition([follower]);
  await write(...Object.keys(lags));
  await waitForLags(lags);
  const { watchers } = await readPage();
  assert.equal(watchers.length, 12);
  for (let from = 0; from <= 13; from += 1) {
    const page = await readPage(`from=${from}&limit=2`);
    assert.deepEqual([page.watchers, page.next], [watchers.slice(from, from + 2), from < 10 ? from + 2 : undefined]);
  }
});

test('a watcher has the name of its client', async t => {
  const { cluster, readPage } = await start(t, 1);
  using client = connect({ endpoints: cluster.endpoints, name: 'api' });
  await client.watch('a').created;
  assert.equal((await readPage()).watchers[0]?.clientName, 'api');
});
