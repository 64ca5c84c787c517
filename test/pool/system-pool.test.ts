/** `kvorum pool` as a child process, over HTTP. long-fixtures.test.ts runs its clients in Go, Python and Java. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { rmSync, writeFileSync } from 'node:fs';
import { connect as connectSocket } from 'node:net';
import { join, resolve } from 'node:path';
import { after, test } from 'node:test';
import type { Leader } from '../../src/lab/responses.js';
import { isPortFree } from '../../src/runtime/port-reservation.js';
import { portOf } from '../../src/testing/core/options.js';
import { requestLab } from '../lab/lab-request.js';
import { startTestCluster } from '../support/cluster.js';
import { KVORUM, startCommand } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { NO_ELECTIONS } from '../support/timeouts.js';
import { act, type BorrowedCluster, borrow, callPool, connectTo, readState, startPool } from './pool-client.js';

const ONE_MEMBER = { ...NO_ELECTIONS, members: 1 };

// With one cluster, a caller gets it only after the previous loan has ended.
const pool = await startPool(undefined, ['--max-clusters=1']);
after(() => pool.command.stop());

test('a returned cluster is reused with its initial data, and without the faults of the previous test', async t => {
  const options = { ...NO_ELECTIONS, initialKeys: { mode: 'test' } };
  const first = await borrow(pool.url, options);
  await connectTo(t, first).put('mode', 'changed');
  await act(first, 'checkpoint');
  await act(first, 'proxy', { name: 'a' });
  await act(first, 'inject', { method: 'Range', error: 'no-leader', always: true });
  const { leader, members } = await readState(first);
  const commitIndex = Math.max(...members.map(member => member.commitIndex));
  for (const { name } of members) if (name !== leader) await act(first, 'pause', { member: name });
  first.release();

  const second = await borrow(pool.url, options);
  t.after(second.release);
  const state = await readState(second);
  assert.ok(
    state.members.every(member => member.state === 'running' && member.lastIndex > commitIndex),
    'the same members run, and their logs have continued',
  );
  assert.deepEqual([state.rules, state.checkpoints, state.proxies.map(({ name }) => name)], [[], [], ['default']]);
  const client = connectTo(t, second);
  assert.equal((await client.get('mode'))?.value, 'test');
  await client.put('mode', 'changed');
  await act(second, 'reset');
  assert.equal((await client.get('mode'))?.value, 'test');
});

test('every address that a test has learned is closed with its loan, and stays reserved', async t => {
  const first = await borrow(pool.url, ONE_MEMBER);
  const openProxy = async (name: string) => ((await act(first, 'proxy', { name })) as BorrowedCluster).endpoints;
  const learned = new Set([
    ...first.endpoints,
    ((await requestLab(first.lab, '/lab/leader')).body as Leader).endpoint,
    ...(await readState(first)).members.map(({ endpoint }) => endpoint),
    ...(await connectTo(t, first).memberList()).flatMap(({ clientUrls }) => clientUrls),
    ...(await openProxy('open')),
    ...(await openProxy('closed')),
  ]);
  assert.equal(learned.size, 3);
  await act(first, 'close-proxy', { name: 'closed' });
  const leaked = connectTo(t, first);
  const rule = (await act(first, 'inject', { method: 'Put', hold: true })) as { rule: number };
  const write = assert.rejects(leaked.put('leaked', '1', { timeoutMs: 60_000 }));
  await requestLab(first.lab, `/lab/held?rule=${rule.rule}&timeoutMs=60000`);
  first.release();

  const second = await borrow(pool.url, ONE_MEMBER);
  t.after(second.release);
  for (const port of [...learned, first.lab].map(portOf)) {
    await assert.rejects(once(connectSocket(port, '127.0.0.1'), 'connect'), { code: 'ECONNREFUSED' });
  }
  for (const url of learned) assert.equal(await isPortFree(portOf(url)), false, url);
  await write;
  assert.equal(await connectTo(t, second).get('leaked'), undefined);
});

test('a cluster whose membership has changed is replaced', async t => {
  const first = await borrow(pool.url, ONE_MEMBER);
  await act(first, 'add', { learner: true });
  assert.notEqual((await readState(first)).members[1]?.endpoint, '');
  first.release();
  const second = await borrow(pool.url, ONE_MEMBER);
  t.after(second.release);
  assert.equal((await connectTo(t, second).memberList()).length, 1);
});

test('the report has the requests of its own loan, and ends with that loan', async t => {
  const readReport = ({ id }: BorrowedCluster) => callPool(pool.url, 'GET', `/clusters/${id}/report`);
  const first = await borrow(pool.url, ONE_MEMBER);
  await connectTo(t, first).put('earlier', '1');
  first.release();
  const second = await borrow(pool.url, ONE_MEMBER);
  t.after(second.release);
  await connectTo(t, second).put('later', '1');
  assert.deepEqual((await (await readReport(second)).text()).match(/Put \w+/g), ['Put later']);
  assert.equal((await readReport(first)).status, 404);
});

test('DELETE ends a loan with its report, and the pool prints the report of a named test that ends otherwise', async t => {
  const { command, url } = await startPool(t, ['--max-clusters=1']);
  const write = async (query: string, key: string): Promise<BorrowedCluster> => {
    const cluster = await borrow(url, ONE_MEMBER, undefined, query);
    await connectTo(t, cluster).put(key, '1');
    return cluster;
  };
  (await write('', 'unnamed')).release();
  const { id } = await write('?test=Passes', 'returned');
  assert.match(await (await callPool(url, 'GET', `/clusters/${id}/report`)).text(), /Put returned/);
  assert.match(await (await callPool(url, 'DELETE', `/clusters/${id}`)).text(), /Put returned/);
  (await write('?test=Crashes%1b', 'closed')).release();
  await write('?test=TimesOut', 'open');
  command.child.stdin.end();
  const printed = (await command.waitForExit()).stderr.match(/the test \S+|Put \w+/g);
  assert.deepEqual(printed, ['the test Crashes\\x1b', 'Put closed', 'the test TimesOut', 'Put open']);
});

test('check reports each unfired rule of a loan once, and a loan that is not checked leaves none to the next', async t => {
  const cluster = await borrow(pool.url, ONE_MEMBER);
  t.after(cluster.release);
  const check = (id: string, query = '') => callPool(pool.url, 'POST', `/clusters/${id}/check${query}`);
  const listUnfired = async (id: string, query = '') =>
    (await (await check(id, query)).text()).match(/(?<=^rule )\d+/gm)?.map(Number) ?? [];
  for (const key of ['fires', 'removed', 'b', 'c', 'd']) await act(cluster, 'inject', { key, delayMs: 1 });
  await connectTo(t, cluster).put('fires', '1');
  await act(cluster, 'remove-rule', { rule: 2 });
  assert.equal((await check(cluster.id, '?rules=1;2')).status, 400);
  assert.deepEqual(await listUnfired(cluster.id, '?rules='), []);
  assert.deepEqual(await listUnfired(cluster.id, '?rules=1,2,4,99'), [4]);
  assert.deepEqual(await listUnfired(cluster.id), [3, 5]);
  assert.deepEqual(await listUnfired(cluster.id), []);
  // As a fixture does that was saved before the check existed.
  await act(cluster, 'inject', { hold: true });
  assert.equal((await callPool(pool.url, 'DELETE', `/clusters/${cluster.id}`)).status, 200);
  const next = await borrow(pool.url, ONE_MEMBER);
  t.after(next.release);
  assert.deepEqual(await listUnfired(next.id), []);
});

test('check reports a rule that heal, reset or clear-rules has ended, unless remove-rule follows', async t => {
  const cluster = await borrow(pool.url, ONE_MEMBER);
  t.after(cluster.release);
  for (const [action, body] of [['heal'], ['heal', { all: true }], ['reset'], ['clear-rules']] as const) {
    await act(cluster, 'inject', { key: 'kept', hold: true });
    const { rule } = (await act(cluster, 'inject', { key: 'removed', hold: true })) as { rule: number };
    await act(cluster, action, body);
    await act(cluster, 'remove-rule', { rule });
    const message = await (await callPool(pool.url, 'POST', `/clusters/${cluster.id}/check`)).text();
    assert.deepEqual(message.match(/(?<=has never fired: \{ key: ')\w+/g), ['kept'], action);
  }
});

test('a loan lists the files that its options name, and has their current contents', async t => {
  const initialKeys = join(temporaryDirectory(t), 'keys.yaml');
  for (const value of ['first', 'other']) {
    writeFileSync(initialKeys, `a: ${value}`);
    const cluster = await borrow(pool.url, { ...ONE_MEMBER, initialKeys });
    assert.equal((await connectTo(t, cluster).get('a'))?.value, value);
    assert.deepEqual(
      cluster.inputs.map(path => resolve(path)),
      [initialKeys],
    );
    cluster.release();
  }
  rmSync(initialKeys);
  await assert.rejects(borrow(pool.url, { ...ONE_MEMBER, initialKeys }), { status: 400 });
});

test('a copy of another server has the data of that server at the start of the loan', async t => {
  const source = await startTestCluster(t, { members: 1 });
  for (const value of ['first', 'second']) {
    await source.client().put('a', value);
    const cluster = await borrow(pool.url, { ...ONE_MEMBER, from: source.endpoints[0] });
    assert.equal((await connectTo(t, cluster).get('a'))?.value, value);
    cluster.release();
  }
});

test('a wait for a leader with failover fails unless a quorum would remain without the leader', async t => {
  const check = async ({ lab }: BorrowedCluster) => (await requestLab(lab, '/lab/leader?failover=true')).status;
  const single = await borrow(pool.url, ONE_MEMBER);
  assert.equal(await check(single), 409);
  single.release();
  const cluster = await borrow(pool.url, NO_ELECTIONS);
  t.after(cluster.release);
  const { leader, members } = await readState(cluster);
  const member = members.find(({ name }) => name !== leader)?.name;
  for (const fault of ['pause', 'kill']) {
    assert.equal(await check(cluster), 200);
    await act(cluster, fault, { member });
    assert.equal(await check(cluster), 409);
    await act(cluster, 'heal', { all: true });
  }
});

test('without a limit, a caller gets another cluster while all are in use', async t => {
  const { url } = await startPool(t, ['--timeout=1h']);
  const clusters = await Promise.all([1, 2, 3].map(() => borrow(url, ONE_MEMBER)));
  const revisions = clusters.map(async cluster => (await connectTo(t, cluster).put('key', '1')).revision);
  assert.deepEqual(await Promise.all(revisions), [2, 2, 2]);
});

test(
  "a pool survives the signals to its parent's process group, and stops at its own",
  needsPosix('sends signals'),
  async t => {
    const script = 'trap : INT TERM HUP QUIT USR2; sh -c \'echo "pid $$"; exec "$@"\' sh "$@"; echo "exited with $?"';
    const parent = startCommand(t, '/bin/sh', ['-c', script, 'sh', process.execPath, KVORUM, 'pool'], {
      detached: true,
    });
    const pid = Number((await parent.waitForLine('pid ', 'stdout')).slice(4));
    const url = await parent.waitForLine('http://', 'stdout');
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR2'] as const) parent.kill(signal);
    await connectTo(t, await borrow(url, ONE_MEMBER)).put('key', '1');
    process.kill(pid, 'SIGTERM');
    assert.match((await parent.waitForExit()).stdout, /exited with 0/);
  },
);

test(
  'a pool lends further clusters after its temporary directory was removed',
  needsPosix('removes open files'),
  async t => {
    const TMPDIR = temporaryDirectory(t);
    const { url } = await startPool(t, ['--max-clusters=1'], { env: { TMPDIR } });
    const first = await borrow(url, ONE_MEMBER);
    rmSync(TMPDIR, { recursive: true });
    first.release();
    await connectTo(t, await borrow(url, ONE_MEMBER)).put('key', '1');
    assert.equal(listTemporaryFiles(TMPDIR).length, 1);
  },
);

test('invalid options get status 400 with their cause, and use up no cluster', async () => {
  const cases: readonly (readonly [options: object, cause: RegExp])[] = [
    [{ members: 9 }, /^members must be/],
    [{ membrs: 1 }, /did you mean members/],
    [{ dataDir: 'data' }, /dataDir/],
    [{ ports: [2379] }, /ports/],
    [{ logOutputs: ['stdout'] }, /stdout/],
    [{ logger: {} }, /^cannot set logger/],
    [{ metricsRegistry: {} }, /^cannot set metricsRegistry/],
    [{ reuse: true }, /^cannot set reuse/],
    [{ lab: true }, /^cannot set lab/],
    [{ initialKeys: 'missing.yaml' }, /missing\.yaml/],
    [{ members: 1, fromSnapshot: 'missing.db' }, /missing\.db/],
    [{ kubernetes: 'yes' }, /^kubernetes must be/],
    [{ kubernetes: { cluster: {} } }, /kubernetes\.cluster/],
    [[], /JSON object/],
  ];
  for (const [options, message] of cases) await assert.rejects(borrow(pool.url, options), { status: 400, message });
  (await borrow(pool.url, { ...ONE_MEMBER, dataDir: null, kubernetes: false })).release();
});

test("the pool rejects a request without its token, from another origin or for another host's name", async () => {
  assert.match(pool.url, /^http:\/\/lab:[\w-]{24}@127\.0\.0\.1:\d+$/);
  const statusWith = async (headers: Record<string, string | undefined>) =>
    (await requestLab(pool.url, '/clusters', { post: {}, headers })).status;
  assert.equal(await statusWith({ authorization: undefined }), 401);
  assert.equal(await statusWith({ origin: 'http://example.test' }), 403);
  assert.equal(await statusWith({ host: 'example.test' }), 421);
  assert.equal((await requestLab(pool.url, '/clusters')).status, 404);
});

test('callers beyond the limit get the cluster one at a time, although others give up meanwhile', async t => {
  let holders = 0;
  const use = async (index: number): Promise<void> => {
    const gaveUp = new AbortController();
    void borrow(pool.url, ONE_MEMBER, gaveUp.signal).catch(() => {});
    await requestLab(pool.url, '/');
    gaveUp.abort();
    const cluster = await borrow(pool.url, ONE_MEMBER);
    assert.equal(++holders, 1);
    assert.equal((await connectTo(t, cluster).put('key', `${index}`)).revision, 2);
    holders -= 1;
    cluster.release();
  };
  await Promise.all([1, 2, 3, 4, 5].map(use));
});

test('a caller gets status 503 at the deadline, and the end of the input removes all data', async t => {
  const directory = temporaryDirectory(t);
  const env = { TMPDIR: directory, TEMP: directory, KVORUM_POOL_MAX_CLUSTERS: '2', KVORUM_POOL_TIMEOUT: '10ms' };
  const { command, url } = await startPool(t, [], { env });
  const [one, other] = await Promise.all([borrow(url, ONE_MEMBER), borrow(url, ONE_MEMBER)]);
  await connectTo(t, one).put('key', '1');
  assert.equal(await connectTo(t, other).get('key'), undefined);
  await assert.rejects(borrow(url, ONE_MEMBER), { status: 503, code: 'busy' });
  await act(one, 'pause', { member: 'm1' });
  assert.equal(listTemporaryFiles(directory).length, 2);
  command.child.stdin.end();
  assert.deepEqual(await command.waitForExit(), { code: 0, signal: null, stdout: `${url}\n`, stderr: '' });
  assert.deepEqual(listTemporaryFiles(directory), []);
});

test('the data of a pool are removed after kill -9', needsPosix('sends signals'), async t => {
  const TMPDIR = temporaryDirectory(t);
  const { command, url } = await startPool(t, [], { env: { TMPDIR } });
  await borrow(url, ONE_MEMBER);
  assert.equal(listTemporaryFiles(TMPDIR).length, 1);
  await command.stop('SIGKILL');
  assert.deepEqual(listTemporaryFiles(TMPDIR), []);
});

test('initialKeys keeps the digits of numbers and the order of fields, and rejects invalid text', async t => {
  const send = (keys: string, encoding: BufferEncoding = 'utf8') =>
    borrow(pool.url, Buffer.from(JSON.stringify(ONE_MEMBER).replace('{', `{"initialKeys": ${keys},`), encoding));
  // JSON.parse reads both as the same number.
  for (const id of ['9007199254740993', '9007199254740992']) {
    const cluster = await send(
      String.raw`{"a": ${id}, "b": {"2": [${id}, 1.0, 1e999, null], "1": "\u003c"}, "c": "\u00e9"}`,
    );
    const { kvs } = await connectTo(t, cluster).getAll({ prefix: '' });
    assert.deepEqual(
      kvs.map(({ value }) => value),
      [id, `{"2":[${id},1.0,1e999,null],"1":"<"}`, 'é'],
    );
    cluster.release();
  }
  await assert.rejects(send('{"a": "é"}', 'latin1'), { status: 400 });
  await assert.rejects(send(String.raw`{"a": "\ud800"}`), { status: 400 });
});
