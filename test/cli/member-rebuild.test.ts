/** `kvorum member replace` and `kvorum member recover`, mostly as the commands that the messages name. */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Cluster, startCluster } from 'kvorum';
import { memberCommand } from '../../src/cli/member.js';
import type { MemberSupervisor } from '../../src/host/cluster/supervisor.js';
import { shellQuote } from '../../src/host/data/files.js';
import { assertIntact, damage, newDirectory, previousFiles, stoppedCluster } from '../host/cluster/damage.js';
import { leaderOf, startTestCluster } from '../support/cluster.js';
import { runSubcommand } from '../support/subcommand.js';
import { eventually } from '../support/wait.js';

const MAIN = fileURLToPath(new URL('../../lib/src/cli/main.js', import.meta.url));

/** Runs the command with which the error of `failing` ends, in a shell. */
async function runRemedy(failing: Promise<unknown>): Promise<string> {
  const { message } = await failing.then(
    () => assert.fail('expected an error'),
    (error: Error) => error,
  );
  const [, args = assert.fail(message)] = / run: kvorum (member .*)$/.exec(message) ?? [];
  return (await promisify(exec)(`${[process.execPath, MAIN].map(shellQuote).join(' ')} ${args}`)).stdout;
}

function member(...args: string[]) {
  return runSubcommand(memberCommand, ...args);
}

async function enableAuth(cluster: Cluster): Promise<void> {
  const client = cluster.client();
  await client.user.add('root', 'secret');
  await client.user.add('ann', 'secret');
  await client.role.add('root');
  await client.user.grantRole('root', 'root');
  await client.auth.enable();
}

test('the remedy for a damaged member works in a running cluster with TLS and auth', async t => {
  const dataDir = await stoppedCluster();
  damage(dataDir, 'm2');
  const cluster = await startTestCluster(t, { dataDir, tls: true, bcryptCost: 4 });
  await enableAuth(cluster);
  const output = await runRemedy(cluster.member('m2').start());
  assert.ok(output.includes(previousFiles(dataDir, 'm2')[0] as string), output);
  await assertIntact(cluster);
  await cluster.member('m1').stop();
  await assert.rejects(member('replace', 'm2', '--data-dir', dataDir), { code: 'KVORUM_NO_LEADER' });
});

test('replace rebuilds a member of a stopped cluster, but only from a majority', async t => {
  const dataDir = await stoppedCluster();
  damage(dataDir, 'm2');
  await assert.rejects(member('replace', 'm1', '--data-dir', dataDir), { code: 'KVORUM_NO_LEADER' });
  await member('replace', 'm2', '--data-dir', dataDir);
  assert.deepEqual([previousFiles(dataDir, 'm1').length, previousFiles(dataDir, 'm2').length], [0, 1]);
  await assertIntact(await startTestCluster(t, { dataDir }));
});

test("replace --endpoints needs root, and also works at the replaced member's own endpoint", async t => {
  const cluster = await startTestCluster(t, { bcryptCost: 4 });
  await cluster.client().put('k', 'v');
  await enableAuth(cluster);
  const replace = (name: string, user: string) =>
    member('replace', name, '--endpoints', cluster.member('m2').endpoint, '--user', `${user}:secret`);
  await assert.rejects(replace('m1', 'ann'), { code: 'KVORUM_COMMAND_FAILED', message: /permission denied/ });
  await assert.rejects(replace('m9', 'root'), { code: 'KVORUM_COMMAND_FAILED', message: /no member m9/ });
  await replace('m2', 'root');
  assert.deepEqual(
    ['m1', 'm2'].map(name => previousFiles(cluster.dataDir, name).length),
    [0, 1],
  );
  await assertIntact(cluster);
});

test('the remedy for a lost quorum keeps the entries that are only in the log of the last member', async t => {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { dataDir, electionTimeoutMs: 10_000, keepProcessAlive: true });
  const survivor = leaderOf(cluster) as MemberSupervisor;
  const others = cluster.members.filter(each => each !== survivor);
  await cluster.client().put('k', 'committed');
  await Promise.all(others.map(each => each.pause()));
  const value = 'v'.repeat(700_000);
  const lastIndex = async () => (await survivor.handle.query(control => control.entries(1, 100)))?.[0]?.index ?? 0;
  for (const key of ['a', 'b', 'k']) {
    const before = await lastIndex();
    cluster
      .client()
      .put(key, value)
      .catch(() => undefined);
    await eventually(async () => (await lastIndex()) > before);
  }
  await Promise.all(cluster.members.map(each => each.kill()));
  await cluster.close();
  damage(dataDir, ...others.map(({ name }) => name));

  await runRemedy(startCluster({ dataDir, logLevel: 'silent' }));
  assert.deepEqual(
    others.map(({ name }) => previousFiles(dataDir, name).length),
    [1, 1],
  );
  assert.match((await member('recover', '--data-dir', dataDir)).out, /no member needs/);
  const recovered = await startTestCluster(t, { dataDir });
  await assertIntact(recovered, value);
});

test('replace and recover reject wrong directories, members and flags, and change nothing', async t => {
  const dataDir = await stoppedCluster();
  const missing = join(dataDir, 'missing');
  damage(dataDir, 'm2');
  const cases: [code: string, ...args: string[]][] = [
    ['KVORUM_FILE_ACCESS', 'replace', 'm2', '--data-dir', missing],
    ['KVORUM_DATA_DIR_MISMATCH', 'recover', '--data-dir', newDirectory()],
    ['KVORUM_UNKNOWN_MEMBER', 'replace', 'm9', '--data-dir', dataDir],
    ['KVORUM_DATA_DIR_CORRUPT', 'recover', 'm2', '--data-dir', dataDir],
    ['KVORUM_INVALID_OPTION', 'replace', '--data-dir', dataDir],
    ['KVORUM_CLUSTER_NOT_RUNNING', 'list', '--data-dir', dataDir],
    ['KVORUM_INVALID_OPTION', 'list', '--data-dir', dataDir, '--data-dir', missing],
    ['KVORUM_INVALID_OPTION', 'recover', '--endpoints', '127.0.0.1:1'],
  ];
  for (const [code, ...args] of cases) await assert.rejects(member(...args), { code }, args.join(' '));
  assert.equal(existsSync(missing), false);
  await startTestCluster(t, { dataDir });
  await assert.rejects(member('recover', '--data-dir', dataDir), { code: 'KVORUM_DATA_DIR_IN_USE' });
  assert.deepEqual(previousFiles(dataDir, 'm2'), []);
});
