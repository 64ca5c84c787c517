/** The assessment of a cluster's health. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { assessHealth, type HealthInput } from '../../src/lab/health.js';
import { sampleState } from '../console/format/sample-state.js';

const disk = { delayMs: 0, failNextSync: false, full: false };
const full = { disk: { ...disk, full: true } };
const down = { state: 'down', role: null, leader: null } as const;
const leaderless = { role: 'pre-candidate', leader: null } as const;
const withLink = (faults: object): HealthInput => ({
  ...sampleState(),
  links: [{ from: 'm2', to: 'm1', cut: false, delayMs: 0, dropRate: 0, ...faults }],
});

const CASES: readonly (readonly [condition: string, input: HealthInput, level: string, sentence: string])[] = [
  ['no fault', sampleState(), 'healthy', 'm1 leads term 2.'],
  ['a killed member', sampleState({ m3: down }), 'degraded', 'm1 leads term 2, but m3 is down.'],
  [
    'damaged files',
    sampleState({ m3: { ...down, isDamaged: true } }),
    'degraded',
    'm1 leads term 2, but m3 is down with damaged or unreadable files.',
  ],
  [
    'a blocked follower',
    sampleState({ m3: { isBlocked: true } }),
    'degraded',
    'm1 leads term 2, but m3 is not responding.',
  ],
  [
    'a paused majority',
    sampleState({ m2: { state: 'paused' }, m3: { state: 'paused' } }),
    'unavailable',
    'No quorum: 1 of 3 voting members available, 2 needed; m2 and m3 are paused.',
  ],
  [
    'a learner in place of a voter',
    sampleState({ m2: down, m3: { role: 'learner' } }),
    'unavailable',
    'No quorum: 1 of 2 voting members available, 2 needed; m2 is down.',
  ],
  [
    'an isolated leader',
    sampleState({}, ['m1 m2', 'm1 m3']),
    'unavailable',
    'm1 has lost its quorum; m2 and m3 are disconnected from m1.',
  ],
  [
    'every link cut',
    sampleState({ m1: leaderless, m2: leaderless, m3: leaderless }, ['m1 m2', 'm1 m3', 'm2 m3']),
    'unavailable',
    'No quorum: no member reaches a majority; 3 links are cut.',
  ],
  ['a cut between followers', sampleState({}, ['m2 m3']), 'degraded', 'm1 leads term 2, but the link m2–m3 is cut.'],
  [
    'total loss in one direction',
    withLink({ dropRate: 1 }),
    'degraded',
    'm1 leads term 2, but m2 is disconnected from m1.',
  ],
  ['a delayed link', withLink({ delayMs: 5 }), 'degraded', 'm1 leads term 2, but the link m1–m2 is delayed.'],
  [
    'a follower without a leader, and unknown links',
    { members: sampleState({ m3: leaderless }).members },
    'degraded',
    'm1 leads term 2, but m3 is not following m1.',
  ],
  ["a follower's full disk", sampleState({ m2: full }), 'degraded', 'm1 leads term 2, but the disk of m2 is full.'],
  [
    "the leader's full disk",
    sampleState({ m1: full }),
    'unavailable',
    'Writes through m1 are rejected: the disk of m1 is full.',
  ],
  [
    'a slow disk',
    sampleState({ m1: { disk: { ...disk, delayMs: 50 } } }),
    'degraded',
    'm1 leads term 2, but the disk of m1 is slowed by 50 ms.',
  ],
  [
    'two alarms',
    { ...sampleState(), alarms: ['NOSPACE', 'CORRUPT'] },
    'unavailable',
    'Reads and writes are rejected: the CORRUPT alarm is active; the NOSPACE alarm is active; ' +
      'run kvorum reclaim to free space.',
  ],
  ['a store just below 80% of its quota', sampleState({ m2: { sizeBytes: 799_999 } }), 'healthy', 'm1 leads term 2.'],
  [
    'one store at 80% of its quota',
    sampleState({ m2: { sizeBytes: 800_000 } }),
    'degraded',
    'm1 leads term 2, but the store uses 80% of its quota; run kvorum reclaim to free space.',
  ],
  [
    'a large store and no quota',
    { ...sampleState({ m2: { sizeBytes: 1e12 } }), quotaBytes: null },
    'healthy',
    'm1 leads term 2.',
  ],
  [
    'a full store and checkpoints',
    {
      ...sampleState({ m1: { sizeBytes: 1_020_000 } }),
      alarms: ['NOSPACE'],
      checkpoints: ['c1', 'c2'].map(name => ({ name, revision: 1, createdAt: 0, retainsHistory: true })),
    },
    'unavailable',
    'Writes are rejected: the NOSPACE alarm is active; the store uses 102% of its quota; ' +
      'release checkpoints c1 and c2, then run kvorum reclaim to free space.',
  ],
];

for (const [condition, input, level, sentence] of CASES) {
  test(`assessHealth reports a cluster with ${condition} as ${level}`, () => {
    const health = assessHealth(input);
    assert.deepEqual([health.level, health.sentence], [level, sentence]);
  });
}

test('assessHealth never reports a random cluster with a fault as healthy, and names every faulty member', () => {
  const faults = [
    down,
    { state: 'paused' },
    { isBlocked: true },
    full,
    { disk: { ...disk, failNextSync: true } },
  ] as const;
  for (let seed = 0; seed < 500; seed += 1) {
    const prng = new Prng(seed);
    const faulty = ['m1', 'm2', 'm3'].filter(() => prng.nextBelow(3) === 0);
    const cuts = ['m1 m2', 'm1 m3', 'm2 m3'].filter(() => prng.nextBelow(4) === 0);
    const changes = Object.fromEntries(faulty.map(name => [name, faults[prng.nextBelow(faults.length)] ?? {}]));
    const { level, sentence, toleratedFailures } = assessHealth(sampleState(changes, cuts));
    assert.equal(level === 'healthy', faulty.length + cuts.length === 0, `seed ${seed}: ${sentence}`);
    const problems = sentence.replace(/^m1 leads term 2/, '');
    for (const name of faulty) assert.ok(problems.includes(name), `seed ${seed}: ${sentence}`);
    assert.ok(toleratedFailures === 0 || toleratedFailures === 1, `seed ${seed}`);
  }
});
