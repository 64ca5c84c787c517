/** The half of the damage matrix that the seed assigns to a kill. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { singleSeed } from '../../support/seeds.js';
import { chooseEnding, runCells } from './damage-matrix.js';

test('damage to one member after a kill', async t => {
  const seed = singleSeed(t);
  assert.ok((await runCells(t, 'a kill', title => chooseEnding(title, seed) === 'a kill')) > 0);
});
