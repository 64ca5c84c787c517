/** Reads the tables that `formatMarkdownTable` writes. */
import type { Table } from '../../src/cli/bench/report/tables.js';

/** Returns the Markdown tables in a text. */
export function parseTables(text: string): Pick<Table, 'head' | 'rows'>[] {
  return (text.match(/(?:^\|.*\|\n)+/gm) ?? []).map(table => {
    const [head = [], , ...rows] = table.trim().split('\n').map(splitRow);
    return { head, rows };
  });
}

function splitRow(line: string): string[] {
  return line
    .split('|')
    .slice(1, -1)
    .map(cell => cell.trim());
}
