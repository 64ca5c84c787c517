/** The half of the damage matrix that the seed assigns to a clean stop. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { singleSeed } from '../../support/seeds.js';
import { chooseEnding, runCells } from './damage-matrix.js';

test('damage to one member after a clean stop', async t => {
  const seed = singleSeed(t);
  assert.ok((await runCells(t, 'a clean stop', title => chooseEnding(title, seed) === 'a clean stop')) > 0);
});
