/** The threads that run bcrypt: their priority, number and lifetime. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { availableParallelism, getPriority } from 'node:os';
import { type TestContext, test } from 'node:test';
import { Piscina } from 'piscina';
import { comparePassword, hashPassword, retainPasswordThreads } from '../../../src/host/auth/passwords.js';
import { startTestCluster } from '../../support/cluster.js';
import { followGlobalTimers } from '../../support/mock-clock.js';
import { needsLinux } from '../../support/platform.js';
import { eventually } from '../../support/wait.js';

const COST = 4;
const HOUR_MS = 3_600_000;

/** Hashes `count` passwords at once, and returns the pool that did so. */
async function runJobs(t: TestContext, count = 1): Promise<Piscina> {
  const { mock } = t.mock.method(Piscina.prototype, 'run');
  await Promise.all(Array.from({ length: count }, () => hashPassword('secret', COST)));
  mock.restore();
  return mock.calls[0]?.this as Piscina;
}

test('bcrypt runs at the priority of the process', needsLinux('threads with their own priority'), async () => {
  await hashPassword('secret', COST);
  for (const thread of readdirSync('/proc/self/task')) assert.equal(getPriority(Number(thread)), getPriority());
});

test('a hash matches only its password, and a malformed hash matches none', async () => {
  const hash = Buffer.from(await hashPassword('ß', COST), 'base64').toString();
  const results = [comparePassword('ß', hash), comparePassword('s', hash), comparePassword('ß', `$2x${hash.slice(3)}`)];
  assert.deepEqual(await Promise.all(results), [true, false, false]);
});

test('a burst of jobs gets at most one thread per CPU', async t => {
  const { length } = (await runJobs(t, 50)).threads;
  assert.ok(length > 0 && length <= availableParallelism(), `${length} threads`);
});

test('idle threads keep running until the last cluster is closed', async t => {
  followGlobalTimers(t);
  t.mock.timers.enable({ apis: ['setTimeout'] });
  retainPasswordThreads()();
  const [releaseFirst, releaseLast] = [retainPasswordThreads(), retainPasswordThreads()];
  const pool = await runJobs(t);
  const { length } = pool.threads;
  releaseFirst();
  releaseFirst();
  t.mock.timers.tick(HOUR_MS);
  assert.equal(pool.threads.length, length);
  assert.equal(await runJobs(t), pool);
  releaseLast();
  t.mock.timers.tick(HOUR_MS);
  assert.notEqual(await runJobs(t), pool);
  assert.equal(pool.threads.length, 0);
});

test('a member that starts with authentication enabled starts a thread before the first login', async t => {
  const { mock } = t.mock.method(Piscina.prototype, 'run');
  const cluster = await startTestCluster(t, { members: 1 });
  const { user, auth } = cluster.client();
  await user.add('root', undefined);
  await user.grantRole('root', 'root');
  await auth.enable();
  await cluster.member('m1').stop();
  assert.equal(mock.callCount(), 0);
  await cluster.member('m1').start();
  await eventually(() => mock.callCount() === 1);
});
