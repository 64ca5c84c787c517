/** Checks the tables of `kvorum bench compare` as a reader would. */
import assert from 'node:assert/strict';
import { parseTables } from './markdown-tables.js';

/**
 * Asserts for each Markdown table with a column `ratio` that the ratio is the quotient of the two figures before it, and
 * that the column `ahead` names the better side, unless the row is undecided. Returns the names of the rows.
 */
export function checkRatios(markdown: string): string[] {
  return parseTables(markdown).flatMap(({ head, rows }) => {
    if (head[3] !== 'ratio') return [];
    return rows.map(cells => {
      const [name = '', first = '', second = '', ratio = ''] = cells;
      const ahead = cells[head.indexOf('ahead')];
      if ([first, second].includes('not sustained')) {
        assert.deepEqual([ratio, ahead], ['-', '-'], name);
        return name;
      }
      const [own, other] = [parseFigure(first), parseFigure(second)];
      assert.equal(own.unit, other.unit, name);
      const decimals = ratio.split('.')[1]?.length;
      assert.equal(ratio, own.value < 0 || other.value <= 0 ? '-' : (own.value / other.value).toFixed(decimals), name);
      const isFirstAhead = own.unit === '/s' ? own.value > other.value : own.value < other.value;
      const better = ['1.00', '-'].includes(ratio) ? 'undecided' : head[isFirstAhead ? 1 : 2]?.split(' ')[0];
      const range = cells[head.indexOf('range')];
      if (Number(cells[head.indexOf('pairs')]) < 6) assert.equal(ahead, 'undecided', name);
      else if (range === undefined) assert.ok(ahead === better || ahead === 'undecided', name);
      else assert.equal(ahead, isOnSideOf(range, Number(ratio)) ? better : 'undecided', name);
      return name;
    });
  });
}

/** Returns true if both ends of a range are on the same side of 1 as the ratio. */
function isOnSideOf(range: string, ratio: number): boolean {
  return range.split('–').every(end => (Number(end) - 1) * (ratio - 1) > 0);
}

function parseFigure(text: string): { value: number; unit: string } {
  const [, digits, unit] = /^(-?[\d,.]+) ?(\D+)$/.exec(text) ?? assert.fail(`${text} is not a figure with a unit`);
  return { value: Number(digits?.replaceAll(',', '')), unit: unit as string };
}
