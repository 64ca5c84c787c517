/** The lab server against a real cluster: actions, state, events, access control and error messages. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Cluster } from '../../src/host/cluster/cluster.js';
import type { ClusterState, Leader } from '../../src/lab/responses.js';
import { openLab } from '../../src/lab/server.js';
import { requestLab } from './lab-request.js';

const cluster = await Cluster.start();
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

const request = async <Value>(path: string, post?: unknown): Promise<Value> => {
  const { status, body } = await requestLab(lab.variable, path, post === undefined ? {} : { post });
  assert.equal(status, 200, JSON.stringify(body));
  return body as Value;
};

test('after the leader is killed, state reports it as down and leader waits for its successor', async () => {
  const before = await request<Leader>('/lab/leader');
  assert.equal(before.leader, cluster.leader()?.name);
  const done = await request<{ verb: string; body: object }>('/lab/kill', { member: before.leader });
  assert.deepEqual([done.verb, done.body], ['kill', { member: before.leader }]);
  const next = await request<Leader>(`/lab/leader?after=${before.term}&timeoutMs=600000`);
  assert.notEqual(next.leader, before.leader);
  assert.ok(next.term > before.term);
  assert.deepEqual(await request(`/lab/leader?not=${before.leader}`), next);
  const state = await request<ClusterState>('/lab/state');
  assert.deepEqual([state.leader, state.quorum, state.links.length], [next.leader, 2, 6]);
  const killed = state.members.find(({ name }) => name === before.leader);
  assert.deepEqual([killed?.state, killed?.role], ['down', null]);
  const leader = state.members.find(({ name }) => name === next.leader);
  assert.deepEqual([leader?.role, leader?.term, leader?.vote], ['leader', next.term, next.leader]);
  assert.equal(leader?.terms.at(-1)?.[1], next.term, 'the log ends in the term of its leader');
  // A member can be given by ID. The response uses its name.
  const started = await request<{ body: object }>('/lab/start', { member: killed?.id });
  assert.deepEqual(started.body, { member: before.leader });
});

test('links can be cut and restored in one or both directions', async () => {
  const cut = async (): Promise<string[]> => {
    const { links } = await request<ClusterState>('/lab/state');
    return links.filter(link => link.cut).map(({ from, to }) => `${from} ${to}`);
  };
  await request('/lab/cut', { from: 'm1', to: 'm2' });
  assert.deepEqual(await cut(), ['m1 m2', 'm2 m1']);
  await request('/lab/reconnect', { from: 'm1', to: 'm2', oneWay: true });
  assert.deepEqual(await cut(), ['m2 m1']);
  await request('/lab/partition', { groups: [['m3']] });
  assert.deepEqual(await cut(), ['m1 m3', 'm2 m3', 'm3 m1', 'm3 m2']);
  await request('/lab/heal', {});
  assert.deepEqual(await cut(), []);
});

test('drop accepts dropRate in place of permille, and the state reports both', async () => {
  const link = { from: 'm1', to: 'm2', oneWay: true };
  const readDrops = async (): Promise<number[][]> => {
    const { links } = await request<ClusterState>('/lab/state');
    return links.filter(({ dropRate }) => dropRate > 0).map(({ dropRate, dropPermille }) => [dropRate, dropPermille]);
  };
  await request('/lab/drop', { ...link, dropRate: 0.025 });
  assert.deepEqual(await readDrops(), [[0.025, 25]]);
  for (const fields of [{ dropRate: 1.5 }, { dropRate: -1 }, { dropRate: '0.1' }, { dropRate: 0.1, permille: 100 }]) {
    const { status } = await requestLab(lab.variable, '/lab/drop', { post: { ...link, ...fields } });
    assert.equal(status, 400, JSON.stringify(fields));
  }
  await request('/lab/mend', link);
  assert.deepEqual(await readDrops(), [], 'the deprecated route clears the fault');
});

test('a learner that is down does not count toward the quorum', async () => {
  const { member } = await request<{ member: string }>('/lab/add', { learner: true });
  await request('/lab/kill', { member });
  const { quorum, members } = await request<ClusterState>('/lab/state');
  assert.deepEqual([quorum, members.length, members.at(-1)?.role], [2, 4, null]);
  await request('/lab/remove', { member });
});

test('the event stream starts with the state and reports actions', async () => {
  const controller = new AbortController();
  const { origin, hash } = new URL(lab.url);
  const headers = { authorization: `Bearer ${hash.slice(1)}` };
  const response = await fetch(`${origin}/lab/events`, { headers, signal: controller.signal });
  const received: string[] = [];
  let text = '';
  for await (const chunk of response.body as unknown as AsyncIterable<Uint8Array>) {
    if (text === '') void request('/lab/heal', {});
    text += Buffer.from(chunk).toString();
    const blocks = text.split('\n\n').slice(0, -1);
    received.splice(0, received.length, ...blocks.filter(block => !/^event: raft/.test(block)));
    if (text.includes('"phase":"done"')) break;
  }
  controller.abort();
  assert.match(received[0] as string, /^event: state\ndata: \{"leader":/);
  const actionEvents = received.filter(block => block.startsWith('event: lab'));
  assert.match(
    actionEvents[0] as string,
    /"verb":"heal".*"phase":"begun".*"cli":"kvorum lab heal","ts":"cluster.heal\(\);"/,
  );
  assert.match(actionEvents[1] as string, /"verb":"heal".*"phase":"done"/);
});

test("the lab port serves etcd's JSON gateway", async () => {
  const [key, value] = ['a', '1'].map(text => Buffer.from(text).toString('base64'));
  await request('/v3/kv/put', { key, value });
  const { kvs } = await request<{ kvs: { value: string }[] }>('/v3/kv/range', { key });
  assert.equal(kvs[0]?.value, value);
});

test('requests with a wrong token, origin or host are rejected', async () => {
  const port = new URL(lab.variable).port;
  const paths = ['/lab/state', '/lab/events', '/v3/kv/range', '/lab/kill'];
  const cases: readonly (readonly [status: number, headers: Record<string, string | undefined>])[] = [
    [401, { authorization: undefined }],
    [401, { authorization: 'Bearer guessed' }],
    [401, { authorization: `Basic ${Buffer.from('lab:').toString('base64')}` }],
    [403, { origin: 'http://pages.test' }],
    [403, { origin: 'null' }],
    [403, { origin: 'http://localhost:3000' }],
    [403, { origin: `https://127.0.0.1:${port}` }],
    [421, { host: `pages.test:${port}` }],
    [421, { host: '127.0.0.1' }],
  ];
  for (const path of paths) {
    for (const [status, headers] of cases) {
      const post = path === '/lab/kill' ? { member: 'm1' } : undefined;
      const response = await requestLab(lab.variable, path, { headers, ...(post === undefined ? {} : { post }) });
      assert.equal(response.status, status, `${path} ${JSON.stringify(headers)}`);
      const names = Object.keys(response.headers).filter(name => /^access-control|^www-auth|^set-cookie/.test(name));
      assert.deepEqual(names, [], 'no CORS, authentication challenge or cookie headers');
    }
  }
  assert.ok(cluster.members.every(({ running }) => running));
  const own = await requestLab(lab.variable, '/lab/state', { headers: { origin: `http://127.0.0.1:${port}` } });
  assert.equal(own.status, 200);
});

test('an invalid request gets an error message that names the valid input', async () => {
  const cases: readonly (readonly [path: string, post: unknown, status: number, message: RegExp])[] = [
    ['/lab/kill', { member: 'm9' }, 404, /^unknown member m9; available members: m1, m2, m3$/],
    ['/lab/kill', {}, 400, /^kill: member must be a member name or ID, got undefined$/],
    ['/lab/kill', { member: 'm1', force: true }, 400, /^kill: unknown field force; valid fields: member$/],
    ['/lab/kill', [], 400, /^request body must be a JSON object/],
    ['/lab/explode', {}, 404, /^unknown action explode; available actions: kill, /],
    [
      '/lab/delay',
      { from: 'm1', to: 'm2', ms: -1 },
      400,
      /^delay: ms must be a non-negative integer number of milliseconds, got -1$/,
    ],
    ['/lab/delay', { from: 'm1', to: 'm1', ms: 1 }, 400, /^a member has no link to itself/],
    ['/lab/state', {}, 404, /^unknown action state; state is a query, use GET$/],
    ['/lab/kill', { member: 'x'.repeat(1_100_000) }, 413, /^request body must be at most 1000000 bytes$/],
    ['/lab/kill', undefined, 404, /^unknown route GET \/lab\/kill; kill is an action, use POST$/],
    ['/lab/leader?after=x', undefined, 400, /^leader: after must be a non-negative integer, got "x"$/],
    ['/lab/leader?after=999&timeoutMs=1', undefined, 504, /^no leader with a term greater than 999 within 1 ms$/],
    ['/nothing', undefined, 404, /^unknown path \/nothing/],
    ['//', undefined, 400, /^invalid path \/\/$/],
  ];
  for (const [path, post, status, message] of cases) {
    const response = await requestLab(lab.variable, path, post === undefined ? {} : { post });
    assert.equal(response.status, status, `${path} ${JSON.stringify(response.body)}`);
    assert.match((response.body as { error: { message: string } }).error.message, message);
  }
});
