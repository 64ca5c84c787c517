/** Formats a report as one HTML page without scripts or external resources. Every text is escaped. */
import { escapeHtml } from '../../../host/endpoint/browser-page.js';
import { countErrors } from '../method.js';
import { count } from '../numbers.js';
import { listCharts } from './charts.js';
import { describeSide, type Report } from './report.js';
import type { Fact, Summary, VerdictSummary } from './summary.js';
import { drawChart } from './svg.js';
import { formatLatency, type Table } from './tables.js';

const STYLE = `
body { margin: 0; background: #f3f4f6; color: #111827; font: 15px/1.5 system-ui, sans-serif; }
main { max-width: 960px; margin: 0 auto; padding: 24px 16px 48px; }
header { display: flex; flex-wrap: wrap; justify-content: space-between; align-items: baseline; color: #4b5563; }
h1 { margin: 0; font-size: 20px; color: #111827; }
h2 { margin: 0 0 12px; font-size: 16px; }
section { margin-top: 16px; padding: 20px 24px; background: #fff; border: 1px solid #e5e7eb; border-radius: 8px; }
section:has(svg, table) { overflow-x: auto; }
.verdict { border-left: 6px solid var(--color); }
.verdict h2 { font-size: 22px; line-height: 1.3; color: var(--color); }
.reached { --color: #15803d; }
.warning { border-left: 6px solid #b45309; font-weight: 600; }
.missed { --color: #b91c1c; }
.tiles { display: grid; grid-template-columns: repeat(auto-fit, minmax(128px, 1fr)); gap: 8px; margin: 16px 0; }
.tiles div { padding: 8px 12px; background: #f3f4f6; border-radius: 6px; }
.tiles dt { font-size: 13px; }
.tiles dd { font-size: 22px; font-weight: 600; }
.facts { display: grid; grid-template-columns: max-content 1fr; gap: 2px 20px; margin: 0; }
dt { color: #4b5563; }
dd { margin: 0; overflow-wrap: anywhere; }
ul { margin: 0; padding-left: 20px; }
p { margin: 12px 0 0; color: #4b5563; white-space: pre-line; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
table + table { margin-top: 24px; }
th, td { padding: 6px 8px; text-align: right; white-space: nowrap; border-bottom: 1px solid #e5e7eb; }
th { color: #4b5563; font-weight: 600; }
.text { text-align: left; white-space: normal; }
svg { display: block; min-width: 640px; }
`;

export function formatHtml(report: Report, summary: Summary): string {
  const { subject, warning, verdicts, tables, captions, conditions, events, errors, notes } = summary;
  const title = escapeHtml(`kvorum bench ${subject}`.trim());
  const [main, ...otherCharts] = listCharts(report, summary).map(chart => section(chart.title, [drawChart(chart)]));
  return [
    '<!doctype html>',
    '<html lang="en">',
    '<meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width, initial-scale=1">',
    `<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">`,
    `<title>${title}</title>`,
    `<style>${STYLE}</style>`,
    '<main>',
    `<header><h1>${title}</h1><time>${escapeHtml(report.at.slice(0, 16).replace('T', ' '))} UTC</time></header>`,
    warning === undefined ? '' : `<section class="warning">${escapeHtml(warning)}</section>`,
    ...verdicts.map(formatVerdict),
    section('Results', [...tables.map(formatTable), ...captions.map(text => `<p>${escapeHtml(text)}</p>`)]),
    main,
    section('Events', formatFacts(events)),
    section('Errors', formatFacts(errors)),
    ...otherCharts,
    ...verdicts.map(({ verdict, phases }) =>
      section(`Phases${describeSide(report, verdict.target)}`, [formatTable(phases)]),
    ),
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
    ['maximum /s', count(maximum.perSecond)],
  ];
  return [
    `<section class="verdict ${isReached ? 'reached' : 'missed'}"><h2>${escapeHtml(headline).replaceAll(' ms', '&nbsp;ms')}</h2>`,
    `<dl class="tiles">${tiles.map(tile => `<div>${formatFact(tile)}</div>`).join('')}</dl>`,
    ...formatFacts(facts),
    '</section>',
  ].join('\n');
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
