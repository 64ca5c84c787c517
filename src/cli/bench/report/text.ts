/** Formats a summary for a terminal. The tables of comparisons are Markdown, so that they can be pasted. */
import type { LatencyBucket } from '../../../load/histogram.js';
import { wrapped } from '../../args/help.js';
import { alignColumns, type Paint } from '../../terminal/style.js';
import { count } from '../numbers.js';
import type { BaselineSummary } from './baseline.js';
import { LIMITS_TITLE, STAGES_TITLE, type Summary } from './summary.js';
import type { Fact, Table } from './tables.js';
import { describeOffered } from './verdicts.js';

const COLUMNS = 80;
const BAR_CELLS = 40;

export function formatSummary(summary: Summary, paint: Paint): string {
  const {
    mode,
    subject,
    warning,
    verdicts,
    tables,
    captions,
    scripts,
    stages,
    limits,
    baseline,
    conditions,
    events,
    errors,
    notes,
  } = summary;
  const isSingle = verdicts.length === 1;
  const blocks: (readonly string[])[] = [
    warning === undefined ? [] : wrapped(warning, COLUMNS).map(line => paint('yellow', line)),
    ...verdicts.flatMap(({ headline, facts, verdict, phases }) => [
      wrapped(headline, COLUMNS).map(line => paint(verdict.isReached ? 'green' : 'red', line)),
      formatFacts(isSingle ? [...facts, ...conditions] : facts),
      titled(`Latency ${describeOffered(verdict)}`, formatHistogram(verdict.offered.histogram)),
      indent(formatTable(phases)),
    ]),
    ...(mode === 'operation'
      ? [[subject, ...tables.flatMap(formatTable), ...captions]]
      : [...tables.map(formatMarkdownTable), captions]),
    ...scripts.map(({ title, tables, facts }) => {
      const parts = [...tables.map(table => indent(formatTable(table))), formatFacts(facts)];
      return [title, ...parts.flatMap((lines, at) => (at > 0 && lines.length > 0 ? ['', ...lines] : lines))];
    }),
    titled(STAGES_TITLE, stages.rows.length === 0 ? [] : indent(formatTable(stages))),
    titled(LIMITS_TITLE, formatFacts(limits)),
    ...(baseline === undefined ? [] : formatBaseline(baseline, paint)),
    isSingle ? [] : formatFacts(conditions),
    titled('Events', formatFacts(events)),
    titled('Errors', formatFacts(errors)),
    notes.flatMap(note => wrapped(note, COLUMNS)),
  ];
  const texts = blocks.filter(lines => lines.length > 0).map(lines => lines.join('\n'));
  return `${texts.join('\n\n')}\n`;
}

function formatBaseline({ headline, isWithinTolerance, facts, tables }: BaselineSummary, paint: Paint): string[][] {
  const title = isWithinTolerance === undefined ? headline : paint(isWithinTolerance ? 'green' : 'red', headline);
  return [[title, ...formatFacts(facts)], ...tables.map(formatMarkdownTable)];
}

function indent(lines: readonly string[]): string[] {
  return lines.map(line => `  ${line}`);
}

function titled(title: string, lines: readonly string[]): string[] {
  return lines.length === 0 ? [] : [title, ...lines];
}

function formatFacts(facts: readonly Fact[]): string[] {
  const width = Math.max(...facts.map(([label]) => label.length));
  return facts.flatMap(([label, text]) =>
    wrapped(text, COLUMNS - width - 4).map((line, at) => `  ${(at === 0 ? label : '').padEnd(width)}  ${line}`),
  );
}

function formatHistogram(buckets: readonly LatencyBucket[]): string[] {
  const total = buckets.reduce((sum, bucket) => sum + bucket.count, 0);
  const highest = Math.max(...buckets.map(bucket => bucket.count));
  const rows = buckets.map(bucket => [
    `<= ${count(bucket.upToMs)} ms`,
    count(bucket.count),
    `${((100 * bucket.count) / total).toFixed(1)}%`,
    '#'.repeat(Math.ceil((BAR_CELLS * bucket.count) / highest)),
  ]);
  return alignColumns(rows, [3]).map(cells => `  ${cells.join('  ')}`.trimEnd());
}

function formatTable({ head, rows, textColumns }: Table): string[] {
  return alignColumns([head, ...rows], textColumns).map(cells => cells.join('  ').trimEnd());
}

export function formatMarkdownTable({ head, rows }: Pick<Table, 'head' | 'rows'>): string[] {
  const [first = [], ...rest] = alignColumns([head, ...rows], [...head.keys()]);
  return [first, first.map(cell => '-'.repeat(cell.length)), ...rest].map(cells => `| ${cells.join(' | ')} |`);
}
