/** When a row of `kvorum bench compare` names a side, and which pairs are measured to decide it. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { countDropped } from '../../src/cli/bench/confidence.js';
import { compareSides, type Figure, type Unit } from '../../src/cli/bench/figures.js';
import { measurePairs, type Scenario } from '../../src/cli/bench/pairs.js';
import { createComparisonTable } from '../../src/cli/bench/report/tables.js';
import { formatMarkdownTable } from '../../src/cli/bench/report/text.js';
import { checkRatios } from '../support/ratios.js';
import { seeds } from '../support/seeds.js';

function toFigure(ratios: readonly number[], unit: Unit = '/s'): Figure {
  return { row: 'row', unit, pairs: ratios.map(ratio => [ratio * 1_000, 1_000]) };
}

/** Returns a scenario whose pairs take a second each, and have these ratios. The last one repeats. */
function createScenario(ratios: readonly number[], isWanted = () => true): Scenario & { measured: number[] } {
  const measured: number[] = [];
  return {
    measured,
    isWanted,
    async measurePair(pair) {
      assert.equal(pair, measured.length);
      measured.push(ratios[pair] ?? ratios.at(-1)!);
      return 1;
    },
    listFigures: () => [toFigure(measured)],
  };
}

/** Returns the number of pairs that each scenario gets. */
async function countPairs(scenarios: ReturnType<typeof createScenario>[], seconds?: number): Promise<number[]> {
  const extraTime = seconds === undefined ? undefined : { seconds };
  await measurePairs(scenarios, { pairs: [0, 1, 2], extraTime, afterRound: async () => {} });
  return scenarios.map(({ measured }) => measured.length);
}

test('the range drops one ratio at each end from 7 pairs on, and two from 10 on', () => {
  assert.deepEqual([1, 2, 3, 6, 7, 9, 10, 2_000].map(countDropped), [0, 0, 0, 0, 1, 1, 2, 967]);
});

test('a row names a side only if it has several pairs and its printed range excludes 1', () => {
  const findAhead = (...ratios: number[]) => compareSides(toFigure(ratios)).ahead;
  assert.deepEqual([findAhead(1.01, 2, 3), findAhead(0.5, 0.6, 0.99), findAhead(0.9, 2, 2, 2, 2, 2, 2)], [0, 1, 0]);
  assert.equal(compareSides(toFigure([2, 2, 2], 'ms')).ahead, 1);
  for (const ratios of [[5], [0.9, 2, 3], [1.004, 2, 3], [-1, 0.5, 0.5], [0.9, 2, 2, 2, 2, 2]]) {
    assert.equal(findAhead(...ratios), undefined, ratios.join());
  }
});

test('a row is undecided if the quotient of its medians contradicts its range', () => {
  const pairs = [1, 2, 3, 4, 5, 6].map(step => [step * 100 + 10, step * 100]);
  const { ratio, spread, ahead } = compareSides({ row: 'row', unit: '/s', pairs: [...pairs, [1, 1_000]] });
  assert.deepEqual([ratio < 1, spread.min > 1, ahead], [true, true, undefined]);
});

test('the printed verdict of a random row follows from its printed ratio and range', () => {
  for (const seed of seeds(5, 200)) {
    const prng = new Prng(seed);
    const figures = Array.from({ length: 40 }, (_, at): Figure => {
      const [bias, noise] = [0.8 + 0.4 * prng.nextFloat(), prng.nextFloat() ** 2];
      const draw = (): number => 100 * (1 + noise * prng.nextFloat());
      const pairs = Array.from({ length: 1 + prng.nextBelow(12) }, () => [bias * draw(), draw()]);
      return { row: `SEEDS=${seed}, row ${at}`, unit: at % 2 === 0 ? '/s' : 'ms', pairs };
    });
    const table = formatMarkdownTable(createComparisonTable('scenario', ['kvorum', 'etcd 3.5.0'], figures));
    assert.equal(checkRatios(`${table.join('\n')}\n`).length, figures.length);
  }
});

test('only undecided rows get extra pairs, until they are decided or cannot be within 10 pairs', async () => {
  const ratios = [[2], [0.5, 2], [0.5, 0.5, 2], [0.5, 2, 0.5, 2, 0.5, 2], [1], [-1, 2]];
  const create = () => ratios.map(each => createScenario(each));
  assert.deepEqual(await countPairs(create(), 100), [3, 7, 10, 6, 3, 3]);
  assert.deepEqual(await countPairs(create()), [3, 3, 3, 3, 3, 3]);
});

test('extra pairs begin only if the time that is left could decide the row', async () => {
  const create = () => [createScenario([0.5, 2]), createScenario([0.5, 2])];
  assert.deepEqual(await countPairs(create(), 3), [3, 3]);
  assert.deepEqual(await countPairs(create(), 7), [7, 3]);
  assert.deepEqual(await countPairs(create(), 8), [7, 7]);
});

test('a scenario gets its pairs once it is wanted, and no more after it has failed', async () => {
  const first = createScenario([2]);
  const fallback = createScenario([0.5, 2], () => first.measured.length > 0);
  const failing: typeof first = createScenario([0.5, 2], () => failing.measured.length < 2);
  assert.deepEqual(await countPairs([first, fallback, failing, createScenario([2], () => false)], 100), [3, 7, 2, 0]);
});

test('equal sides get a name in a quarter of all runs with 3 pairs, and in a third with extra pairs', async () => {
  const measureShare = async (seconds?: number): Promise<string> => {
    let named = 0;
    for (let outcomes = 0; outcomes < 2 ** 10; outcomes++) {
      const scenario = createScenario(Array.from({ length: 10 }, (_, pair) => ((outcomes >> pair) & 1 ? 2 : 0.5)));
      assert.ok((await countPairs([scenario], seconds))[0]! <= 10);
      if (compareSides(toFigure(scenario.measured)).ahead !== undefined) named++;
    }
    return (named / 2 ** 10).toFixed(2);
  };
  assert.deepEqual([await measureShare(), await measureShare(100)], ['0.25', '0.33']);
});
