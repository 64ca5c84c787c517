/** `kvorum member replace` and `kvorum member recover` as the commands that the error messages name. */
import assert from 'node:assert/strict';
import { exec } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { startCluster } from 'kvorum';
import type { MemberSupervisor } from '../../src/host/cluster/supervisor.js';
import { shellQuote } from '../../src/host/data/files.js';
import { assertIntact, damage, newDirectory, previousFiles, stoppedCluster } from '../host/cluster/damage.js';
import { leaderOf, startTestCluster } from '../support/cluster.js';
import { KVORUM } from '../support/command.js';
import { HANG_TIMEOUT_MS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';
import { enableAuth, member } from './member-support.js';

/** Runs the command with which the error of `failing` ends, in a shell. */
async function runRemedy(failing: Promise<unknown>): Promise<string> {
  const { message } = await failing.then(
    () => assert.fail('expected an error'),
    (error: Error) => error,
  );
  const [, args = assert.fail(message)] = / run: kvorum (member .*)$/.exec(message) ?? [];
  const line = `${[process.execPath, KVORUM].map(shellQuote).join(' ')} ${args}`;
  // `exec` picks the platform's shell, whose quoting the message must follow.
  return (await promisify(exec)(line, { timeout: HANG_TIMEOUT_MS })).stdout;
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

test('the remedy for a lost quorum keeps the entries that are only in the log of the last member', async t => {
  const dataDir = newDirectory();
  const cluster = await startTestCluster(t, { dataDir, keepProcessAlive: true });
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
    await eventually(lastIndex, index => index > before);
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
