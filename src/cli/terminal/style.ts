/** Colors and tables. `Paint` and `formatTable` escape the text that they are given. */
import { styleText } from 'node:util';
import measureWidth from 'fast-string-width';
import type { Health } from '../../lab/health.js';
import { usesColor } from '../../runtime/color.js';
import { escapeLine } from './escape.js';

type Color = 'bold' | 'dim' | 'red' | 'green' | 'yellow' | 'cyan';

/** Returns one line of text, escaped, and colored if the output has colors. */
export type Paint = (color: Color | undefined, text: string) => string;

export type Cell = string | number | { readonly text: string; readonly color: Color | undefined };

const HEALTH_COLORS = { healthy: 'green', degraded: 'yellow', unavailable: 'red' } as const;

export function createPaint(isTerminal: boolean, environment: NodeJS.ProcessEnv = process.env): Paint {
  const hasColors = usesColor(isTerminal, environment);
  return (color, text) =>
    hasColors && color !== undefined ? styleText(color, escapeLine(text), { validateStream: false }) : escapeLine(text);
}

/** Formats the level and the sentence: `degraded: m1 leads term 3, but m2 is down.` */
export function formatHealth({ level, sentence }: Pick<Health, 'level' | 'sentence'>, paint: Paint): string {
  return `${paint(HEALTH_COLORS[level], `${level}:`)} ${paint(undefined, sentence)}`;
}

/** Returns the lines of a table. A column that has numbers is aligned to the right, and an empty cell shows a dash. */
export function formatTable(titles: readonly string[], rows: readonly (readonly Cell[])[], paint: Paint): string[] {
  const header = titles.map((title): Cell => ({ text: title.toUpperCase(), color: 'bold' }));
  const cells = [header, ...rows].map(row => row.map(normalizeCell));
  const paddings = findPaddings(cells.map(row => row.map(({ text }) => text)));
  const isNumeric = titles.map((_, at) => rows.some(row => typeof row[at] === 'number'));
  return cells.map((row, line) =>
    row
      .map(({ text, color }, at) => {
        const padding = paddings[line]![at]!;
        if (isNumeric[at]) return padding + paint(color, text);
        return paint(color, text) + (at === row.length - 1 ? '' : padding);
      })
      .join('  '),
  );
}

/** Pads each cell to the width of its column, without escaping it. Columns not in `leftAligned` align to the right. */
export function alignColumns(rows: readonly (readonly string[])[], leftAligned: readonly number[]): string[][] {
  return findPaddings(rows).map((paddings, line) =>
    rows[line]!.map((cell, at) => (leftAligned.includes(at) ? cell + paddings[at] : paddings[at] + cell)),
  );
}

/** Returns for each cell the spaces that make it as wide on a terminal as the widest cell of its column. */
function findPaddings(rows: readonly (readonly string[])[]): string[][] {
  const measured = rows.map(row => row.map(cell => measureWidth(cell)));
  const widths: number[] = [];
  for (const row of measured) for (const [at, width] of row.entries()) widths[at] = Math.max(widths[at] ?? 0, width);
  return measured.map(row => row.map((width, at) => ' '.repeat(widths[at]! - width)));
}

function normalizeCell(cell: Cell): Exclude<Cell, string | number> {
  const { text, color } = typeof cell === 'object' ? cell : { text: String(cell), color: undefined };
  return text === '' ? { text: '-', color: 'dim' } : { text: escapeLine(text), color };
}
