/** When a row of `kvorum bench compare` names a side. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { countDropped } from '../../../src/cli/bench/confidence.js';
import { compareSides, type Figure, type Unit } from '../../../src/cli/bench/figures.js';
import { createComparisonTable } from '../../../src/cli/bench/report/tables.js';
import { formatMarkdownTable } from '../../../src/cli/bench/report/text.js';
import { checkRatios } from '../../support/ratios.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

function toFigure(ratios: readonly number[], unit: Unit = '/s'): Figure {
  return { row: 'row', unit, pairs: ratios.map(ratio => [ratio * 1_000, 1_000]) };
}

test('the range drops one ratio at each end from 9 pairs on, and two from 12 on', () => {
  assert.deepEqual([1, 2, 6, 8, 9, 11, 12, 2_000].map(countDropped), [0, 0, 0, 0, 1, 1, 2, 955]);
});

test('a row names a side only if it has at least six pairs and its printed range excludes 1', () => {
  const findAhead = (first: number, others: number, pairs: number, unit?: Unit) =>
    compareSides(toFigure([first, ...Array<number>(pairs - 1).fill(others)], unit)).ahead;
  assert.deepEqual([findAhead(1.01, 2, 6), findAhead(0.99, 0.5, 6), findAhead(0.9, 2, 9)], [0, 1, 0]);
  assert.equal(findAhead(2, 2, 6, 'ms'), 1);
  const undecided = [findAhead(2, 2, 5), findAhead(0.9, 2, 8), findAhead(1.004, 2, 6), findAhead(-1, 0.5, 6)];
  assert.deepEqual(undecided, Array(4).fill(undefined));
});

test('a row is undecided if the quotient of its medians contradicts its range', () => {
  const pairs = [1, 2, 3, 4, 5, 6, 7, 8].map(step => [step * 100 + 10, step * 100]);
  const { ratio, spread, ahead } = compareSides({ row: 'row', unit: '/s', pairs: [...pairs, [1, 1_000]] });
  assert.deepEqual([ratio < 1, spread.min > 1, ahead], [true, true, undefined]);
});

test('the printed verdict of a random row follows from its printed ratio and range', t => {
  const events = requireEvents(t, ['ahead: 0', 'ahead: 1', 'ahead: neither']);
  for (const seed of seeds(5, 200)) {
    const prng = new Prng(seed);
    const figures = Array.from({ length: 40 }, (_, at): Figure => {
      const [bias, noise] = [0.8 + 0.4 * prng.nextFloat(), prng.nextFloat() ** 2];
      const draw = (): number => 100 * (1 + noise * prng.nextFloat());
      const pairs = Array.from({ length: 1 + prng.nextBelow(12) }, () => [bias * draw(), draw()]);
      return { row: `SEEDS=${seed}, row ${at}`, unit: at % 2 === 0 ? '/s' : 'ms', pairs };
    });
    for (const figure of figures) events.count(`ahead: ${compareSides(figure).ahead ?? 'neither'}`);
    const table = formatMarkdownTable(createComparisonTable('scenario', ['kvorum', 'etcd 3.5.0'], figures));
    assert.equal(checkRatios(`${table.join('\n')}\n`).length, figures.length);
  }
});

test('a row names one of two equal sides in 1 run of 32 with six pairs, and never in more than 1 of 20', () => {
  const measureShare = (length: number): number => {
    let named = 0;
    for (let outcomes = 0; outcomes < 2 ** length; outcomes++) {
      const ratios = Array.from({ length }, (_, pair) => ((outcomes >> pair) & 1 ? 2 : 0.5));
      if (compareSides(toFigure(ratios)).ahead !== undefined) named++;
    }
    return named / 2 ** length;
  };
  assert.equal(measureShare(6), 1 / 32);
  for (let pairs = 1; pairs <= 12; pairs++) assert.ok(measureShare(pairs) <= 1 / 20, `${pairs} pairs`);
});
