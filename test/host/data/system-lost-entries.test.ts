/** Real members whose logs have lost acknowledged entries. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { ClusterMember, ClusterOptions } from 'kvorum';
import { memberCommand } from '../../../src/cli/member/command.js';
import type { MemberSupervisor } from '../../../src/host/cluster/supervisor.js';
import { sharedClockMs } from '../../../src/transport/clock.js';
import { Scalar } from '../../../src/transport/metric-cells.js';
import { followerOf, followersOf, leaderOf, startTestCluster } from '../../support/cluster.js';
import { temporaryDirectory } from '../../support/directory.js';
import { runSubcommand } from '../../support/subcommand.js';
import { FAST_ELECTIONS } from '../../support/timeouts.js';
import { eventually } from '../../support/wait.js';
import { ONE_THREAD } from '../threads.js';

/** Starts a cluster whose warnings and errors go to a file. */
async function start(t: TestContext, options: ClusterOptions = {}) {
  const directory = temporaryDirectory(t);
  const [dataDir, logFile] = [join(directory, 'data'), join(directory, 'log')];
  const cluster = await startTestCluster(t, {
    ...ONE_THREAD,
    dataDir,
    logLevel: 'warn',
    logOutputs: [logFile],
    ...options,
  });
  const logLines = (): string[] => readFileSync(logFile, 'utf8').split('\n');
  return { cluster, directory, logLines, directoryOf: ({ name }: ClusterMember) => join(dataDir, name) };
}

/** Flips a bit of `text` in a member's WAL, and returns the file. */
function damageWal(memberDirectory: string, text: string): string {
  const files = ['wal-0', 'wal-1'].map(name => join(memberDirectory, name));
  const file = files.find(path => readFileSync(path).includes(text)) ?? assert.fail(`no WAL has ${text}`);
  const bytes = readFileSync(file);
  bytes[bytes.indexOf(text)]! ^= 1;
  writeFileSync(file, bytes);
  return file;
}

const mentions = (path: string) => (line: string) => line.includes(JSON.stringify(path).slice(1, -1));

test('an acknowledged write survives a damaged last WAL record while its other copy is down', async t => {
  const { cluster, logLines, directoryOf } = await start(t, FAST_ELECTIONS);
  const leader = await cluster.waitForLeader();
  const [damaged, behind] = cluster.members.filter(member => member !== leader) as [ClusterMember, ClusterMember];
  await cluster.client().put('a', 'old');
  await cluster.host.requests.hashes();
  cluster.partition([behind]);
  await cluster.client({ member: leader }).put('a', 'acknowledged');
  await Promise.all([damaged.kill(), leader.kill()]);
  const file = damageWal(directoryOf(damaged), 'acknowledged');
  // The state may have been committed with the entry, which would reveal the loss. It is rebuilt from the log.
  rmSync(join(directoryOf(damaged), 'state-1'), { recursive: true });
  cluster.heal();
  // Each start waits two election timeouts for a leader. The second one finds no damaged record any more.
  await damaged.start();
  await damaged.kill();
  await damaged.start();
  assert.equal(cluster.leader(), undefined);
  assert.equal(logLines().filter(mentions(file)).length, 1);

  await leader.start();
  await cluster.waitForLeader();
  for (const member of cluster.members)
    assert.equal((await cluster.client({ member }).get('a'))?.value, 'acknowledged');

  await (await cluster.waitForLeader()).kill();
  await cluster.waitForLeader();
  assert.equal((await cluster.client().get('a'))?.value, 'acknowledged');
});

test('a follower whose directory is replaced by an old copy warns once and catches up', async t => {
  // The follower catches up only in a later term.
  const { cluster, directory, logLines, directoryOf } = await start(t, FAST_ELECTIONS);
  const follower = followerOf(cluster);
  const [current, copy] = [directoryOf(follower), join(directory, 'copy')];
  await follower.stop();
  cpSync(current, copy, { recursive: true });
  await follower.start();
  for (let key = 0; key < 5; key += 1) await cluster.client().put(`k${key}`, 'v');
  await cluster.host.requests.hashes();
  await follower.stop();
  rmSync(current, { recursive: true });
  cpSync(copy, current, { recursive: true });
  await follower.start();

  const client = cluster.client({ member: follower });
  await eventually(() => client.get('k4', { serializable: true }));
  assert.equal(logLines().filter(mentions(current)).length, 1);
  assert.deepEqual(
    logLines().filter(line => line.includes('"error"')),
    [],
  );
  // A start removes the mark once the member has committed an entry of a later term. A linearizable read waits for that.
  await client.get('k4');
  await follower.stop();
  await follower.start();
  assert.equal(existsSync(join(current, 'uncertain-term')), false);
});

