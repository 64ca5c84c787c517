/** How `npm run measure` resumes, and refuses to mix setups. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { runSteps } from '../../scripts/measure/progress.js';
import type { Setup } from '../../scripts/measure/results.js';
import { temporaryDirectory } from '../support/directory.js';

const SETUP: Setup = {
  kvorum: '1.0.0',
  build: 'a1',
  node: '26.0.0',
  etcd: '3.7.0',
  host: 'b2',
  cpus: 2,
  cpuModel: 'model',
  memoryBytes: 1_024,
  platform: 'linux x64',
};

/** Returns a measurement with the steps a, b and c. A step's figure is its position among all steps that have begun. */
function createMeasurement(t: TestContext) {
  const path = join(temporaryDirectory(t), 'cache', 'progress.json');
  const state = { setup: SETUP, begun: [] as string[] };
  const run = (duringB: () => unknown = () => {}) => {
    const steps = ['a', 'b', 'c'].map(name => ({
      name,
      async run() {
        const position = state.begun.push(name);
        if (name === 'b') await duringB();
        return { tables: [{ head: ['position'], rows: [[String(position)]] }] };
      },
    }));
    return runSteps(steps, { path, readSetup: () => state.setup, log() {} });
  };
  return { state, run };
}

const fail = () => assert.fail('the step has failed');

test('a run after an interruption keeps the finished steps, and measures the rest', async t => {
  const { state, run } = createMeasurement(t);
  await new Promise<void>(interrupt => void run(() => new Promise(() => interrupt())));
  const { steps } = await run();
  assert.deepEqual(state.begun, ['a', 'b', 'b', 'c']);
  const positions = Object.values(steps).map(step => 'tables' in step && step.tables[0]!.rows[0]![0]);
  assert.deepEqual(positions, ['1', '3', '4']);
});

test('a failed step fails the run after the other steps, and the next run repeats only that step', async t => {
  const { state, run } = createMeasurement(t);
  await assert.rejects(run(fail), /failed: b;/);
  assert.deepEqual(Object.keys((await run()).steps).sort(), ['a', 'b', 'c']);
  assert.deepEqual(state.begun, ['a', 'b', 'c', 'b']);
});

for (const name of Object.keys(SETUP)) {
  test(`a run does not resume if the setup's ${name} has changed`, async t => {
    const { state, run } = createMeasurement(t);
    await assert.rejects(run(fail), /failed: b;/);
    state.setup = { ...SETUP, [name]: 'other' };
    await assert.rejects(run(), new RegExp(`cannot mix.*: ${name} was`));
    assert.deepEqual(state.begun, ['a', 'b', 'c']);
  });
}

test('a step during which the build changes is not saved', async t => {
  const { state, run } = createMeasurement(t);
  const rebuild = () => (state.setup = { ...SETUP, build: 'other' });
  await assert.rejects(run(rebuild), /cannot mix.*: build was/);
  state.setup = SETUP;
  await run();
  assert.deepEqual(state.begun, ['a', 'b', 'b', 'c']);
});
