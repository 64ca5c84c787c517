/** The exit code, the summary and the order of a drill's trials. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INCIDENT_NAMES, type IncidentName } from '../../../src/base/incidents.js';
import { hasPassed, listUnneededAllowances, type Outcome, type TrialResult } from '../../../src/cli/drill/outcome.js';
import { formatJson, formatSummary, formatTrial } from '../../../src/cli/drill/report.js';
import { runTrials } from '../../../src/cli/drill/schedule.js';
import { createPaint } from '../../../src/cli/terminal/style.js';
import { createDeferred } from '../../../src/runtime/deferred.js';

const LENIENT = { isStrict: false, allowedFailures: [] };
const STRICT = { isStrict: true, allowedFailures: [] };
const ALLOWING = { isStrict: true, allowedFailures: ['restart'] } as const;

function createResult(name: IncidentName, verdict: Outcome['verdict'], isInconclusive = false): TrialResult {
  const lists = { watches: [], keys: [], leases: [], recurringRequests: [], ignoredKeys: [], requests: [], output: [] };
  const remarks = { reasons: [], warnings: [], substitutions: [], gaps: [] };
  return { name, verdict, ...remarks, isInconclusive, affected: undefined, ...lists };
}

for (const [verdict, isInconclusive, passes, passesStrict] of [
  ['recovered', false, true, true],
  ['recovered', true, true, false],
  ['failed', false, false, false],
  ['exited', false, true, false],
  ['not-applicable', false, true, true],
  ['inconclusive', true, true, false],
] as const) {
  const subject = `the verdict ${verdict} ${isInconclusive ? 'without' : 'with'} evidence`;
  test(`${subject} passes by default: ${passesStrict}, under --strict=false: ${passes}`, () => {
    const results = [createResult('restart', verdict, isInconclusive), createResult('lose-quorum', 'recovered')];
    assert.deepEqual(
      [LENIENT, STRICT, ALLOWING].map(policy => hasPassed(results, policy)),
      [passes, passesStrict, true],
    );
    assert.deepEqual(listUnneededAllowances(results, ALLOWING), passesStrict ? ['restart'] : []);
  });
}

test('a drill that has tested nothing says so, and passes only under --strict=false', () => {
  const results = [createResult('restart', 'not-applicable')];
  assert.deepEqual(
    [LENIENT, STRICT, ALLOWING].map(policy => hasPassed(results, policy)),
    [true, false, false],
  );
  assert.match(formatSummary({ results, stopped: undefined }, LENIENT).at(-1) ?? '', /^Nothing was tested/);
  assert.match(formatSummary({ results, stopped: undefined }, STRICT).at(-1) ?? '', /^The drill fails .* --probe/);
});

test('the text and the JSON call a trial without evidence inconclusive', () => {
  const affected = { summary: 'isolated m1' } as TrialResult['affected'];
  const result = { ...createResult('isolate-member', 'inconclusive', true), reasons: ['too few requests'], affected };
  const options = { ...LENIENT, paint: createPaint(false), formatCommand: String };
  const drill = { results: [result], stopped: undefined };
  const text = [...formatTrial(result, options), ...formatSummary(drill, LENIENT)].join('\n');
  assert.match(text, /^isolate-member +inconclusive: too few requests\n.*: 1 inconclusive$/s);
  assert.doesNotMatch(text, /applicable|Nothing was tested/);
  const { incidents, hasTested } = JSON.parse(formatJson(drill, options));
  assert.deepEqual([incidents[0].verdict, incidents[0].isInconclusive, hasTested], ['inconclusive', true, false]);
});

test('the summary has each gap once, although the trials have other ids and names in it', () => {
  const results = [['jobs/1'], ['jobs/2', 'status'], ['status']].map(names => ({
    ...createResult('restart', 'recovered'),
    gaps: [{ subject: 'the keys ', names, explanation: '; do this' }],
  }));
  const lines = formatSummary({ results, stopped: undefined }, LENIENT).filter(line => line.startsWith('Not tested'));
  assert.deepEqual(lines, ['Not tested: the keys jobs/2, status; do this.']);
});

test("the report of a failure with many causes keeps the probe's line", () => {
  const reasons = [...'abcdefgh', '--probe failed'];
  const options = { ...LENIENT, paint: createPaint(false), formatCommand: String };
  assert.match(formatTrial({ ...createResult('restart', 'failed'), reasons }, options).join('\n'), /more\n +--probe/);
});

test('parallel trials keep their order, and after an error the running ones finish and no other starts', async () => {
  const started: IncidentName[] = [];
  const released = createDeferred();
  const { results, stopped } = await runTrials(INCIDENT_NAMES, 2, async name => {
    const number = started.push(name);
    if (number === 1) await released.promise;
    if (number < 3) return createResult(name, 'recovered');
    setImmediate(released.resolve);
    throw new Error('the program did not start');
  });
  assert.deepEqual(started, INCIDENT_NAMES.slice(0, 3));
  assert.deepEqual([...results.map(({ name }) => name), stopped?.name], started);
});
