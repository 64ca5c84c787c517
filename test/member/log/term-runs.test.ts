/** Compares TermRuns with a plain array of terms. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../../src/base/prng.js';
import { TermRuns } from '../../../src/member/log/term-runs.js';

test('known terms stay correct under random appends, truncations, compactions and reads', () => {
  const prng = new Prng(7);
  for (let run = 0; run < 200; run += 1) {
    const runs = new TermRuns();
    /** Terms by index. The entries present at open are initially unknown to TermRuns. */
    const terms = Array.from({ length: 20 }, (_, index) => 1 + Math.floor(index / 4));
    const known = new Set<number>();
    let first = 0;
    for (let step = 0; step < 60; step += 1) {
      const index = first + prng.nextBelow(terms.length - first);
      const action = prng.nextBelow(6);
      if (action === 0 && index > first) {
        runs.truncate(index);
        const term = terms[terms.length - 1]! + 1;
        terms.length = index;
        for (const later of known) if (later >= index) known.delete(later);
        for (let added = 0; added <= prng.nextBelow(5); added += 1) {
          known.add(terms.length);
          runs.learn(terms.length, term);
          terms.push(term);
        }
      } else if (action === 1 && prng.nextBelow(4) === 0) {
        runs.dropBefore(index);
        first = index;
      } else {
        known.add(index);
        runs.learn(index, terms[index]!);
      }
      for (let at = 0; at < terms.length + 2; at += 1) {
        const found = runs.at(at);
        if (found !== undefined) assert.ok(at >= first && found === terms[at], `run ${run}, step ${step}, index ${at}`);
        else assert.ok(at < first || !known.has(at), `run ${run}, step ${step}: index ${at} is forgotten`);
      }
    }
  }
});

test('TermRuns asserts that terms never decrease', () => {
  const runs = new TermRuns();
  runs.learn(5, 2);
  runs.learn(9, 4);
  assert.throws(() => runs.learn(7, 5), /never decrease/);
  assert.throws(() => runs.learn(10, 3), /never decrease/);
  assert.throws(() => runs.learn(4, 3), /never decrease/);
  runs.learn(7, 2);
  assert.deepEqual(
    [4, 5, 6, 7, 8, 9, 10].map(index => runs.at(index)),
    [undefined, 2, 2, 2, undefined, 4, undefined],
  );
});
