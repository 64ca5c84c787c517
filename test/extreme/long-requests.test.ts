/**
 * Extreme but valid requests, on real threads and real LMDB. No member may die, and the members must agree after the
 * program, a kill, a Raft snapshot, and a backup and restore.
 */
import '../support/small-messages.js';
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { followerOf, leaderOf, startTestCluster } from '../support/cluster.js';
import { temporaryDirectory } from '../support/directory.js';
import { type EventCounts, requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { eventually } from '../support/wait.js';
import { cancelCalls, copyValues, deleteLargeKeys, growRole } from './amplifiers.js';
import { addManyRoles, changeCluster, changeUsers, lockAndCampaign, writeKeys } from './fields.js';
import { QUOTA_BYTES, Subject } from './subject.js';
import { times, Values } from './values.js';

const AMPLIFIERS = [copyValues, deleteLargeKeys, growRole, cancelCalls];
const FIELDS = [writeKeys, changeUsers, addManyRoles, changeCluster, lockAndCampaign];
/** The steps accept a rejection of most calls, so these must also succeed. */
const REQUIRED_CALLS = [
  'Put',
  'Txn',
  'DeleteRange',
  'Compact',
  'LeaseGrant',
  'UserAdd',
  'RoleAdd',
  'RoleGrantPermission',
  'MemberAdd',
  'Lock',
  'Campaign',
];
const OPTIONS = { unsafeNoFsync: true, bcryptCost: 4, startAddedMembers: false, strictReconfigCheck: false };
const SHORT_LOG = { snapshotCount: 20, snapshotCatchUpEntries: 400 };

/** Keeps a follower down until the leader has compacted the entries that it lacks. */
async function sendRaftSnapshot(subject: Subject): Promise<void> {
  const { cluster } = subject;
  const follower = followerOf(cluster);
  const snapshots = subject.findLogLines('applied snapshot').length;
  subject.member = cluster.members.indexOf(leaderOf(cluster));
  await follower.stop();
  await Promise.all(times(SHORT_LOG.snapshotCatchUpEntries + 100, () => subject.call('AuthStatus')));
  await subject.call('Status');
  await follower.start();
  await eventually(() => subject.findLogLines('applied snapshot').length > snapshots);
  await subject.connect();
}

async function runSeed(t: TestContext, seed: number, hasLargePages: boolean, events: EventCounts): Promise<void> {
  const values = new Values(seed);
  const directory = temporaryDirectory(t);
  const logFile = join(directory, 'log');
  const backup = join(directory, 'backup.db');
  const options = { ...OPTIONS, dataDir: join(directory, 'data'), quotaBackendBytes: QUOTA_BYTES };
  // The quota of the first start selects the page size.
  const pages = { quotaBackendBytes: hasLargePages ? 0 : QUOTA_BYTES };
  if (hasLargePages) await (await startTestCluster(t, { ...options, ...pages })).close();

  let subject = await Subject.start(t, logFile, options);
  for (const step of values.shuffle([...AMPLIFIERS, ...FIELDS])) {
    subject.member = values.below(3);
    await step(subject, values);
    subject.assertAlive();
  }
  events.countAll(subject.events);
  const state = await subject.readAgreedState();

  await Promise.all(subject.cluster.members.map(member => member.kill()));
  await subject.close();
  subject = await Subject.start(t, logFile, { ...options, ...SHORT_LOG });
  assert.deepEqual(await subject.readAgreedState(), state, 'the state after a kill');

  await sendRaftSnapshot(subject);
  assert.deepEqual(await subject.readAgreedState(), state, 'the state after a Raft snapshot');

  await subject.cluster.snapshot(backup);
  await subject.close();
  subject = await Subject.start(t, logFile, { ...OPTIONS, ...pages, fromSnapshot: backup });
  assert.deepEqual(await subject.readAgreedState(), state, 'the state after a restore');
  await subject.close();
}

test('members survive extreme requests', async t => {
  const events = requireEvents(
    t,
    ['calls above a limit'],
    REQUIRED_CALLS.map(name => `${name} with status 0`),
  );
  for (const seed of seeds(2, 3)) {
    const hasLargePages = seed % 2 === 1;
    await t.test(`with ${hasLargePages ? 'large' : 'small'} pages (SEEDS=${seed})`, t =>
      runSeed(t, seed, hasLargePages, events),
    );
  }
});
