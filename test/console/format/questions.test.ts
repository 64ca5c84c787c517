/** The questions before the actions that discard data. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findQuestion, type QuestionContext } from '../../../src/console/format/questions.js';
import type { ActionName, AnyBody } from '../../../src/lab/actions.js';
import { sampleState } from './sample-state.js';

type State = QuestionContext['state'];

const listCheckpoints = (count: number, retainsHistory = true): State['checkpoints'] =>
  Array.from({ length: count }, (_, at) => ({
    name: `c${at + 1}`,
    revision: 10 * (at + 1),
    createdAt: 60_000 * at,
    retainsHistory,
    memberIds: at === 0 ? ['m1', 'm2'] : ['m1', 'm2', 'm3'],
  }));

function ask(
  action: ActionName,
  body: AnyBody,
  changes: Partial<State>,
  losses: Partial<QuestionContext> = {},
): string {
  const state = { ...sampleState(), revision: 1_500, compactRevision: 0, checkpoints: listCheckpoints(2), ...changes };
  const question = findQuestion(action, body, { state, nowMs: 600_000, ...losses });
  return question === undefined ? 'none' : `${question.title}? ${question.consequence}`;
}

test('a question names the checkpoint, the writes or the history that an action discards', () => {
  const backup = { name: 'restore-backup' };
  const compaction = { name: 'compact-watches' };
  const cases: [ActionName, AnyBody, Partial<State>, RegExp][] = [
    ['checkpoint', {}, { checkpoints: listCheckpoints(9) }, /^none$/],
    ['checkpoint', {}, { checkpoints: listCheckpoints(10) }, /c1\? .* c1, taken 10 min ago at revision 10, is lost/],
    ['release', {}, {}, /^Release checkpoint c2\? Checkpoint c2, taken 9 min ago at revision 20, is lost/],
    ['restore', {}, {}, /^Restore checkpoint c2\? .* 9 min ago at revision 20\. .* lost \(1,480 revisions so far\)/],
    ['restore', {}, { checkpoints: listCheckpoints(1, false) }, /The Kubernetes objects return to checkpoint c1/],
    ['incident', backup, { backupRevision: 10 }, /returns to checkpoint c1, .* lost \(1,490 revisions so far\)/],
    ['incident', backup, { backupRevision: 1_499 }, /the program has taken at revision 1,499\. .* \(1 revision so/],
    ['incident', backup, { checkpoints: [] }, /returns to its start, and every later write is lost/],
    ['incident', backup, { checkpoints: [], compactRevision: 7 }, /its last compaction, at revision 7, and every/],
    ['incident', backup, { backupRevision: 10, backupObstacle: 'why' }, /\? It will fail, because .*: why\.$/],
    ['remove', { member: 'm2' }, {}, /permanently\. Checkpoints c1 and c2 can then no longer be restored\.$/],
    [
      'remove',
      { member: 'm3' },
      { backupRevision: 20 },
      /permanently\. Checkpoint c2 can then no longer be restored\.$/,
    ],
    ['remove', { member: 'm3' }, { checkpoints: listCheckpoints(1) }, /permanently\.$/],
    ['remove', { member: 'm3' }, { checkpoints: [], backupRevision: 5 }, /A checkpoint that the program has taken/],
    ['incident', compaction, {}, /history of every key is lost: revisions 1 to 1,500 /],
    ['incident', compaction, { compactRevision: 7 }, /revisions 7 to 1,500 /],
    ['incident', { name: 'restart' }, {}, /return with their data\.$/],
  ];
  for (const [action, body, changes, expected] of cases) assert.match(ask(action, body, changes), expected);
});

test('the question before a revocation names up to five keys of up to 120 characters, and counts the others', () => {
  const cases: [string[], number, RegExp][] = [
    [[], 0, /\? No key is attached/],
    [[], 3, /\? This deletes 3 keys\.$/],
    [['a'], 1, /\? This deletes 1 key: a\.$/],
    [['a', 'b'], 1_002, /\? This deletes 1,002 keys: a, b and 1,000 more\.$/],
    [[...'abcdef'], 6, /: a, b, c, d, e and 1 more\.$/],
    [['x'.repeat(120), 'y'.repeat(121)], 2, /: x{120} and y{120}…\.$/],
  ];
  for (const [names, count, expected] of cases)
    assert.match(ask('revoke', { lease: '1f' }, {}, { keys: { names, count } }), expected);
});

test('the questions before leases expire count their keys, or say why they cannot', () => {
  const some = { names: ['a'], count: 3, leases: 2, isPartial: false };
  const cases: [QuestionContext['due'], string][] = [
    [some, 'VERB 3 keys of 2 leases: a and 2 more.'],
    [{ ...some, isPartial: true }, 'VERB at least 3 keys of 2 leases: a and 2 more.'],
    [{ ...some, names: [], count: 0 }, 'deletes no key.'],
    [{ names: [], count: 0, leases: 0, isPartial: true }, 'VERB at least 0 keys of 0 leases.'],
    [new Error('there is no quorum'), 'VERB their keys, which cannot be counted: there is no quorum.'],
  ];
  for (const [due, expected] of cases) {
    for (const [text, verb] of [
      [ask('advance', { seconds: 60 }, {}, { due }), 'may delete'],
      [ask('incident', { name: 'lose-leases' }, {}, { due }), 'deletes'],
    ] as const) {
      assert.ok(text.endsWith(expected.replace('VERB', verb)), text);
    }
  }
});
