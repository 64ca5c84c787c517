import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  clearProgress,
  hideProgressForJsonLog,
  showProgress,
  trackBytes,
  trackKeys,
} from '../../src/cli/terminal/progress.js';
import { imitateTerminal } from './terminal.js';

test('the progress line fits the terminal, and is cleared once', t => {
  const terminal = imitateTerminal(t);
  const report = trackBytes('saving', { out: assert.fail, error: assert.fail });
  for (const [columns, totalBytes, line] of [
    [38, 50e6, 'saving  [####------]  40 % of 50.0 MB'],
    [13, 50e6, 'saving  40 %'],
    [0, undefined, 'saving  20.0 MB'],
  ] as const) {
    terminal.columns = columns;
    terminal.nowMs += 1_000;
    report(20e6, totalBytes);
    clearProgress();
    clearProgress();
    assert.deepEqual(terminal.shown.splice(0), [line, '']);
  }
});

test('the progress line shows a new label at once and escaped, and new numbers at a limited rate', t => {
  const terminal = imitateTerminal(t);
  const report = trackKeys('reading');
  report(1, 3);
  terminal.nowMs += 100;
  report(2, 3);
  showProgress('a\x1b');
  clearProgress();
  assert.deepEqual(terminal.shown, ['reading', 'reading  2 of 3 keys', 'a\\x1b', '']);
});

test('without a terminal, only a transfer reports its progress, in one line per second', t => {
  const terminal = Object.assign(imitateTerminal(t), { isTTY: false });
  const report = trackBytes('saving', { out: assert.fail, error: terminal.write });
  for (let done = 1; done <= 4; done += 1) {
    terminal.nowMs += 500;
    report(done * 1e6, 4e6);
  }
  showProgress('reading');
  clearProgress();
  assert.deepEqual(terminal.shown, ['saving: 50 % of 4.0 MB\n']);
});

test('a JSON log hides the progress line, unless it goes to a file', t => {
  const { shown } = imitateTerminal(t);
  for (const output of ['default', 'stderr', 'stdout', '/dev/stderr', 'stderr.log']) {
    hideProgressForJsonLog({ logFormat: 'json', logOutputs: [output] });
    showProgress(output);
  }
  clearProgress();
  assert.deepEqual(shown, ['stderr.log', '']);
});
