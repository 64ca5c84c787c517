/** The lab's queries (keys, history, log, watchers and leases), and their permission checks when auth is enabled. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { connect } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { Cluster } from '../../src/host/cluster/cluster.js';
import type { LogEntryInfo } from '../../src/lab/responses.js';
import { openLab } from '../../src/lab/server.js';
import { requestLab } from './lab-request.js';

const cluster = await Cluster.start({ bcryptCost: 4 });
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});
const client = cluster.client();

async function request<Value>(path: string, post?: unknown, headers: Record<string, string> = {}): Promise<Value> {
  const { status, body } = await requestLab(lab.variable, path, { headers, ...(post === undefined ? {} : { post }) });
  assert.equal(status, 200, JSON.stringify(body));
  return body as Value;
}

interface Page {
  readonly count: number;
  readonly items: readonly { readonly key?: string; readonly prefix?: string; readonly count?: number }[];
  readonly next?: string;
}

/** Returns all items with a prefix, following the pagination. */
async function list(prefix: string, limit: number): Promise<(string | undefined)[]> {
  const found: (string | undefined)[] = [];
  for (let from: string | undefined = ''; from !== undefined; ) {
    const query: URLSearchParams = new URLSearchParams({ prefix, limit: String(limit), ...(from && { from }) });
    const page: Page = await request(`/lab/keys?${query}`);
    assert.ok(page.items.length <= limit);
    found.push(...page.items.map(({ key, prefix: folder, count }) => key ?? `${folder} ${count}`));
    from = page.next;
  }
  return found;
}

test('keys returns the same folders and keys as a model, for every page size', async () => {
  const prng = new Prng(7);
  const keys = Array.from({ length: 120 }, () =>
    Array.from({ length: 1 + prng.nextBelow(3) }, () => 'abz0'[prng.nextBelow(4)]).join(prng.nextBelow(2) ? '/' : ''),
  ).map(key => `tree/${key}`);
  const all = [...new Set(keys)].sort();
  for (const key of all) await client.put(key, '');
  for (const prefix of ['', 'tree/', 'tree/a/', 'tree/a', 'tree/none']) {
    const expected: string[] = [];
    for (const key of all.filter(each => each.startsWith(prefix))) {
      const cut = key.indexOf('/', prefix.length);
      const folder = key.slice(0, cut + 1);
      const item = cut === -1 ? key : `${folder} ${all.filter(each => each.startsWith(folder)).length}`;
      if (expected.at(-1) !== item) expected.push(item);
    }
    for (const limit of [1, 3, 100]) assert.deepEqual(await list(prefix, limit), expected, `${prefix} by ${limit}`);
  }
  const [whole, early] = [
    await request<Page>('/lab/keys?prefix=tree/b'),
    await request<Page>('/lab/keys?prefix=tree/b&from=a'),
  ];
  assert.deepEqual(early.items, whole.items, 'a cursor before the prefix adds no keys outside the prefix');
});

test('non-UTF-8 keys are accepted and returned in base64', async () => {
  await client.put(Uint8Array.of(0xff, 0x2f, 1), 'odd');
  const { items } = await request<{ items: object[] }>('/lab/keys?prefix64=/w==');
  assert.deepEqual(items, [{ prefix64: '/y8=', count: 1 }]);
  const { revisions } = await request<{ revisions: { value: string }[] }>('/lab/history?key64=/y8B');
  assert.equal(Buffer.from(revisions[0]?.value ?? '', 'base64').toString(), 'odd');
});

test('history includes deletions and stops at the last compaction', async () => {
  const { revision: first } = await client.put('past', 'one');
  await client.put('past', 'two');
  await client.delete('past');
  await client.put('past', 'three');
  const readHistory = async (query = '') => {
    const { revisions } = await request<{
      revisions: { type: string; revision: number; version: number; value?: string }[];
    }>(`/lab/history?key=past${query}`);
    return revisions.map(({ type, revision, version, value = '' }) => [
      type,
      revision - first,
      version,
      Buffer.from(value, 'base64').toString(),
    ]);
  };
  const [three, removed, two, one] = [
    ['put', 3, 1, 'three'],
    ['delete', 2, 0, ''],
    ['put', 1, 2, 'two'],
    ['put', 0, 1, 'one'],
  ];
  assert.deepEqual(await readHistory(), [three, removed, two, one]);
  assert.deepEqual(await readHistory(`&limit=2&before=${first + 3}`), [removed, two]);
  await client.compact(first + 1, { physical: true });
  assert.deepEqual(await readHistory(), [three, removed, two]);
});

