/** The command of `kvorum lock` when the lease cannot be confirmed. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { ExitCode } from '../../src/cli/control/errors.js';
import { leaderOf, startTestCluster } from '../support/cluster.js';
import { type CommandOptions, startKvorum } from '../support/command.js';
import { temporaryDirectory } from '../support/directory.js';
import { needsPosix } from '../support/platform.js';
import { FAST_ELECTIONS } from '../support/timeouts.js';
import { eventually } from '../support/wait.js';

const SIGNALS = needsPosix('sends signals');
const UNCONFIRMED = /could not confirm the lease/;

/** Outlives SIGTERM, and says so before the 5 s that a command gets while its lease is confirmed. */
const STUBBORN = `
  process.on('SIGTERM', () => {
    console.log('terminated');
    setTimeout(() => console.log('survived'), 4500);
  });
  console.log('ready');
  setInterval(() => {}, 1000);`;

/** Sets the wall clock forward on SIGUSR2. kvorum takes `Date.now` from a new realm if its own was replaced. */
const CLOCK_JUMP = `
  const { now } = Date;
  let jumpMs = 0;
  Date.now = () => now() + jumpMs;
  require('node:vm').runInNewContext = eval;
  process.on('SIGUSR2', () => (jumpMs = 1e7));`;

async function startHolder(t: TestContext, flags: readonly string[], script: string, options?: CommandOptions) {
  const holder = startKvorum(t, ['lock', 'job', ...flags, '--', process.execPath, '-e', script], options);
  await holder.waitForLine('ready', 'stdout');
  return holder;
}

test('in an outage, lock sends SIGTERM while it has the lock, and SIGKILL by the deadline', SIGNALS, async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const proxy = await cluster.proxy('holder');
  const holder = await startHolder(t, ['--ttl=6', `--endpoints=${proxy.endpoints.join()}`], STUBBORN);
  proxy.cut();
  await holder.waitForLine('terminated', 'stdout');
  const [lease] = await cluster.client().leases();
  assert.notEqual(lease, undefined);
  const { code, stdout, stderr } = await holder.waitForExit();
  assert.deepEqual([code, stdout], [ExitCode.Error, 'ready\nterminated\n']);
  assert.match(stderr, UNCONFIRMED);
});

test('after a jump of the clock, lock says that the lease is unconfirmed', SIGNALS, async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const preload = join(temporaryDirectory(t), 'jump.cjs');
  writeFileSync(preload, CLOCK_JUMP);
  const env = { NODE_OPTIONS: `--require "${preload}"` };
  const holder = await startHolder(t, ['--ttl=600', `--endpoints=${cluster.endpoints.join()}`], STUBBORN, { env });
  holder.child.kill('SIGUSR2');
  const { code, stdout, stderr } = await holder.waitForExit();
  assert.deepEqual([code, stdout.includes('survived')], [ExitCode.Error, false]);
  assert.match(stderr, UNCONFIRMED);
});

test('the command of a killed lock gets SIGKILL by the deadline', SIGNALS, async t => {
  const cluster = await startTestCluster(t, { members: 1 });
  const holder = await startHolder(t, ['--ttl=4', `--endpoints=${cluster.endpoints.join()}`], STUBBORN);
  // A later renewal shows that the process has finished the step that starts the command.
  using trace = cluster.trace({ keepAlives: true });
  await eventually(() => trace.read().length > 0);
  holder.kill('SIGKILL');
  assert.equal((await holder.waitForExit()).stdout.includes('survived'), false);
});

test('the command of lock survives the loss of the leader and of its connections', SIGNALS, async t => {
  const cluster = await startTestCluster(t, FAST_ELECTIONS);
  const proxy = await cluster.proxy('holder');
  const script = `
    process.on('SIGUSR2', () => process.exit(7));
    setInterval(() => {}, 1000);
    console.log('ready ' + process.pid);`;
  const holder = await startHolder(t, ['--ttl=30', `--endpoints=${proxy.endpoints.join()}`], script);
  const leader = leaderOf(cluster);
  await leader.kill();
  proxy.reset();
  await cluster.waitForLeader({ not: leader.name });
  using trace = cluster.trace({ keepAlives: true });
  for (let renewals = 0; renewals < 2; renewals += 1) await eventually(() => trace.read().length > 0);
  process.kill(Number.parseInt(holder.stdout.slice('ready '.length), 10), 'SIGUSR2');
  assert.equal((await holder.waitForExit()).code, 7);
});
