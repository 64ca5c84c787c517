/** The status summary at the top of the Cluster view. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { summarize } from '../../../src/console/format/summary.js';
import type { ClusterState, LinkState, MemberState } from '../../../src/lab/responses.js';

const names = ['m1', 'm2', 'm3'];

/** Returns the state of three members with leader m1 in term 2, with per-member overrides and cut links. */
function cluster(
  changes: Readonly<Record<string, Partial<MemberState>>> = {},
  cut: readonly string[] = [],
): ClusterState {
  const members = names.map(
    (name): MemberState => ({
      name,
      id: name,
      endpoint: 'http://127.0.0.1:2379',
      state: 'running',
      role: name === 'm1' ? 'leader' : 'follower',
      term: 2,
      leader: 'm1',
      vote: 'm1',
      voteTerm: 2,
      lastIndex: 10,
      commitIndex: 10,
      appliedIndex: 10,
      terms: [[1, 2]],
      discarded: [],
      isLearner: false,
      isDamaged: false,
      disk: { delayMs: 0, failNextSync: false, full: false },
      ...changes[name],
    }),
  );
  const links = names.flatMap(from =>
    names
      .filter(to => to !== from)
      .map(
        (to): LinkState => ({
          from,
          to,
          delayMs: 0,
          dropRate: 0,
          dropPermille: 0,
          roundTripMs: 1,
          cut: cut.includes(`${from} ${to}`) || cut.includes(`${to} ${from}`),
        }),
      ),
  );
  const leader = members.find(({ role, state }) => role === 'leader' && state === 'running')?.name ?? null;
  return {
    leader,
    quorum: 2,
    revision: 1,
    compactRevision: 0,
    keys: 0,
    checkpoint: null,
    clock: { advancedSeconds: 0 },
    alarms: [],
    members,
    links,
  };
}

const summaryText = (state: ClusterState): string => {
  const { title, details } = summarize(state);
  return [`${title}:`, ...details].join(' ');
};

test('the summary names the leader, its voters and the number of tolerated failures', () => {
  assert.equal(
    summaryText(cluster()),
    'm1 leads term 2: Elected with the votes of m1, m2 and m3. The cluster tolerates 1 member failure.',
  );
  assert.equal(
    summaryText(cluster({ m3: { state: 'down', role: null, leader: null, vote: null } })),
    'm1 leads term 2: Elected with the votes of m1 and m2. m3 is down. Writes will block if another member fails.',
  );
});

test('the summary reports a disconnected member with uncommitted entries, and a stale leader', () => {
  const isolated: Partial<MemberState> = { role: 'pre-candidate', leader: null, lastIndex: 12, commitIndex: 9 };
  assert.match(
    summaryText(cluster({ m3: isolated }, ['m1 m3', 'm2 m3'])),
    /m3 is disconnected from the leader, is campaigning without success and has 3 uncommitted entries\./,
  );
  const stale: Partial<MemberState> = { role: 'leader', leader: 'm3', term: 1 };
  assert.match(summaryText(cluster({ m3: stale })), /m3 is a stale leader of term 1\./);
});

test('the summary reports a lost quorum before the leader steps down', () => {
  assert.equal(
    summaryText(cluster({}, ['m1 m2', 'm1 m3'])),
    'm1 has lost its quorum: It cannot reach a majority, so it cannot commit entries. ' +
      'm2 and m3 will elect a new leader after the election timeout.',
  );
});

test('the summary explains how to recover when there is no leader', () => {
  const down: Partial<MemberState> = { state: 'down', role: null, leader: null };
  assert.equal(
    summaryText(cluster({ m1: down, m2: { ...down, state: 'paused' }, m3: { leader: null } })),
    'No leader: An election needs 2 of 3 members. Writes block until then. To recover, start m1 or resume m2.',
  );
  assert.match(
    summaryText(cluster({ m1: down, m2: { leader: null } })),
    /^No leader yet: The members wait for an election/,
  );
});
