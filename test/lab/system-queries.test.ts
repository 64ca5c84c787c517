/** The lab's queries (keys, history, log, watchers and leases). */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { connect } from 'kvorum';
import { Prng } from '../../src/base/prng.js';
import { startCluster } from '../../src/index.js';
import type { LogEntryInfo } from '../../src/lab/responses.js';
import { type LabServer, openLab } from '../../src/lab/server.js';
import { followerOf, leaderOf, waitUntilSettled } from '../support/cluster.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { STABLE_ELECTIONS, startTestLab } from './lab-fixture.js';
import { requestLab } from './lab-request.js';

const cluster = await startCluster({ members: 1, bcryptCost: 4 });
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
  await client.txn({ success: all.map(key => ({ put: key, value: '' })) });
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

test('a key that has no UTF-8 form is rejected in a query and in a body', async () => {
  const responses = await Promise.all([
    requestLab(lab.variable, '/lab/keys?prefix=%ff'),
    requestLab(lab.variable, '/lab/inject', { post: { key: '\ud800', error: 'timeout' } }),
    requestLab(lab.variable, '/lab/keys?prefix=%c3%a9100%'),
  ]);
  assert.deepEqual(
    responses.map(({ status, body }) => [status, (body as { error?: { code: string } }).error?.code]),
    [
      [400, 'path'],
      [400, 'key'],
      [200, undefined],
    ],
  );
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

test('history returns a value that is older than the last compaction', async () => {
  const { revision } = await client.put('old', 'v');
  await client.compact((await client.put('new', 'v')).revision, { physical: true });
  const { revisions } = await request<{ revisions: object[] }>('/lab/history?key=old');
  assert.deepEqual(revisions, [{ type: 'put', revision, version: 1, value: 'dg==' }]);
});

async function readLog({ variable }: LabServer): Promise<LogEntryInfo[]> {
  const { status, body } = await requestLab(variable, '/lab/log?limit=30');
  assert.equal(status, 200, JSON.stringify(body));
  return (body as { entries: LogEntryInfo[] }).entries;
}

test('log reports each entry once with its members while a member is down', async t => {
  const { cluster, lab } = await startTestLab(t);
  const [leader, down] = [leaderOf(cluster), followerOf(cluster)];
  await cluster.client().put('everywhere', '1');
  await down.kill();
  await cluster.client().put('elsewhere', 'x'.repeat(10_000));
  const entries = await readLog(lab);
  const find = (key: string) => entries.find(({ text }) => text.startsWith(`${key} = `));
  const late = find('elsewhere');
  assert.equal(late?.text, 'elsewhere = 10000 bytes');
  assert.ok(!late.members.includes(down.name) && late.members.includes(leader.name));
  assert.deepEqual(new Set(entries.map(({ index }) => index)).size, entries.length, 'no divergence');
  assert.ok(find('everywhere')?.members.includes(leader.name));
});

test('log shows two entries at a diverged index until the old leader discards its entry', async t => {
  const { cluster, lab } = await startTestLab(t, STABLE_ELECTIONS);
  await waitUntilSettled(cluster);
  const old = leaderOf(cluster);
  cluster.partition([old]);
  // The isolated leader appends an entry that it cannot replicate.
  const abandoned = new AbortController();
  const lost = assert.rejects(cluster.client({ member: old }).put('lost', '1', { signal: abandoned.signal }));
  const next = await cluster.waitForLeader({ not: old, timeoutMs: HANG_TIMEOUT_MS });
  abandoned.abort();
  await lost;
  await cluster.client({ member: next }).put('kept', '1');
  const entries = await readLog(lab);
  const mine = entries.find(({ text }) => text === 'lost = 1');
  assert.deepEqual([mine?.members, mine?.committed], [[old.name], []]);
  const theirs = entries.find(({ index, term }) => index === mine?.index && term !== mine?.term);
  assert.ok(theirs?.members.includes(next.name) && !theirs.members.includes(old.name));
  cluster.heal();
  await eventually(
    async () => (await readLog(lab)).find(({ index, term }) => index === mine?.index && term === mine?.term),
    entry => entry?.discarded.includes(old.name) === true,
  );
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
