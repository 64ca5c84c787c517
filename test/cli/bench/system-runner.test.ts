/** Which pairs `kvorum bench` measures, and in which order. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { parseArguments } from '../../../src/cli/args/parse.js';
import { benchOptions, createPlan } from '../../../src/cli/bench/flags.js';
import { LiveView } from '../../../src/cli/bench/live.js';
import { type Program, runProgram, type Task } from '../../../src/cli/bench/runner.js';
import type { Target } from '../../../src/cli/bench/target.js';
import { startTestCluster } from '../../support/cluster.js';

/** Runs a program whose sides `a` and `b` are the same cluster. */
async function runOnTwoSides(t: TestContext, program: Program) {
  const { endpoints } = await startTestCluster(t, { members: 1 });
  const failures: string[] = [];
  const results = await runProgram(program, {
    sides: ['a', 'b'].map(name => ({ name, server: { endpoints }, keepsKeys: true })),
    options: {},
    view: new LiveView({ out() {}, error() {} }),
    sampleMachine: async () => {},
    onFailure: row => failures.push(row),
  });
  return { ...results, failures };
}

test('an undecided task gets the planned pairs in alternating order, and a failed one gets no more', async t => {
  const targets = new Set<Target>();
  const equal: Task = {
    row: 'equal',
    isCold: false,
    async run(target) {
      targets.add(target);
      return [{ row: 'equal', unit: 'ms', value: 1 }];
    },
  };
  const failing: Task = { row: 'failing', isCold: false, run: () => Promise.reject(new Error('failed')) };
  const { figures, failures } = await runOnTwoSides(t, {
    cells: [],
    tasks: [equal, failing],
    pairs: 6,
    restarts: true,
  });
  assert.equal([...targets].map(({ name }) => name).join(''), 'abba'.repeat(3));
  assert.deepEqual([figures.map(({ pairs }) => pairs.length), failures], [[6], ['failing']]);
});

test('a fallback cell gets all its pairs if the completed cell before it needs it, and otherwise none', async t => {
  const plan = createPlan(parseArguments(['--total', '1'], benchOptions).values, ['put']);
  const { cells } = await runOnTwoSides(t, {
    cells: ['first', 'second', 'third'].map(row => ({ row, clients: 1, plan })),
    pairs: 2,
    restarts: true,
    needsNextCell: ({ row, pairs }) => row === 'first' && pairs.length === 2,
  });
  assert.deepEqual(
    cells.map(({ row, pairs }) => `${row}: ${pairs.length}`),
    ['first: 2', 'second: 2'],
  );
});