test('log reports each entry once with its members while a member is down', async () => {
  const leader = cluster.leader();
  const [down, other] = cluster.members.filter(member => member !== leader);
  assert.ok(down && other && leader);
  await client.put('everywhere', '1');
  await request(`/lab/kill`, { member: down.name });
  const { modRevision } = (await client.get('everywhere')) ?? {};
  await client.put('elsewhere', 'x'.repeat(10_000));
  assert.ok(modRevision);
  const { entries } = await request<{ entries: LogEntryInfo[] }>('/lab/log?limit=20');
  const find = (key: string) => entries.find(({ text }) => text.startsWith(`${key} = `));
  const late = find('elsewhere');
  assert.equal(late?.text, 'elsewhere = 10000 bytes');
  assert.ok(!late.members.includes(down.name) && late.members.includes(leader.name));
  assert.deepEqual(new Set(entries.map(({ index }) => index)).size, entries.length, 'no divergence');
  assert.ok(find('everywhere')?.members.includes(leader.name));
  await down.start();
});

test('log shows two entries at a diverged index until the old leader discards its entry', async () => {
  const old = (await request<{ leader: string; term: number }>('/lab/leader')) as { leader: string; term: number };
  cluster.partition(cluster.members.filter(({ name }) => name === old.leader));
  // Write immediately, so that the isolated leader appends an entry that it cannot replicate.
  const lost = assert.rejects(client.put('lost', '1', { timeoutMs: 500 }));
  const next = await request<{ leader: string }>(`/lab/leader?after=${old.term}&timeoutMs=600000`);
  await lost;
  await client.put('kept', '1');
  const readEntries = async () => (await request<{ entries: LogEntryInfo[] }>('/lab/log?limit=30')).entries;
  const mine = (await readEntries()).find(({ text }) => text === 'lost = 1');
  assert.deepEqual([mine?.members, mine?.committed], [[old.leader], []]);
  const theirs = (await readEntries()).find(({ index, term }) => index === mine?.index && term !== mine?.term);
  assert.ok(theirs?.members.includes(next.leader) && !theirs.members.includes(old.leader));
  await request('/lab/heal', {});
  for (;;) {
    const removed = (await readEntries()).find(({ index, term }) => index === mine?.index && term === mine?.term);
    if (removed?.discarded.includes(old.leader) === true) break;
    await new Promise(resolve => setTimeout(resolve, 20));
  }
});

test('watchers and leases list the open watches and the granted leases', async () => {
  const remote = connect({ endpoints: cluster.endpoints });
  const watches = [remote.watch({ prefix: 'users/' }), remote.watch('one'), client.watch({ from: 'a', to: 'c' })];
  for (const watch of watches) await watch.created;
  const { watchers } = await request<{ watchers: Record<string, unknown>[] }>('/lab/watchers');
  const shown = watchers.map(({ client: who, prefix, key, from, to, behind }) => {
    return { who: String(who).replace(/:\d+$/, ''), range: prefix ?? key ?? `${from} ${to}`, behind };
  });
  assert.deepEqual(
    shown.sort((a, b) => String(a.range).localeCompare(String(b.range))),
    [
      { who: 'this process', range: 'a c', behind: 0 },
      { who: '127.0.0.1', range: 'one', behind: 0 },
      { who: '127.0.0.1', range: 'users/', behind: 0 },
    ],
  );
  for (const watch of watches) watch.cancel();
  remote.close();
  const lease = await client.leaseGrant({ ttlSeconds: 600 });
  await client.put('leased', '1', { lease });
  const { leases } = await request<{ leases: { id: string; grantedTtl: number; keys: string[] }[] }>('/lab/leases');
  const found = leases.find(({ id }) => id === lease.id.toString(16));
  assert.deepEqual([found?.grantedTtl, found?.keys], [600, ['leased']]);
  await request('/lab/revoke', { lease: lease.id.toString(16) });
  assert.equal(await client.get('leased'), undefined);
});

test('with auth enabled, queries that expose keys require read permission', async t => {
  await client.role.add('readers');
  await client.role.grantPermission('readers', { prefix: 'public/' }, 'read');
  await client.user.add('root', 'r');
  await client.user.grantRole('root', 'root');
  await client.user.add('ann', 'a');
  await client.user.grantRole('ann', 'readers');
  await client.put('public/a', '1');
  await client.auth.enable();
  t.after(() => client.auth.disable());
  const login = async (name: string, password: string) => {
    const { token } = await request<{ token: string }>('/v3/auth/authenticate', { name, password });
    return { 'etcd-token': token };
  };
  const [root, ann] = [await login('root', 'r'), await login('ann', 'a')];
  const everything = ['/lab/keys', '/lab/history?key=past', '/lab/log', '/lab/events?changes='];
  const loginRequired = { error: { code: 'login', message: 'etcdserver: user name is empty' } };
  const permissionDenied = { error: { code: 'permission', message: 'etcdserver: permission denied' } };
  for (const path of everything) {
    const anonymous = await requestLab(lab.variable, path, {});
    assert.deepEqual([anonymous.status, anonymous.body], [401, loginRequired], path);
    const asAnn = await requestLab(lab.variable, path, { headers: ann });
    assert.deepEqual([asAnn.status, asAnn.body], [403, permissionDenied], path);
    if (!path.includes('events')) await request(path, undefined, root);
  }
  const { count } = await request<Page>('/lab/keys?prefix=public/', undefined, ann);
  assert.equal(count, 1);
  await request('/lab/state');
});
