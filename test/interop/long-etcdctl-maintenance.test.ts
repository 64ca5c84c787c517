/**
 * etcdctl's alarm, defrag, move-leader and downgrade print the same with kvorum as with etcd, and an active alarm rejects
 * the same commands. Alarms are raised through the JSON gateway, because etcdctl has no command for that.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { compareScenarios, type ScenarioRunner } from '../support/etcdctl-scenarios.js';
import { RARE_ELECTIONS_FLAGS } from '../support/subject.js';

const scenarios = { noSpace, corrupt, defragment, compactAndDefragment, moveLeader, downgrade };

test('etcdctl alarm, defrag, move-leader and downgrade print the same with kvorum as with etcd', t =>
  compareScenarios(t, scenarios, { flags: RARE_ELECTIONS_FLAGS }));

interface MemberInfo {
  readonly endpoint: string;
  readonly id: string;
  readonly isLeader: boolean;
}

const FORMATS = ['simple', 'json', 'fields'];

async function noSpace(runner: ScenarioRunner): Promise<void> {
  const [leader, follower] = await findLeaderAndFollower(runner);
  await runner.run('put', 'k', 'v');
  for (const format of FORMATS) await runner.run('alarm', 'list', '-w', format);
  await raiseAlarm(follower.endpoint, leader.id, 'NOSPACE');
  await raiseAlarm(follower.endpoint, leader.id, 'NOSPACE');
  for (const format of FORMATS) await runner.run('alarm', 'list', '-w', format);
  for (const endpoints of ['leader', 'follower'] as const) {
    await runner.command({ flags: ['put', 'k', 'v'], endpoints });
    await runner.command({ flags: ['lease', 'grant', '100'], endpoints });
    await runner.command({ flags: ['txn'], endpoints, input: '\nput k v\n\n\n' });
    await runner.command({ flags: ['txn'], endpoints, input: '\nget k\n\n\n' });
    await runner.command({ flags: ['get', 'k'], endpoints });
  }
  await runner.run('endpoint', 'health');
  await runner.run('endpoint', 'status');
  await runner.run('del', 'k');
  await runner.run('compaction', String(await runner.revision()));
  await runner.run('defrag');
  await runner.run('put', 'k', 'v');
  await runner.run('alarm', 'disarm');
  await runner.run('alarm', 'disarm', '-w', 'json');
  await runner.run('alarm', 'list');
  await runner.run('put', 'k', 'v');
}

async function corrupt(runner: ScenarioRunner): Promise<void> {
  const [leader, follower] = await findLeaderAndFollower(runner);
  await raiseAlarm(leader.endpoint, follower.id, 'CORRUPT');
  await runner.run('alarm', 'disarm', '-w', 'unknown');
  for (const command of [
    ['put', 'k', 'v'],
    ['del', 'k'],
    ['compaction', '1'],
    ['lease', 'grant', '9'],
    ['get', 'k'],
  ]) {
    await runner.run(...command);
  }
  await runner.run('endpoint', 'health');
  await runner.quiet({ flags: ['alarm', 'disarm'] });
  await runner.run('alarm', 'list');
  await runner.run('put', 'k', 'v');
}

async function defragment(runner: ScenarioRunner): Promise<void> {
  await runner.run('defrag');
  await runner.command({ flags: ['defrag'], endpoints: 'all' });
  const { stdout, code } = await runner.quiet({ flags: ['defrag', '--cluster'] });
  assert.equal(code, 0);
  assert.equal(stdout.match(/Finished defragmenting etcd member/g)?.length, 3, stdout);
  await runner.command({ flags: ['endpoint', 'hashkv', '--rev=1', '-w', 'json'], endpoints: 'all' });
}

/** The maintenance guide's procedure for a full store. The space must be reclaimed immediately. */
async function compactAndDefragment(runner: ScenarioRunner): Promise<void> {
  for (let n = 0; n < 12; n += 1) {
    await runner.quiet({ flags: ['put', 'large'], input: `${n}`.padEnd(1_000_000, 'x') });
  }
  await runner.run('compaction', String(await runner.revision()));
  await runner.run('defrag');
  const { stdout } = await runner.quiet({ flags: ['endpoint', 'status', '-w', 'json'] });
  const [{ Status }] = JSON.parse(stdout) as [{ Status: { dbSize: number } }];
  assert.ok(Status.dbSize < 4_000_000, `${Status.dbSize} bytes are left of 12 MB`);
}

async function moveLeader(runner: ScenarioRunner): Promise<void> {
  const [leader, follower] = await findLeaderAndFollower(runner);
  for (const wrong of [[], ['xyz'], ['fff']]) await runner.run('move-leader', ...wrong);
  await runner.command({ flags: ['move-leader', follower.id], endpoints: 'follower' });
  await runner.run('move-leader', leader.id);
  await runner.run('move-leader', follower.id);
  assert.equal((await findLeaderAndFollower(runner))[0].id, follower.id);
  await runner.run('put', 'k', 'v');
  await runner.command({ flags: ['move-leader', leader.id, '-w', 'json'], endpoints: 'all' });
  assert.equal((await findLeaderAndFollower(runner))[0].id, leader.id);
}

async function downgrade(runner: ScenarioRunner): Promise<void> {
  for (const version of ['x', '3', '3.x', '9.8.7.6', '3.0', '2.9', '3.7.0', '3.6', '3.6.7-rc.1+build']) {
    await runner.run('downgrade', 'validate', version);
  }
  await runner.run('downgrade', 'cancel');
  for (const version of ['x', '3.0', '3.6']) await runner.run('downgrade', 'enable', version);
}

/** Returns the current leader and one follower. */
async function findLeaderAndFollower(runner: ScenarioRunner): Promise<[leader: MemberInfo, follower: MemberInfo]> {
  const { stdout } = await runner.quiet({ flags: ['endpoint', 'status', '-w', 'json'], endpoints: 'all' });
  const statuses = JSON.parse(stdout.replaceAll(/:(\d{16,})\b/g, ':"$1"')) as {
    Endpoint: string;
    Status: { header: { member_id: string }; leader: string };
  }[];
  const all = statuses.map(({ Endpoint, Status }) => ({
    endpoint: Endpoint,
    id: BigInt(Status.header.member_id).toString(16),
    isLeader: Status.header.member_id === Status.leader,
  }));
  const leader = all.find(({ isLeader }) => isLeader);
  // Always pick the first follower in label order.
  const follower = all.find(({ isLeader }) => !isLeader);
  assert.ok(leader !== undefined && follower !== undefined, stdout);
  return [leader, follower];
}

async function raiseAlarm(endpoint: string, memberId: string, alarm: string): Promise<void> {
  const memberID = BigInt(`0x${memberId}`).toString();
  const { status, body } = await post(endpoint, 'alarm', { action: 'ACTIVATE', memberID, alarm });
  assert.equal(status, 200, JSON.stringify(body));
}

async function post(endpoint: string, method: string, request: object) {
  const response = await fetch(`http://${endpoint}/v3/maintenance/${method}`, {
    method: 'POST',
    body: JSON.stringify(request),
  });
  return { status: response.status, body: (await response.json()) as Record<string, unknown> };
}
