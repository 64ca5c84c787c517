/** What somebody did in the console, for the tests of what becomes of it. */
import type { Happened } from '../../src/console/words/recording.js';
import type { ActionName } from '../../src/lab/actions.js';

let deeds = 0;
const deed = (verb: ActionName, body = {}, leader = 'm2'): Happened => ({
  ...{ kind: 'deed', id: ++deeds, at: deeds * 1_000, verb, body, leader, members: ['m1', 'm2', 'm3'] },
  ...(verb === 'add' ? { added: 'm4' } : {}),
});

/** The leader is cut off and another elected; states are kept and put back; members come, go and come again. */
export const recording: readonly Happened[] = [
  { kind: 'write', at: 0, key: "it's", value: '{"a": "1 2"}' },
  deed('checkpoint'),
  { kind: 'write', at: 0, key: "it's" },
  deed('restore'),
  deed('partition', { groups: [['m2']] }),
  { kind: 'leader', at: deeds * 1_000 + 1_300, leader: 'm3', term: 3 },
  deed('heal', {}, 'm3'),
  deed('delay', { from: 'm1', to: 'm2', ms: 5 }, 'm3'),
  deed('mend', { from: 'm1', to: 'm2' }, 'm3'),
  deed('add', {}, 'm3'),
  deed('remove', { member: 'm4' }, 'm3'),
  deed('add', {}, 'm3'),
  deed('kill', { member: 'm1' }, 'm3'),
  deed('start', { member: 'm1' }, 'm3'),
  deed('revoke', { lease: '3ceea285a14f5868' }, 'm3'),
];
export const members = ['m1', 'm3'];
