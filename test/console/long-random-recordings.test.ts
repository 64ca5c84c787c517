/**
 * Records random sequences of the console's actions on a real cluster, and runs their tests in every language.
 *
 * A seed fixes the user's choices. The buttons on offer also depend on timing, so a failure prints the generated test.
 */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { planTest } from '../../src/console/format/generated-test/plan.js';
import { findRefusal, generateTest, listOmissions } from '../../src/console/format/generated-test/test-file.js';
import { isCause, LANGUAGES, type RecordedEvent } from '../../src/console/format/recording.js';
import type { ClusterState } from '../../src/lab/responses.js';
import { temporaryDirectory } from '../support/directory.js';
import { type EventCounts, requireEvents } from '../support/required-events.js';
import { seeds } from '../support/seeds.js';
import { RandomUser } from './random-user.js';
import { type Recorder, startRecorder } from './recorded.js';
import { assertPasses } from './run-generated.js';

const SEEDS = seeds(4, 4);
const RANDOM_STEPS = 8;

/** The situations that random steps rarely reach. Each seed has one of them. */
const EPISODES: readonly ((user: RandomUser, recorder: Recorder) => Promise<void>)[] = [
  user => user.failFsync(),
  user => user.waitForLaterAction(),
  user => user.changeUnseen(),
  restartWithFault,
];

async function restartWithFault(user: RandomUser, { act, read, restart }: Recorder): Promise<void> {
  await user.finish();
  await act('kill', { member: read()[1].members[0]?.name });
  await restart();
}

// The sequences mostly wait for elections.
test(`the tests of ${SEEDS.length} random recordings pass in every language`, { concurrency: 4 }, async t => {
  const events = requireEvents(t, {
    'used-up fsync fault': 1,
    'action after a later one': 1,
    'change during a gap': 2,
    test: SEEDS.length,
    'repeated step': 6 * SEEDS.length,
  });
  await Promise.all(SEEDS.map(seed => t.test(`SEEDS=${seed}`, t => checkSeed(t, seed, events))));
});

async function checkSeed(t: TestContext, seed: number, events: EventCounts): Promise<void> {
  const prng = new Prng(seed);
  const episode = EPISODES[seed % EPISODES.length];
  const recorder = await startRecorder(t, {
    members: seed % 5 === 0 ? 5 : 3,
    electionTimeoutMs: 1_000,
    ...(episode === restartWithFault && { dataDir: temporaryDirectory(t) }),
  });
  const user = new RandomUser(recorder, prng);
  // Some recordings begin with faults.
  for (let left = 3 * prng.nextBelow(2); left > 0; left -= 1) await user.step();
  recorder.clear();
  const episodeAt = prng.nextBelow(RANDOM_STEPS);
  for (let at = 0; at < RANDOM_STEPS; at += 1) {
    if (at === episodeAt) await episode?.(user, recorder);
    await user.step();
  }
  await user.finish();
  const recorded = recorder.read();
  await recorder.cluster.close();

  assert.equal(findRefusal(...recorded), undefined);
  const omissions = listOmissions('TypeScript', ...recorded);
  events.count('test');
  events.count('repeated step', recorded[0].filter(isCause).length - omissions.length);
  for (const { reason } of omissions) events.count(`omitted step (${reason.replace(/\b[mc]\d+/, 'X')})`);
  countCases(events, ...recorded);
  for (const language of LANGUAGES) {
    await t.test(language, t => assertPasses(t, language, generateTest(language, ...recorded)));
  }
}

function countCases(events: EventCounts, recording: readonly RecordedEvent[], current: ClusterState): void {
  const { steps } = planTest(recording, current);
  if (steps.some(({ kind }) => kind === 'fsync')) events.count('used-up fsync fault');
  const causes = recording.filter(isCause);
  if (causes.some(({ during }) => during?.length)) events.count('overlap');
  const positions = causes.map(cause => steps.indexOf(cause)).filter(position => position !== -1);
  if (positions.some((position, at) => position < (positions[at - 1] ?? 0))) events.count('action after a later one');
  const script = generateTest('Shell', recording, current);
  if (/^# changes may be missing.*were not recorded$/ms.test(script)) events.count('change during a gap');
}
