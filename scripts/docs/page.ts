/** Lays out a dashboard as HTML on Grafana's 24-column grid. */
import type { Dashboard, Panel } from '../../test/support/prometheus.js';
import { drawPanel, escapeXml, type NamedLine, type Span } from './chart.js';

const PAGE = { width: 1200, side: 8, head: 44 };
const cell = { width: (PAGE.width - 2 * PAGE.side) / 24, height: 31, gap: 6, title: 24 };

/** Returns the series of a panel, in the order of its queries. */
export type LinesOf = (panel: Panel) => readonly NamedLine[];

/** Returns the page as HTML, and its size in pixels. */
export function dashboardPage(
  dashboard: Dashboard,
  subtitle: string,
  span: Span,
  linesOf: LinesOf,
): { readonly html: string; readonly width: number; readonly height: number } {
  const rows = Math.max(...dashboard.panels.map(({ gridPos }) => gridPos.y + gridPos.h));
  const height = Math.ceil(PAGE.head + rows * cell.height + PAGE.side);
  const panels = dashboard.panels.map(panel => (panel.type === 'row' ? headline(panel) : box(panel, span, linesOf)));
  const html = `<!doctype html><meta charset="utf-8"><style>${style}</style>
<header><b>${escapeXml(dashboard.title)}</b> ${escapeXml(dashboard.description)} <i>${escapeXml(subtitle)}</i></header>
${panels.join('\n')}`;
  return { html, width: PAGE.width, height };
}

function headline(panel: Panel): string {
  const { left, top } = boundsOf(panel);
  return `<h2 style="left:${left}px;top:${top}px">${escapeXml(panel.title)}</h2>`;
}

function box(panel: Panel, span: Span, linesOf: LinesOf): string {
  const { left, top, width, height } = boundsOf(panel);
  const drawing = drawPanel(panel, linesOf(panel), span, width - 2, height - cell.title - 2);
  const size = `left:${left}px;top:${top}px;width:${width}px;height:${height}px`;
  return `<section style="${size}"><h3>${escapeXml(panel.title)}</h3>${drawing}</section>`;
}

function boundsOf({ gridPos }: Panel): { left: number; top: number; width: number; height: number } {
  return {
    left: Math.round(PAGE.side + gridPos.x * cell.width + cell.gap / 2),
    top: Math.round(PAGE.head + gridPos.y * cell.height),
    width: Math.round(gridPos.w * cell.width - cell.gap),
    height: gridPos.h * cell.height - cell.gap,
  };
}

const style = `
  body { margin: 0; background: #f4f5f7; color: #24292e; font-family: 'DejaVu Sans', sans-serif; }
  header { position: absolute; left: 14px; top: 14px; font-size: 12px; color: #57606a; white-space: nowrap; }
  header b { font-size: 15px; color: #24292e; margin-right: 8px; }
  header i { font-style: normal; margin-left: 16px; color: #8b949e; }
  h2 { position: absolute; margin: 8px 0 0 2px; font-size: 13px; }
  section { position: absolute; box-sizing: border-box; background: #fff; border: 1px solid #d8dce1; overflow: hidden; }
  h3 { margin: 0; padding: 6px 8px 0; height: ${cell.title - 6}px; font-size: 11px; font-weight: 600;
    white-space: nowrap; overflow: hidden; }
  .mark { paint-order: stroke; stroke: #fff; stroke-width: 3px; }
  section svg { display: block; font-family: 'DejaVu Sans', sans-serif; }
`;
