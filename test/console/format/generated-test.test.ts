/** The assertions that a recording leads to. ../long-recording.test.ts runs the generated tests. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { generateTest } from '../../../src/console/format/generated-test/test-file.js';
import { type RecordedEvent, recordState } from '../../../src/console/format/recording.js';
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
  assert.deepEqual(listLines([killLeader], sampleState({ m1: { state: 'down' } })), ['kill m1']);
  const partitioned = sampleState({}, ['m1 m2', 'm1 m3', 'm2 m3']);
  const recording = [
    sampleAction('incident', { name: 'lose-quorum' }),
    sampleAction('kill', { member: 'm3' }, partitioned),
  ];
  assert.deepEqual(listLines(recording, partitioned), ['incident lose-quorum', 'kill m3']);
});

test('a resumed leader of an earlier term is not recorded as a new leader', () => {
  const resumed = sampleState({ m2: { state: 'down' }, m3: { term: 3 } });
  const recording = [sampleAction('resume', { member: 'm1' })];
  assert.deepEqual(recordState(recording, sampleFailover(), resumed, 0), recording);
});

test('a generated test does not require a new leader if the previous one can win again', () => {
  const elected = sampleState({ m1: { role: 'follower' }, m2: { role: 'leader', term: 3 } });
  assert.deepEqual(listLines([sampleAction('disk', { member: 'm1', failNextSync: true })], elected), [
    'disk m1 --fail-next-sync',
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
    'disk "$added1" --sync-delay 5ms',
    'pause "$added1"',
    'cut "$added1" m2 --one-way',
    'cut m2 "$added1" --one-way',
    'load',
  ]);
});

test('the text of an omitted write stays within its comment', () => {
  const write = { kind: 'write', at: 0, before: healthy, key: 'a\0\nexit', value: '' } as const;
  assert.deepEqual(listLines([write], healthy), [
    "# kvorum put 'a\\x00\\nexit' '' (an argument cannot contain a zero byte)",
  ]);
});
