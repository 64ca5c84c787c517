/** Runs the code blocks of the last release's manual. release.ts says what to do if one fails. */
import { test } from 'node:test';
import { runBlocks } from './blocks.js';
import { readPages } from './pages.js';
import { extractRelease, judge } from './release.js';
import { Sandbox } from './sandbox.js';

test("the last release's code blocks work, or have an upgrade step", { concurrency: 2 }, async t => {
  const root = await extractRelease(t);
  if (root !== undefined) await runBlocks(t, await Sandbox.open(root), readPages(root), judge);
});
