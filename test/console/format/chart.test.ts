/** The scales and paths of the charts. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  appendSamples,
  createScale,
  findValue,
  formatPath,
  insertSamples,
  type Point,
} from '../../../src/console/format/chart.js';

test('a scale has round ticks that cover its values', () => {
  assert.deepEqual(createScale('linear', []).ticks, [0, 1]);
  assert.deepEqual(createScale('linear', [3, 201]).ticks, [0, 100, 200, 300]);
  assert.deepEqual(createScale('bytes', [3_000]).ticks, [0, 1024, 2048, 3072]);
  assert.deepEqual(createScale('logarithmic', [0, 2, 30]).ticks, [1, 10, 100]);
});

test('every scale keeps values of any magnitude within the chart, with at most four ticks', () => {
  for (const kind of ['linear', 'bytes', 'logarithmic'] as const) {
    for (let max = 0.001; max < 1e13; max *= 1.37) {
      const values = [0, 0.001, max];
      const scale = createScale(kind, values);
      assert.ok(scale.ticks.length >= 2 && scale.ticks.length <= 4, `${kind} ${max}`);
      for (const y of values.map(scale.toY)) assert.ok(y > -0.01 && y <= 100, `${kind} ${max}`);
    }
  }
});

test('a line is interrupted at a missing value and at a gap in time, where it has no value either', () => {
  const points: Point[] = [
    [0, 0],
    [1_000, 1],
    [2_000, null],
    [3_000, 1],
    [10_000, 0],
  ];
  assert.equal(
    formatPath(points, { from: 0, to: 10_000 }, createScale('linear', [1])),
    'M0.00 100.0h0L10.00 0.0M30.00 0.0h0M100.00 100.0h0',
  );
  assert.deepEqual(
    [900, 2_100, 6_000].map(time => findValue(points, time)),
    [1, null, null],
  );
});

test("samples from events and from the lab's history appear once, in order, and at most 600 of them", () => {
  const toSamples = (times: readonly number[]) => times.map(at => ({ at }));
  const cases = [
    [appendSamples, [1, 2], [3], [1, 2, 3]],
    [appendSamples, [1, 2], [2], [1, 2]],
    // The system's clock was set back.
    [appendSamples, [1, 8, 9], [2], [1, 2]],
    [insertSamples, [1, 3, 6], [3, 4, 5], [1, 3, 4, 5, 6]],
    [insertSamples, [1, 2], [], [1, 2]],
  ] as const;
  for (const [add, known, added, expected] of cases) {
    assert.deepEqual(add(toSamples(known), toSamples(added)), toSamples(expected));
  }
  const times = Array.from({ length: 601 }, (_, at) => at);
  assert.deepEqual(appendSamples(toSamples(times.slice(0, 600)), [{ at: 600 }]), toSamples(times.slice(1)));
});
