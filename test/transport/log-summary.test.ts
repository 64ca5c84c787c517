/**
 * Compares the log summary in shared memory with a model that keeps every entry.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Prng } from '../../src/base/prng.js';
import { Cells } from '../../src/transport/cells.js';
import { LOG_SUMMARY_CELLS, LogSummary, readLogSummary } from '../../src/transport/log-summary.js';

const at = 3;
const newCells = () => new Cells(new SharedArrayBuffer((at + LOG_SUMMARY_CELLS) * 8));

test('LogSummary matches the log after random appends and replacements', () => {
  for (let seed = 1; seed <= 200; seed += 1) {
    const prng = new Prng(seed);
    const cells = newCells();
    const summary = new LogSummary(cells, at);
    let log: { index: number; term: number }[] = [];
    let term = 1;
    for (let step = 0; step < 12; step += 1) {
      const isNewLeader = prng.nextBelow(3) === 0;
      if (isNewLeader) term += 1;
      const retained = isNewLeader ? log.length - prng.nextBelow(log.length + 1) : log.length;
      const dropped = log.slice(retained);
      const entries = Array.from({ length: 1 + prng.nextBelow(4) }, (_, each) => ({
        index: retained + 1 + each,
        term,
      }));
      summary.appended(entries, () => step);
      log = [...log.slice(0, retained), ...entries];
      const { lastIndex, runs, replaced } = readLogSummary(cells, at);
      assert.equal(lastIndex, log.length);
      const seen = log.map(({ index }) => runs.findLast(({ firstIndex }) => firstIndex <= index)?.term);
      assert.deepEqual(
        seen,
        log.map(entry => entry.term),
        `seed ${seed}, step ${step}`,
      );
      const reported = replaced
        .filter(({ atMs }) => atMs === step)
        .flatMap(run =>
          Array.from({ length: run.lastIndex - run.firstIndex + 1 }, (_, each) => ({
            index: run.firstIndex + each,
            term: run.term,
          })),
        );
      assert.deepEqual(reported, dropped.slice(-reported.length || dropped.length));
    }
  }
});

test('LogSummary keeps only the most recent runs', () => {
  const cells = newCells();
  const summary = new LogSummary(cells, at);
  for (let index = 1; index <= 40; index += 1) summary.appended([{ index, term: index }], () => 0);
  const { runs } = readLogSummary(cells, at);
  assert.deepEqual(
    [runs.length, runs[0], runs.at(-1)],
    [16, { firstIndex: 25, term: 25 }, { firstIndex: 40, term: 40 }],
  );
  summary.begin([{ firstIndex: 7, term: 3 }], 9);
  assert.deepEqual(readLogSummary(cells, at), { lastIndex: 9, runs: [{ firstIndex: 7, term: 3 }], replaced: [] });
});
