/** Formats a report as one HTML page without scripts or external resources. Every text is escaped. */
import { escapeHtml } from '../../../host/endpoint/browser-page.js';
import { countErrors } from '../method.js';
import { count, formatTime } from '../numbers.js';
import type { BaselineSummary } from './baseline.js';
import { listCharts } from './charts.js';
import type { Report } from './report.js';
import { formatStyle } from './style.js';
import { LIMITS_TITLE, STAGES_TITLE, type Summary, type VerdictSummary } from './summary.js';
import { drawChart } from './svg.js';
import { type Fact, formatLatency, type Table } from './tables.js';

export function formatHtml(report: Report, summary: Summary): string {
  const {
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
  const title = escapeHtml(`kvorum bench ${subject}`.trim());
  const [main, ...otherCharts] = listCharts(report, summary).map(chart => section(chart.title, [drawChart(chart)]));
  return [
    '<!doctype html>',
    '<html lang="en">',
    '<meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width, initial-scale=1">',
    `<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; font-src data:">`,
    `<title>${title}</title>`,
    `<style>${formatStyle()}</style>`,
    '<main>',
    `<header><h1>${title}</h1><time>${escapeHtml(formatTime(report.at))}</time></header>`,
    warning === undefined ? '' : `<section class="warning">${escapeHtml(warning)}</section>`,
    ...verdicts.map(formatVerdict),
    baseline === undefined ? '' : formatBaseline(baseline),
    section('Results', [...tables.map(formatTable), ...captions.map(text => `<p>${escapeHtml(text)}</p>`)]),
    ...scripts.map(({ title, tables, facts }) => section(title, [...tables.map(formatTable), ...formatFacts(facts)])),
    section(STAGES_TITLE, stages.rows.length === 0 ? [] : [formatTable(stages)]),
    section(LIMITS_TITLE, formatFacts(limits)),
    main,
    section('Events', formatFacts(events)),
    section('Errors', formatFacts(errors)),
    ...otherCharts,
    ...verdicts.map(({ titleSuffix, phases }) => section(`Phases${titleSuffix}`, [formatTable(phases)])),
    section('Conditions', formatFacts(conditions)),
    section('Notes', notes.length === 0 ? [] : [`<ul>${notes.map(note => `<li>${escapeHtml(note)}`).join('')}</ul>`]),
    '</main>',
    '</html>\n',
  ].join('\n');
}

function section(title: string, content: readonly string[]): string {
  return content.length === 0
    ? ''
    : `<section tabindex="0"><h2>${escapeHtml(title)}</h2>\n${content.join('\n')}</section>`;
}

function formatVerdict({ verdict: { isReached, offered, maximum }, headline, facts }: VerdictSummary): string {
  const tiles: Fact[] = [
    ['achieved /s', count(offered.perSecond)],
    ['p50', formatLatency(offered, 'p50')],
    ['p99', formatLatency(offered, 'p99')],
    ['p99.9', formatLatency(offered, 'p999')],
    ['failed', count(countErrors(offered))],
    ...(maximum ? [['maximum /s', count(maximum.perSecond)] as const] : []),
  ];
  return [
    `<section class="verdict ${isReached ? 'reached' : 'missed'}"><h2>${escapeHtml(headline).replaceAll(' ms', '&nbsp;ms')}</h2>`,
    `<dl class="tiles">${tiles.map(tile => `<div>${formatFact(tile)}</div>`).join('')}</dl>`,
    ...formatFacts(facts),
    '</section>',
  ].join('\n');
}

function formatBaseline({ headline, isWithinTolerance, facts, tables }: BaselineSummary): string {
  const style = isWithinTolerance === undefined ? '' : ` class="verdict ${isWithinTolerance ? 'reached' : 'missed'}"`;
  const content = [...formatFacts(facts), ...tables.map(formatTable)].join('\n');
  return `<section${style} tabindex="0"><h2>${escapeHtml(headline)}</h2>\n${content}</section>`;
}

function formatFacts(facts: readonly Fact[]): string[] {
  return facts.length === 0 ? [] : [`<dl class="facts">${facts.map(formatFact).join('\n')}</dl>`];
}

function formatFact([label, text]: Fact): string {
  return `<dt>${escapeHtml(label)}</dt><dd>${escapeHtml(text)}</dd>`;
}

function formatTable({ head, rows, textColumns }: Table): string {
  const formatRow = (tag: string, cells: readonly string[]): string => {
    const open = (column: number): string => `<${tag}${textColumns.includes(column) ? ' class="text"' : ''}>`;
    return `<tr>${cells.map((cell, column) => `${open(column)}${escapeHtml(cell)}</${tag}>`).join('')}</tr>`;
  };
  return `<table>${[formatRow('th', head), ...rows.map(row => formatRow('td', row))].join('\n')}</table>`;
}
