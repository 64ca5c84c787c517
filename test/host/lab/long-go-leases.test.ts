/** `advance()` with etcd's Go client, which renews in rounds and renews nothing on a stream that it has reopened. */
import assert from 'node:assert/strict';
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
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

async function buildHolder(t: TestContext): Promise<string> {
  const cwd = temporaryDirectory(t);
  createGoModule(cwd);
  copyFileSync(join(packageRoot, 'test', 'host', 'lab', 'lease-holder.go'), join(cwd, 'main.go'));
  await readOutput('go', ['build', '-ldflags=-s -w', '-o', 'holder', '.'], { cwd, timeoutMs: SLOW_STEP_TIMEOUT_MS });
  return join(cwd, 'holder');
}

/** Starts a client that holds a lease for `key`. Returns it with the member that has its keep-alive stream. */
async function startHolder(
  t: TestContext,
  program: string,
  cluster: Cluster,
  key: string,
  endpoints = cluster.endpoints,
) {
  const trace = cluster.trace({ method: 'LeaseKeepAlive' });
  const command = startCommand(t, program, endpoints);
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

/** Faults of the member that has the keep-alive stream, and whether that member is the leader. */
const FAULTS: Record<string, [isLeader: boolean, inject: (cluster: Cluster, member: ClusterMember) => unknown]> = {
  'the leader was killed': [true, (_, member) => member.kill()],
  'a follower was killed': [false, (_, member) => member.kill()],
  'a follower was partitioned': [false, (cluster, member) => cluster.partition(member)],
};

test("advance with etcd's Go client", async t => {
  if (requirePeer(t, 'go') === undefined) return;
  const program = await buildHolder(t);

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
