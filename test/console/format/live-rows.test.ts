/** The rows of the Requests view and of the live changes. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { addRows, filterRows, type LiveRow, listVisible } from '../../../src/console/format/live-rows.js';

/** A letter is an item, and a digit is a gap. */
const add = (rows: readonly LiveRow<string>[], added: string, max = 3): LiveRow<string>[] =>
  addRows(
    rows,
    [...added].map(text => (/\d/.test(text) ? { gap: text } : { item: text })),
    max,
  );

const show = (rows: readonly LiveRow<string>[]): string =>
  listVisible(rows)
    .map(row => ('gap' in row ? row.gap : row.item))
    .join('');

test('a live list keeps its newest items, and the oldest of adjacent gaps', () => {
  assert.equal(show(add([], 'a12b')), 'b1a');
  assert.equal(show(add([], '1')), '1');
  assert.equal(show(add([], '1abc')), 'cba1');
  assert.equal(show(add([], 'a1bc2d')), 'd2cb');
  const ids = add(add([], 'a1'), '2bc').map(({ id }) => id);
  assert.equal(new Set(ids).size, 4);
});

test('a filter hides items, which neither displace visible ones nor are displaced by them', () => {
  const filtered = filterRows(add([], 'A1b2c'), item => item === 'A');
  assert.equal(show(filtered), '1A');
  const continued = add(filtered, 'BC');
  assert.equal(show(continued), 'CB1A');
  assert.equal(show(filterRows(continued, () => true)), 'CBc2b1A');
});
