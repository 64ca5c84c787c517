/** The timeline of the HTML report, as a browser lays it out. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { openBrowser } from '../../support/browser.js';
import { render } from './outputs.js';

test('every phase of the timeline has a tooltip, and no two labels overlap', async t => {
  const browser = await openBrowser(t);
  if (browser === undefined) return;
  const page = await browser.newPage();
  for (const args of [[], ['--val-size', '256,4096'], ['put', '--clients', '1,10,100', '--val-size', '8,100000']]) {
    // Each phase has a gap at its start and at its end.
    const gaps = [0, 3_200].map(atMs => ({ atMs, durationMs: 300 }));
    const { report, html } = render(args, cell => ({ fromMs: 3_500 * cell, seconds: 3.5, gaps }));
    await page.setContent(html);
    const chart = page.getByRole('img', { name: 'Throughput and latency over time' });
    assert.deepEqual(
      await chart.locator('title').allTextContents(),
      report.cells.map(({ row }) => row),
    );
    const boxes = await Promise.all((await chart.locator('text').all()).map(each => each.boundingBox()));
    const texts = await chart.locator('text').allTextContents();
    const overlaps = boxes.flatMap((one, at) =>
      boxes.slice(0, at).flatMap((other, otherAt) => {
        // The boxes of two lines include the space between them.
        const isSameLine = Math.abs(one!.y - other!.y) < 0.75 * one!.height;
        const isApart = one!.x >= other!.x + other!.width || other!.x >= one!.x + one!.width;
        return isSameLine && !isApart ? [[texts[otherAt], texts[at]]] : [];
      }),
    );
    assert.deepEqual(overlaps, [], args.join(' '));
  }
});
