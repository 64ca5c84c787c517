/** The assertions that a recording leads to. ../long-recording.test.ts runs the generated tests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findRefusal, generateTest, listOmissions } from '../../../src/console/format/generated-test/test-file.js';
import {
  appendGap,
  appendWrite,
  type RecordedEvent,
  recordAction,
  recordLostEvents,
  recordState,
} from '../../../src/console/format/recording.js';
import type { ClusterState } from '../../../src/lab/responses.js';
import { sampleAction, sampleFailover, sampleState } from './sample-state.js';

/** Returns the lines of the shell script after its functions, and after the choice of the first leader. */
function listLines(recording: readonly RecordedEvent[], current: ClusterState): string[] {
  const script = generateTest('Shell', recording, current);
  return (script.split('}\n\n').at(-1) ?? '').replaceAll('kvorum lab ', '').trim().split('\n').slice(1);
}

const healthy = sampleState();
const killLeader = sampleAction('kill', { member: 'm1' });

test('a generated test asserts the quorum after a fault that the cluster tolerates, and after its end', () => {
  const recording = [
    sampleAction('cut', { from: 'm1', to: 'm2' }),
    sampleAction('heal', {}, sampleState({}, ['m1 m2'])),
  ];
  assert.deepEqual(listLines(recording, healthy), ['cut m1 m2', 'assert_quorum', 'heal', 'assert_quorum']);
});

test('a generated test accepts any new leader, and continues with the recorded one', () => {
  const recording = [
    ...recordState([killLeader], healthy, sampleFailover(), 1_300),
    sampleAction('kill', { member: 'm2' }, sampleFailover()),
  ];
  const isLost = sampleState({ m1: { state: 'down' }, m2: { state: 'down' } });
  assert.deepEqual(listLines(recordState(recording, sampleFailover(), isLost, 2_000), isLost), [
    'kill m1',
    '# m2 leads term 3, 1.3 s later',
    'assert_quorum --not m1',
    'move-leader m2',
    'kill m2',
    '# the quorum is lost',
    'assert_no_quorum',
  ]);
});

test('a generated test takes neither an election nor a running incident for a lost quorum', () => {
  const isElecting = sampleState({ m1: { state: 'down' } });
  assert.deepEqual(listLines([killLeader], isElecting), ['kill m1', 'assert_quorum --not m1']);
  const partitioned = sampleState({}, ['m1 m2', 'm1 m3', 'm2 m3']);
  const recording = [
    sampleAction('incident', { name: 'lose-quorum' }),
    sampleAction('kill', { member: 'm1' }, partitioned, { id: 2, during: [1] }),
  ];
  assert.deepEqual(listLines(recording, isElecting), [
    'incident lose-quorum',
    'assert_quorum',
    'kill m1',
    'assert_quorum --not m1',
  ]);
});

test('a resumed leader of an earlier term is not recorded as a new leader', () => {
  const resumed = sampleState({ m2: { state: 'down' }, m3: { term: 3 } });
  const recording = [sampleAction('resume', { member: 'm1' })];
  assert.deepEqual(recordState(recording, sampleFailover(), resumed, 0), recording);
});

test('a generated test uses up an fsync fault, and accepts that the previous leader wins again', () => {
  const elected = sampleState({ m1: { role: 'follower' }, m2: { role: 'leader', term: 3 } });
  assert.deepEqual(listLines([sampleAction('disk', { member: 'm1', failNextSync: true })], elected), [
    'disk m1 --fail-next-sync',
    'cause_fsync m1',
    'stop m1',
    'start m1',
    'assert_quorum',
  ]);
});

test('a generated test first reproduces the learners and faults that are older than the recording', () => {
  const disk = { delayMs: 5, failNextSync: false, full: false };
  const before = sampleState({ m2: { isLearner: true, role: 'learner', state: 'paused', disk } }, ['m2 m3']);
  assert.match(generateTest('Shell', [], before), /--members 2 /);
  assert.deepEqual(listLines([sampleAction('load', {}, before)], before), [
    '# added1 was recorded as m2',
    'added1=$(add --learner --json | read_field member)',
    'move-leader m1',
    'pause "$added1"',
    'disk "$added1" --sync-delay 5ms',
    'cut "$added1" m2 --one-way',
    'cut m2 "$added1" --one-way',
    'assert_quorum',
    'load',
  ]);
});

test('the text of an omitted write stays within its comment', () => {
  const write = { kind: 'write', at: 0, before: healthy, key: 'a\0\nexit', value: '' } as const;
  assert.deepEqual(listLines([write], healthy), [
    "# kvorum put 'a\\x00\\nexit' '' (an argument cannot contain a zero byte)",
  ]);
});

const down = { state: 'down', role: null } as const;
const noQuorum = sampleState({ m2: down, m3: down });
const CATCH_UP = '# the next steps lead to the recorded state, but were not recorded';

test('an action that has waited for a later one follows it in a generated test', () => {
  const recording = [
    sampleAction('checkpoint', {}, noQuorum, { checkpoint: 'c4' }),
    sampleAction('advance', { seconds: 10 }, noQuorum, { id: 2, during: [1] }),
    sampleAction('start', { member: 'm2' }, noQuorum, { id: 3, during: [1, 2] }),
  ];
  assert.deepEqual(listLines(recording, sampleState({ m3: down })).slice(-5), [
    'assert_no_quorum',
    'start m2',
    'assert_quorum',
    'checkpoint',
    'advance 10s',
  ]);
});

