/** A sample of the damage matrix. The long-damage-after-*.test.ts files run the other cells. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runCells, SAMPLE } from './damage-matrix.js';

test('damage to one member after a clean stop', async t => {
  assert.equal(await runCells(t, 'a clean stop', title => SAMPLE.includes(title)), SAMPLE.length);
});
