/** The routes of `kvorum pool` under KVORUM_ETCD. long-fixtures.test.ts runs its clients on etcd. */
import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type TestContext, test } from 'node:test';
import { readProcFile } from '../../src/runtime/proc.js';
import { requestLab } from '../lab/lab-request.js';
import { KVORUM, startCommand } from '../support/command.js';
import { listTemporaryFiles, temporaryDirectory } from '../support/directory.js';
import { requireMounts, requirePeer } from '../support/peers.js';
import { eventually } from '../support/wait.js';
import { act, borrow, callPool, connectTo, readState, startPool } from './pool-client.js';

const ONE_MEMBER = { members: 1, initialKeys: { mode: 'test' } };
const CAN_SKIP = { 'kvorum-can-skip': 'true' };

/** With one cluster, a caller gets it only after the previous loan has ended. */
async function startEtcdPool(t: TestContext, etcd = requirePeer(t, 'etcd')) {
  if (etcd === undefined) return undefined;
  const TMPDIR = temporaryDirectory(t);
  return { etcd, TMPDIR, ...(await startPool(t, ['--max-clusters=1'], { env: { KVORUM_ETCD: etcd, TMPDIR } })) };
}

/** Returns the command lines of the processes that have their data in `directory`. */
function listProcesses(directory: string): string[] {
  const ids = readdirSync('/proc').filter(name => /^\d+$/.test(name));
  return ids
    .map(id => readProcFile(Number(id), 'cmdline') ?? '')
    .filter(line => line.includes(`--data-dir\0${directory}`));
}

test('a reused etcd has its initial keys and all members, and no leases or proxies of the previous test', async t => {
  const pool = await startEtcdPool(t);
  if (pool === undefined) return;
  const options = { initialKeys: { mode: 'test' } };
  const first = await borrow(pool.url, options);
  assert.deepEqual([first.server, first.inputs.map(path => resolve(path))], ['etcd', [pool.etcd]]);
  await connectTo(t, first).put('mode', 'changed');
  await connectTo(t, first).leaseGrant({ ttlSeconds: 600 });
  await act(first, 'proxy', { name: 'a' });
  await act(first, 'cut-proxy', { name: 'default' });
  await act(first, 'kill', { member: 'm1' });
  await act(first, 'pause', { member: 'm2' });
  const report = await (await callPool(pool.url, 'DELETE', `/clusters/${first.id}`)).text();
  assert.match(report, /m1.* killed/);

  const second = await borrow(pool.url, options);
  const { members, proxies } = await readState(second);
  assert.deepEqual(
    [members.map(({ state }) => state), proxies.map(({ name }) => name)],
    [['running', 'running', 'running'], ['default']],
  );
  const client = connectTo(t, second);
  const found = await client.get('mode');
  assert.deepEqual([found?.value, await client.leases()], ['test', []]);
  assert.ok((found?.modRevision ?? 0) > 3, 'the cluster is reused');
  assert.doesNotMatch(await (await callPool(pool.url, 'GET', `/clusters/${second.id}/report`)).text(), /killed/);
});

test("the lab's reset and the next loan undo the authentication that a test has enabled on etcd", async t => {
  const pool = await startEtcdPool(t);
  if (pool === undefined) return;
  for (const usesLab of [false, true]) {
    const loan = await borrow(pool.url, ONE_MEMBER);
    const client = connectTo(t, loan);
    const assertInitial = async () =>
      assert.deepEqual([(await client.get('mode'))?.value, await client.user.list()], ['test', []]);
    await assertInitial();
    await client.put('mode', 'changed');
    await client.user.add('root', 'unknown to the pool');
    await client.user.grantRole('root', 'root');
    await client.auth.enable();
    if (usesLab) await act(loan, 'reset').then(assertInitial);
    loan.release();
  }
});

test('the last check of a loan reports a feature that etcd lacks, unless its caller can skip', async t => {
  const pool = await startEtcdPool(t);
  if (pool === undefined) return;
  const loan = await borrow(pool.url, ONE_MEMBER);
  const check = async (query = '') => (await callPool(pool.url, 'POST', `/clusters/${loan.id}/check${query}`)).text();
  const advance = async (headers = {}) =>
    assert.equal((await requestLab(loan.lab, '/lab/advance', { post: { seconds: 31 }, headers })).status, 501);
  await advance(CAN_SKIP);
  assert.equal(await check(), '');
  await advance();
  await advance(CAN_SKIP);
  assert.equal(await check('?rules='), '');
  assert.match(await check(), /^an advance of more than 30 s /);
  assert.equal(await check(), '');
});

test('on etcd, only the option kubernetes skips a test; any other cause of a failed start fails it', async t => {
  const pool = await startEtcdPool(t);
  if (pool === undefined) return;
  await assert.rejects(borrow(pool.url, { kubernetes: true }), { status: 501, code: 'KVORUM_UNSUPPORTED_ON_ETCD' });
  await assert.rejects(borrow(pool.url, { startAddedMembers: true }), { status: 400, message: /startAddedMembers/ });
  const exiting = join(temporaryDirectory(t), 'etcd');
  const script = `#!/bin/sh\n[ $# = 1 ] && exec '${pool.etcd}' "$1"\necho on purpose >&2\nexit 1\n`;
  writeFileSync(exiting, script, { mode: 0o755 });
  for (const [etcd, expected] of [
    [exiting, { status: 409, message: /^.*did not start.*on purpose$/ }],
    ['bin/etcd', { status: 400, message: /^KVORUM_ETCD: .* absolute path/ }],
  ] as const) {
    await assert.rejects(borrow((await startEtcdPool(t, etcd))?.url ?? '', ONE_MEMBER), expected);
  }
});

test('a pool on etcd lets a caller wait instead of filling the temporary directory', async t => {
  const KVORUM_ETCD = requirePeer(t, 'etcd');
  if (KVORUM_ETCD === undefined || !requireMounts(t)) return;
  const env = { KVORUM_ETCD, TMPDIR: temporaryDirectory(t) };
  const script = 'mount -t tmpfs -o size=400m none "$TMPDIR" && exec "$@" pool';
  const command = startCommand(t, 'unshare', ['-m', 'sh', '-c', script, 'sh', process.execPath, KVORUM], { env });
  const url = await command.waitForLine('http://', 'stdout');
  // With other options, the second caller would get a cluster at once.
  const useCluster = async (name: string) => (await borrow(url, { initialKeys: { name } })).release();
  await Promise.all(['a', 'b'].map(useCluster));
});

for (const end of ['the end of its input', 'SIGKILL']) {
  test(`a pool leaves no file and no etcd, not even a paused one, after ${end}`, async t => {
    const pool = await startEtcdPool(t);
    if (pool === undefined) return;
    await act(await borrow(pool.url, ONE_MEMBER), 'pause', { member: 'm1' });
    assert.equal(listProcesses(pool.TMPDIR).length, 1);
    if (end === 'SIGKILL') pool.command.child.kill(end);
    else pool.command.child.stdin.end();
    await pool.command.waitForExit();
    await eventually(
      () => [...listProcesses(pool.TMPDIR), ...listTemporaryFiles(pool.TMPDIR)],
      left => left.length === 0,
    );
  });
}