test('a generated test makes up for the changes during a gap', () => {
  const recording = appendGap([sampleAction('pause', { member: 'm2' })], 'the tab was hidden', 0);
  const reached = sampleState({ m3: down }, ['m1 m2']);
  assert.deepEqual(listLines(recording, reached), [
    'pause m2',
    '# changes may be missing here: the tab was hidden',
    'assert_quorum',
    CATCH_UP,
    'resume m2',
    'kill m3',
    'cut m1 m2 --one-way',
    'cut m2 m1 --one-way',
    'assert_no_quorum',
  ]);
});

test('a generated test ends the faults that prevent an unrecorded change of the members', () => {
  const reached = { ...healthy, members: healthy.members.slice(0, 2), links: [] };
  assert.deepEqual(listLines([sampleAction('kill', { member: 'm2' })], reached).slice(2), [
    CATCH_UP,
    'heal --all',
    'remove m3',
    'assert_quorum',
  ]);
});

test('a generated test leaves out the steps that do not succeed in every run, and says why', () => {
  const lossy = { ...healthy, links: healthy.links.map(link => ({ ...link, dropRate: 0.5 })) };
  const unstable = 'with these faults, it can fail';
  const put = (value: string, before = healthy) => appendWrite([], { key: 'k', value }, before, 0);
  const cases: readonly (readonly [readonly RecordedEvent[], ClusterState, string])[] = [
    [put('', lossy), lossy, unstable],
    [[sampleAction('move-leader', { member: 'm2' }, lossy)], lossy, unstable],
    [[sampleAction('add', {}, sampleState({ m3: down }), { added: 'm4' })], healthy, unstable],
    [
      [sampleAction('disk', { member: 'm2', failNextSync: true }, noQuorum)],
      noQuorum,
      'no write through m2 is certain to use up the fault',
    ],
    [[sampleAction('remove-rule', { rule: 1 })], healthy, 'the recording lacks this rule'],
    [put('é'.repeat(64 * 1024)), healthy, 'an argument must be shorter than 128 KiB'],
  ];
  for (const [recording, current, reason] of cases) {
    assert.deepEqual(
      listOmissions('Shell', recording, current).map(omission => omission.reason),
      [reason],
    );
  }
  assert.deepEqual(listOmissions('Shell', put('x'.repeat(128 * 1024 - 1)), healthy), []);
});

test('a recording gives no test until its actions have completed, failed or lost their results in a gap', () => {
  const event = { id: 1, verb: 'add', body: {} } as const;
  const begun = recordAction([], { ...event, phase: 'begun' }, healthy, 0);
  assert.equal(findRefusal(begun, healthy), 'kvorum lab add has not completed yet');
  assert.equal(findRefusal(recordAction(begun, { ...event, phase: 'done' }, healthy, 0), healthy), undefined);
  assert.deepEqual(recordAction(begun, { ...event, phase: 'failed' }, healthy, 0), []);
  assert.deepEqual(recordLostEvents(begun, 'the server has restarted', 0), []);
  assert.notEqual(findRefusal(appendGap(begun, 'a write has timed out', 0), healthy), undefined);
});

test('a failed action whose start was missed does not remove an earlier one with the same ID', () => {
  const failed = { id: killLeader.id, verb: 'add', body: {}, phase: 'failed' } as const;
  assert.deepEqual(recordAction([killLeader], failed, healthy, 0), [killLeader]);
});

test('a generated test starts a member only while its disk has space', () => {
  const disk = { delayMs: 0, failNextSync: false, full: true };
  const recording = [sampleAction('start', { member: 'm3' }, sampleState({ m3: { ...down, disk } }))];
  assert.deepEqual(listLines(recording, sampleState({ m3: { disk } })).slice(3), [
    '# start m3 (a member with a full disk may not start)',
    CATCH_UP,
    'disk m3',
    'start m3',
    'disk m3 --full',
    'assert_quorum',
  ]);
});

test('a generated test adds unrecorded members before it removes the others', () => {
  const single = (at: number) => ({ ...healthy, members: healthy.members.slice(at, at + 1), links: [] });
  const lines = listLines([sampleAction('stop-load', {}, single(0))], single(1));
  assert.deepEqual(lines.slice(-4), [
    'added1=$(add --json | read_field member)',
    'assert_quorum',
    'remove m1',
    'assert_quorum',
  ]);
});

test('a generated test has at most one learner at a time', () => {
  const learner = { isLearner: true, role: 'learner' } as const;
  const withLearner = (name: string): ClusterState => {
    const { members } = sampleState({ [name]: learner });
    return { ...healthy, members: members.filter(member => member.name === 'm1' || member.isLearner), links: [] };
  };
  const recording = [sampleAction('add', { learner: true }, withLearner('m2'), { added: 'm3' })];
  assert.deepEqual(listLines(recording, withLearner('m3')).slice(2, 5), [
    '# add --learner (a learner exists at this point)',
    CATCH_UP,
    'remove "$added1"',
  ]);
  assert.equal(findRefusal(recording, withLearner('m3')), undefined);
  assert.match(findRefusal(recording, sampleState({ m2: learner, m3: learner })) ?? '', /several learners/);
});

test('a generated test ends with the removal of each rule that the recording has not removed', () => {
  const inject = (rule: number) => sampleAction('inject', { hold: true }, healthy, { rule });
  const recording = [inject(7), inject(8), sampleAction('remove-rule', { rule: 7 }), sampleAction('heal')];
  const lines = listLines(recording, healthy).filter(line => /^(heal|remove-rule)/.test(line));
  assert.deepEqual(lines, ['remove-rule 1', 'heal', 'remove-rule 2']);
});