/** Leaves both followers with their files from before the last write, as a copy of a running directory may. */
async function createOldMajority(t: TestContext) {
  const [dataDir, copies] = [temporaryDirectory(t), temporaryDirectory(t)];
  const members = ['a', 'b', 'c'].map((name, at) => ({
    name,
    peerUrls: [`http://127.0.0.1:${3000 + at}`],
    listenClientUrls: ['http://127.0.0.1:0'],
  }));
  // The lost write must have the term of the copies, so no election may time out.
  const first = await startTestCluster(t, { ...ONE_THREAD, dataDir, initialMembers: members });
  const newest = leaderOf(first);
  await first.client().put('k', 'old');
  await first.host.requests.hashes();
  const followers = followersOf(first);
  for (const follower of followers) {
    await follower.stop();
    cpSync(join(dataDir, follower.name), join(copies, follower.name), { recursive: true });
    await follower.start();
  }
  await first.client().put('k', 'new');
  for (const follower of followers) await follower.stop();
  await first.close();
  for (const follower of followers) rmSync(join(dataDir, follower.name), { recursive: true });
  cpSync(copies, dataDir, { recursive: true });
  return { dataDir, members, newest };
}

test('a start waits for the member with the newest log, however long it takes to open', async t => {
  const { dataDir, members, newest } = await createOldMajority(t);
  const { electionTimeoutMs } = FAST_ELECTIONS;
  const prototype: MemberSupervisor = Object.getPrototypeOf(newest);
  const { boot } = prototype;
  const opened: MemberSupervisor[] = [];
  const tickedMs = ({ handle }: MemberSupervisor) => handle.metrics.get(Scalar.tickedMs);
  t.mock.method(prototype, 'boot', async function (this: MemberSupervisor) {
    if (this.name === newest.name) {
      await eventually(
        () => opened.length,
        length => length === 2,
      );
      // A randomized election timeout is less than twice the configured one.
      const electedMs = sharedClockMs() + 2.5 * electionTimeoutMs;
      await eventually(
        () => opened.map(tickedMs),
        times => times.every(ms => ms > electedMs),
      );
    }
    const report = await boot.call(this);
    opened.push(this);
    return report;
  });
  const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir, initialMembers: members, ...FAST_ELECTIONS });
  assert.equal(opened.at(-1)?.name, newest.name);
  for (const member of cluster.members) assert.equal((await cluster.client({ member }).get('k'))?.value, 'new');
});

/** Starts the two members with old files, and then the one with the last write. */
async function startOldMajority(t: TestContext) {
  const { dataDir, members, newest } = await createOldMajority(t);
  const initialMembers = members.map(member => ({ ...member, autoStart: member.name !== newest.name }));
  const cluster = await startTestCluster(t, { ...ONE_THREAD, dataDir, initialMembers });
  const late = cluster.member(newest.name);
  await late.start().catch(error => assert.equal(error.code, 'KVORUM_MEMBER_DAMAGED'));
  await eventually(() => late.damage);
  return { cluster, dataDir, late, members };
}

test('a member with committed entries that the leader lacks stays down, and can be replaced', async t => {
  const { cluster, dataDir, late } = await startOldMajority(t);
  assert.ok(late.damage?.includes(join(dataDir, late.name)));
  await cluster.replaceMember(late);
  assert.equal((await cluster.client({ member: late }).get('k'))?.value, 'old');
  assert.equal(new Set((await cluster.host.requests.hashes()).values()).size, 1);
});

test('recover keeps the committed entries that the other members lack', async t => {
  const { cluster, dataDir, late, members } = await startOldMajority(t);
  await cluster.close();
  await runSubcommand(memberCommand, 'recover', late.name, '--data-dir', dataDir);
  const recovered = await startTestCluster(
    t,
    { ...ONE_THREAD, dataDir, initialMembers: members },
    { compareHashes: true },
  );
  assert.equal((await recovered.client().get('k'))?.value, 'new');
});
