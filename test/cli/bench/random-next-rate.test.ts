/** The rates that `kvorum bench --rate max` tries. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { chooseNextRate, findBounds, type RateResult } from '../../../src/cli/bench/next-rate.js';
import { requireEvents } from '../../support/required-events.js';
import { seeds } from '../../support/seeds.js';

test('the next rate follows from the trials so far', () => {
  // A negative rate has missed.
  const table: [trials: number[], next: number | undefined][] = [
    [[], 1_230],
    [[100], 400],
    [[-100], 25],
    [[100, -400], 200],
    [[100, -400, -200], 141],
    [[100, -400, 200], 400],
    [[100, -400, 200, -400], 283],
    [[100, -400, 200, 400], 1_600],
    [[-400, -100, 25, 100], 400],
    [[100, -106, -106], 103],
    [[100, -105], 105],
    [[100, -105, -105], undefined],
    [[2, -3, -3], undefined],
    [[-3], 1],
    [[-3, -1], 1],
    [[-3, -1, -1], undefined],
  ];
  for (const [rates, next] of table) {
    const results = rates.map(rate => ({ rate: Math.abs(rate), isPassed: rate > 0 }));
    assert.equal(chooseNextRate(results, 1_234.5), next, rates.join());
  }
  assert.equal(chooseNextRate([], 0), 1);
});

test('a search ends within 5% of the capacity of a model system, unless noise hits one rate twice', t => {
  const events = requireEvents(t, ['no noise', 'overturned miss', 'two noisy misses']);
  for (const seed of seeds(5, 200)) {
    const prng = new Prng(seed);
    for (let system = 0; system < 200; system++) {
      const capacity = 2 * 100_000 ** prng.nextFloat();
      const firstRate = system % 2 === 0 ? 10 : capacity * 20 ** (prng.nextFloat() - 0.75);
      const noise = [0, 0.1, 0.4][system % 3]!;
      const results: RateResult[] = [];
      const context = `SEEDS=${seed}, system ${system}`;
      for (let rate = chooseNextRate([], firstRate); rate !== undefined; rate = chooseNextRate(results, firstRate)) {
        assert.ok(Number.isInteger(rate) && rate >= 1, context);
        assert.ok(results.filter(each => each.rate === rate).length < 2, context);
        results.push({ rate, isPassed: rate <= capacity && prng.nextFloat() >= noise });
      }
      const { passed, missed } = findBounds(results);
      const noisy = results.filter(({ rate, isPassed }) => rate <= capacity && !isPassed).map(({ rate }) => rate);
      const isHitTwice = new Set(noisy).size < noisy.length;
      assert.ok(passed <= capacity && missed <= Math.max(passed * 1.05, passed + 1), context);
      assert.ok(isHitTwice || missed > capacity, context);
      assert.ok(results.length <= (system % 2 === 0 ? 19 : 14) + 2 * noisy.length, `${context}: ${results.length}`);
      events.count(isHitTwice ? 'two noisy misses' : noisy.length > 0 ? 'overturned miss' : 'no noise');
    }
  }
});
