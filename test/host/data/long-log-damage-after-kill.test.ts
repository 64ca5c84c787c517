/** The cells of the damage matrix for the log and the other files that the seed assigns to a kill. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { singleSeed } from '../../support/seeds.js';
import { chooseEnding, runCells } from './damage-matrix.js';

test('damage to the log and the other files of one member after a kill', async t => {
  const seed = singleSeed(t);
  const isWanted = (title: string) => !title.includes('state-N') && chooseEnding(title, seed) === 'a kill';
  assert.ok((await runCells(t, 'a kill', isWanted)) > 0);
});
