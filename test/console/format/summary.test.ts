/** The summary at the top of the Cluster view. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeReplication, findLagging, summarize } from '../../../src/console/format/summary.js';
import type { ClusterState, MemberState } from '../../../src/lab/responses.js';
import { sampleState } from './sample-state.js';

const summaryText = (state: ClusterState, settledIndex = 0): string => {
  const { title, details } = summarize(state, settledIndex);
  return [`${title}.`, ...details].join(' ');
};

test('the summary names the leader, its voters and the number of tolerated failures', () => {
  assert.equal(
    summaryText(sampleState()),
    'm1 leads term 2. Elected with the votes of m1, m2 and m3. The cluster tolerates 1 member failure.',
  );
  assert.equal(
    summaryText(sampleState({ m3: { state: 'down', role: null, leader: null, vote: null } })),
    'm1 leads term 2, but m3 is down. Elected with the votes of m1 and m2. Writes will block if another member fails.',
  );
});

test('the summary reports a disconnected member with uncommitted entries, and a stale leader', () => {
  const isolated: Partial<MemberState> = { role: 'pre-candidate', leader: null, lastIndex: 12, commitIndex: 9 };
  assert.match(
    summaryText(sampleState({ m3: isolated }, ['m1 m3', 'm2 m3'])),
    /m3 is disconnected from m1\..* m3 has 3 uncommitted entries\./,
  );
  const stale: Partial<MemberState> = { role: 'leader', leader: 'm3', term: 1, lastIndex: 9, commitIndex: 9 };
  assert.match(summaryText(sampleState({ m3: stale })), /m3 is a stale leader of term 1 and is 1 entry behind\./);
});

test('the summary reports a lost quorum before the leader steps down', () => {
  assert.equal(
    summaryText(sampleState({}, ['m1 m2', 'm1 m3'])),
    'm1 has lost its quorum. m2 and m3 are disconnected from m1. ' +
      'Writes block until a majority elects a leader or the links are healed.',
  );
});

test('the summary explains how to recover from a lost majority and from an alarm', () => {
  const down: Partial<MemberState> = { state: 'down', role: null, leader: null };
  assert.match(
    summaryText(sampleState({ m1: down, m2: { state: 'paused' }, m3: { leader: null } })),
    /^No quorum: .* To recover, start m1 or resume m2\.$/,
  );
  assert.match(summaryText(sampleState({ m1: down, m2: { leader: null } })), /^No leader yet\. m1 is down\./);
  assert.match(summaryText({ ...sampleState(), alarms: ['NOSPACE'] }), /NOSPACE.* Run kvorum reclaim/);
  assert.match(summaryText(sampleState({ m2: { sizeBytes: 900_000 } })), /90% of its quota\. Run kvorum reclaim/);
});

test('describeReplication says that the leader sends entries only if it has a quorum and reaches the member', () => {
  const behind = { lastIndex: 5, commitIndex: 5 };
  const down: Partial<MemberState> = { state: 'down', role: null, leader: null };
  const missing = 'm3 is missing the latest entries.';
  assert.equal(describeReplication(sampleState({ m3: behind }), 10), `${missing} m1 is sending them.`);
  assert.equal(
    describeReplication(sampleState({ m3: { ...behind, ...down } }), 10),
    `${missing} m1 will send them once the fault has ended.`,
  );
  assert.equal(
    describeReplication(sampleState({ m1: down, m3: { ...behind, ...down } }), 10),
    `There is no leader, so no entry can be committed. ${missing}`,
  );
  assert.equal(
    describeReplication(sampleState({}, ['m1 m2', 'm1 m3']), 10),
    'm1 has no quorum, so no entry can be committed.',
  );
});

test('a follower that lacks recent entries is reported only when they are no longer recent', () => {
  const ahead = { lastIndex: 5_000, commitIndex: 4_900 };
  const loaded = sampleState({ m1: ahead, m2: ahead, m3: { lastIndex: 4_000, commitIndex: 3_900 } });
  assert.deepEqual(findLagging(loaded, 4_000), []);
  assert.equal(summaryText(loaded, 4_000), summaryText(sampleState()));
  assert.match(summaryText(loaded, 4_001), /m3 .*is 1,000 entries behind/);
  assert.deepEqual(findLagging(sampleState(), 4_001), [], 'an index from before a restart with other data');
});
