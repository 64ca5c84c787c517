/** `advance()` with etcd's Go client and jetcd, which renew in rounds and renew nothing on a stream that they reopen. */
import assert from 'node:assert/strict';
import { copyFileSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { Cluster, ClusterMember } from 'kvorum';
import { STABLE_ELECTIONS } from '../../lab/lab-fixture.js';
import { startTestCluster, waitUntilSettled } from '../../support/cluster.js';
import { readOutput, startCommand } from '../../support/command.js';
import { temporaryDirectory } from '../../support/directory.js';
import { packageRoot } from '../../support/package-root.js';
import { createGoModule, requirePeer } from '../../support/peers.js';
import { SLOW_STEP_TIMEOUT_MS } from '../../support/timeouts.js';
import { withDeadline } from '../../support/wait.js';

const TWO_TTLS = { seconds: 7_200 } as const;

/** A program with its first arguments. */
type Holder = readonly [string, ...string[]];

async function buildGoHolder(t: TestContext): Promise<Holder> {
  const cwd = temporaryDirectory(t);
  createGoModule(cwd);
  copyFileSync(join(packageRoot, 'test', 'host', 'controls', 'lease-holder.go'), join(cwd, 'main.go'));
  await readOutput('go', ['build', '-ldflags=-s -w', '-o', 'holder', '.'], { cwd, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  return [join(cwd, 'holder')];
}

async function buildJavaHolder(t: TestContext): Promise<Holder> {
  const cwd = temporaryDirectory(t);
  const options = { cwd, timeoutMs: SLOW_STEP_TIMEOUT_MS };
  copyFileSync(join(packageRoot, 'examples', 'java', 'pom.xml'), join(cwd, 'pom.xml'));
  const goal = 'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath';
  await readOutput('mvn', ['-B', '-q', goal, '-Dmdep.outputFile=classpath'], options);
  const classpath = [cwd, readFileSync(join(cwd, 'classpath'), 'utf8')].join(delimiter);
  const source = join(packageRoot, 'test', 'host', 'controls', 'LeaseHolder.java');
  await readOutput('javac', ['-cp', classpath, '-d', cwd, source], options);
  return ['java', '-XX:TieredStopAtLevel=1', '-cp', classpath, 'LeaseHolder'];
}

/** Starts a client that holds a lease for `key`. Returns it with the member that has its keep-alive stream. */
async function startHolder(
  t: TestContext,
  [program, ...args]: Holder,
  cluster: Cluster,
  key: string,
  endpoints = cluster.endpoints,
) {
  const trace = cluster.trace({ method: 'LeaseKeepAlive' });
  const command = startCommand(t, program, [...args, ...endpoints]);
  const run = async (line: string): Promise<void> => {
    command.child.stdin.write(`${line}\n`);
    await command.waitForLine(`done ${line}`, 'stdout');
  };
  await run(`lease ${key}`);
  await command.waitForLine(`renewed ${key}`, 'stdout');
  const member = cluster.member(trace.stop().at(-1)?.member ?? assert.fail('the trace has no renewal'));
  return { command, run, member };
}

async function listKeysAfterAdvance(cluster: Cluster, expire: string[] = []): Promise<string[]> {
  await withDeadline(cluster.advance({ ...TWO_TTLS, expire }), 'advance');
  return (await cluster.client().getAll({ prefix: '' })).kvs.map(({ key }) => key);
}

async function checkCancel(t: TestContext, program: Holder): Promise<void> {
  const cluster = await startTestCluster(t, { members: 1 });
  const { command, run } = await startHolder(t, program, cluster, 'first');
  await run('lease second');
  await command.waitForLine('renewed second', 'stdout');
  await run('cancel first');
  assert.deepEqual(await listKeysAfterAdvance(cluster), ['second']);
  assert.deepEqual(await listKeysAfterAdvance(cluster), ['second']);
  await run('cancel second');
  assert.deepEqual(await listKeysAfterAdvance(cluster), []);
}

/** Faults of the member that has the keep-alive stream, and whether that member is the leader. */
const FAULTS: Record<string, [isLeader: boolean, inject: (cluster: Cluster, member: ClusterMember) => unknown]> = {
  'the leader was killed': [true, (_, member) => member.kill()],
  'a follower was killed': [false, (_, member) => member.kill()],
  'a follower was partitioned': [false, (cluster, member) => cluster.partition(member)],
};

test("advance with etcd's Go client", async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const program = await buildGoHolder(t);

  await t.test('expires a lease whose KeepAlive was canceled, and keeps the others', t => checkCancel(t, program));

  await t.test('keeps further leases and sessions, and expires those of a closed or cut-off client', async t => {
    const cluster = await startTestCluster(t, { members: 1 });
    const proxy = await cluster.proxy('cut-off');
    await startHolder(t, program, cluster, 'cut-off', proxy.endpoints);
    const { run } = await startHolder(t, program, cluster, 'first');
    await run('lease second');
    assert.deepEqual(await listKeysAfterAdvance(cluster), ['cut-off', 'first', 'second']);
    proxy.cut();
    await run('session third');
    assert.deepEqual(await listKeysAfterAdvance(cluster), ['first', 'second', 'third']);
    await run('close');
    assert.deepEqual(await listKeysAfterAdvance(cluster), []);
  });

  for (const [name, [isLeader, inject]] of Object.entries(FAULTS)) {
    await t.test(`keeps the leases of a stream that has to be reopened, right after ${name}`, async t => {
      const cluster = await startTestCluster(t, isLeader ? STABLE_ELECTIONS : {});
      const { command, run, member } = await startHolder(t, program, cluster, 'first');
      await run('session second');
      await cluster.advance(TWO_TTLS);
      const leader = isLeader ? member : cluster.members.find(other => other !== member)!;
      if (leader !== cluster.leader()) await cluster.moveLeader(leader);
      await waitUntilSettled(cluster);
      await inject(cluster, member);
      assert.deepEqual(await listKeysAfterAdvance(cluster), ['first', 'second']);
      assert.deepEqual(await listKeysAfterAdvance(cluster, ['first']), ['second']);
      await command.waitForLine('lost first', 'stdout');
      await command.stop();
      assert.deepEqual(await listKeysAfterAdvance(cluster), []);
    });
  }
});

test('advance with jetcd', async t => {
  if (requirePeer(t, 'mvn') === undefined) return;
  const program = await buildJavaHolder(t);

  await t.test('expires a lease whose keepAlive was closed, and keeps the others', t => checkCancel(t, program));

  await t.test('keeps the lease of a stream that has to be reopened', async t => {
    const cluster = await startTestCluster(t, { members: 1 });
    const proxy = await cluster.proxy('holder');
    await startHolder(t, program, cluster, 'first', proxy.endpoints);
    proxy.reset();
    assert.deepEqual(await listKeysAfterAdvance(cluster), ['first']);
  });
});
