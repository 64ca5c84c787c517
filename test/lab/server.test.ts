/**
 * The lab's server: what it does to a real cluster, what it tells of it, and whom it refuses.
 */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { Cluster } from '../../src/host/cluster/cluster.js';
import { openLab } from '../../src/lab/server.js';
import type { ClusterState } from '../../src/lab/state.js';
import { askLab } from './lab-request.js';

const cluster = await Cluster.start();
const lab = await openLab(cluster);
after(async () => {
  await lab.close();
  await cluster.close();
});

const ask = async <Value>(path: string, post?: unknown): Promise<Value> => {
  const { status, body } = await askLab(lab.variable, path, post === undefined ? {} : { post });
  assert.equal(status, 200, JSON.stringify(body));
  return body as Value;
};
interface Leader {
  readonly leader: string;
  readonly term: number;
  readonly endpoint: string;
}

test('a killed leader is seen as down, and its follower is waited for', async () => {
  const before = await ask<Leader>('/lab/leader');
  assert.equal(before.leader, cluster.leader()?.name);
  const done = await ask<{ verb: string; body: object }>('/lab/kill', { member: before.leader });
  assert.deepEqual([done.verb, done.body], ['kill', { member: before.leader }]);
  const next = await ask<Leader>(`/lab/leader?after=${before.term}&timeoutMs=600000`);
  assert.notEqual(next.leader, before.leader);
  assert.ok(next.term > before.term);
  assert.deepEqual(await ask(`/lab/leader?not=${before.leader}`), next);
  const state = await ask<ClusterState>('/lab/state');
  assert.deepEqual([state.leader, state.quorum, state.links.length], [next.leader, 2, 6]);
  const killed = state.members.find(({ name }) => name === before.leader);
  assert.deepEqual([killed?.state, killed?.role], ['down', null]);
  const leader = state.members.find(({ name }) => name === next.leader);
  assert.deepEqual([leader?.role, leader?.term, leader?.vote], ['leader', next.term, next.leader]);
  assert.equal(leader?.terms.at(-1)?.[1], next.term, 'the log ends in the term of its leader');
  // By its id, too; it is told of by its name.
  const started = await ask<{ body: object }>('/lab/start', { member: killed?.id });
  assert.deepEqual(started.body, { member: before.leader });
});

test('links are cut and mended, one way or both', async () => {
  const cut = async (): Promise<string[]> => {
    const { links } = await ask<ClusterState>('/lab/state');
    return links.filter(link => link.cut).map(({ from, to }) => `${from} ${to}`);
  };
  await ask('/lab/cut', { from: 'm1', to: 'm2' });
  assert.deepEqual(await cut(), ['m1 m2', 'm2 m1']);
  await ask('/lab/mend', { from: 'm1', to: 'm2', oneWay: true });
  assert.deepEqual(await cut(), ['m2 m1']);
  await ask('/lab/partition', { groups: [['m3']] });
  assert.deepEqual(await cut(), ['m1 m3', 'm2 m3', 'm3 m1', 'm3 m2']);
  await ask('/lab/heal', {});
  assert.deepEqual(await cut(), []);
});

test('a learner that is down is still no voter', async () => {
  const { member } = await ask<{ member: string }>('/lab/add', { learner: true });
  await ask('/lab/kill', { member });
  const { quorum, members } = await ask<ClusterState>('/lab/state');
  assert.deepEqual([quorum, members.length, members.at(-1)?.role], [2, 4, null]);
  await ask('/lab/remove', { member });
});

test('events begin with the state, and tell of verbs', async () => {
  const gone = new AbortController();
  const { origin, hash } = new URL(lab.url);
  const headers = { authorization: `Bearer ${hash.slice(1)}` };
  const response = await fetch(`${origin}/lab/events`, { headers, signal: gone.signal });
  const heard: string[] = [];
  let text = '';
  for await (const piece of response.body as unknown as AsyncIterable<Uint8Array>) {
    if (text === '') void ask('/lab/heal', {});
    text += Buffer.from(piece).toString();
    const blocks = text.split('\n\n').slice(0, -1);
    heard.splice(0, heard.length, ...blocks.filter(block => !/^event: raft/.test(block)));
    if (text.includes('"phase":"done"')) break;
  }
  gone.abort();
  assert.match(heard[0] as string, /^event: state\ndata: \{"leader":/);
  const verbs = heard.filter(block => block.startsWith('event: lab'));
  assert.match(verbs[0] as string, /"verb":"heal".*"phase":"begun".*"cli":"kvorum lab heal","ts":"cluster.heal\(\);"/);
  assert.match(verbs[1] as string, /"verb":"heal".*"phase":"done"/);
});

test("etcd's JSON gateway is there, too", async () => {
  const [key, value] = ['a', '1'].map(text => Buffer.from(text).toString('base64'));
  await ask('/v3/kv/put', { key, value });
  const { kvs } = await ask<{ kvs: { value: string }[] }>('/v3/kv/range', { key });
  assert.equal(kvs[0]?.value, value);
});

test('who lacks the token, comes from another page or asks for another host is refused', async () => {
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
      const answer = await askLab(lab.variable, path, { headers, ...(post === undefined ? {} : { post }) });
      assert.equal(answer.status, status, `${path} ${JSON.stringify(headers)}`);
      const names = Object.keys(answer.headers).filter(name => /^access-control|^www-auth|^set-cookie/.test(name));
      assert.deepEqual(names, [], 'nothing that would let a browser in');
    }
  }
  assert.ok(cluster.members.every(({ running }) => running));
  const own = await askLab(lab.variable, '/lab/state', { headers: { origin: `http://127.0.0.1:${port}` } });
  assert.equal(own.status, 200);
});

test('a wrong request is answered with what would be right', async () => {
  const cases: readonly (readonly [path: string, post: unknown, status: number, message: RegExp])[] = [
    ['/lab/kill', { member: 'm9' }, 404, /^no member m9; there are m1, m2, m3$/],
    ['/lab/kill', {}, 400, /^kill: member is the name of a member, not undefined$/],
    ['/lab/kill', { member: 'm1', force: true }, 400, /^kill takes member; there is no force$/],
    ['/lab/kill', [], 400, /^the body is a JSON object/],
    ['/lab/explode', {}, 404, /^there is no verb explode; there are kill, /],
    ['/lab/delay', { from: 'm1', to: 'm2', ms: -1 }, 400, /^delay: ms is a whole number of milliseconds, not -1$/],
    ['/lab/delay', { from: 'm1', to: 'm1', ms: 1 }, 400, /^a member has no link to itself/],
    ['/lab/state', {}, 404, /^there is no verb state; state is read: GET it$/],
    ['/lab/kill', { member: 'x'.repeat(1_100_000) }, 413, /^a body has at most 1000000 bytes$/],
    ['/lab/kill', undefined, 404, /^there is no GET \/lab\/kill; kill is a verb: POST it$/],
    ['/lab/leader?after=x', undefined, 400, /^leader: after is a whole number, not "x"$/],
    ['/lab/leader?after=999&timeoutMs=1', undefined, 504, /^no leader of a term after 999 within 1 ms$/],
    ['/nothing', undefined, 404, /^there is no \/nothing/],
    ['//', undefined, 400, /^\/\/ is no path$/],
  ];
  for (const [path, post, status, message] of cases) {
    const answer = await askLab(lab.variable, path, post === undefined ? {} : { post });
    assert.equal(answer.status, status, `${path} ${JSON.stringify(answer.body)}`);
    assert.match((answer.body as { error: { message: string } }).error.message, message);
  }
});
