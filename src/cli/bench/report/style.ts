/** The style sheet of the HTML report. Its colors and its font are those of the console, read from the package. */
import { readFileSync } from 'node:fs';
import { bundledPath } from '../../../host/bundled.js';
import { Color } from './svg.js';

/** The console's variable for each color of a chart. */
const CHART_VARIABLES: Readonly<Record<keyof typeof Color, string>> = {
  background: 'background',
  text: 'foreground',
  muted: 'faint',
  grid: 'line',
  divider: 'control-line',
  neutral: 'faint',
  first: 'accent',
  second: 'warning',
  good: 'accent',
  bad: 'danger',
};

const RULES = `
* { box-sizing: border-box; margin: 0; }
body { font: 400 15px/1.45 var(--text); font-variant-numeric: tabular-nums; }
body { color: var(--foreground); background: var(--background); }
main { max-width: 1016px; margin: 0 auto; padding: 16px 28px 48px; }
:focus-visible { outline: 2px solid var(--accent); outline-offset: 2px; }
header { display: flex; flex-wrap: wrap; justify-content: space-between; gap: 4px 20px; align-items: baseline; }
h1 { font-size: 17px; font-weight: 750; overflow-wrap: anywhere; }
h2 { margin-bottom: 8px; font-size: 17px; line-height: 1.3; font-weight: 650; }
time, dt, p, th { color: var(--faint); }
section { margin-top: 32px; }
section:has(svg, table) { overflow-x: auto; }
section > h2, section > p { position: sticky; left: 0; }
.reached { --level: var(--accent); --symbol: "✓"; }
.missed { --level: var(--danger); --symbol: "×"; }
.verdict h2 { display: flex; gap: 12px; font-size: 30px; line-height: 1.1; letter-spacing: -0.02em; }
.missed h2 { color: var(--level); }
.verdict h2::before { content: var(--symbol) / ""; flex: none; width: 32px; height: 32px; border-radius: 50%;
  background: var(--level); color: var(--background); font-size: 20px; line-height: 32px; text-align: center; }
.warning { padding: 8px 14px; border: 1px solid; border-radius: 6px; color: var(--warning); font-weight: 600;
  background: color-mix(in srgb, var(--warning) 8%, var(--background)); }
.tiles { display: grid; grid-template-columns: repeat(auto-fit, minmax(104px, 1fr)); gap: 8px; margin: 20px 0 16px; }
.tiles div { padding: 8px 12px; border-radius: 6px; background: var(--raised); }
.tiles dt { font-size: 13px; }
.tiles dd { font-size: 22px; font-weight: 650; }
.facts { display: grid; grid-template-columns: max-content 1fr; gap: 2px 20px; }
dd, li { overflow-wrap: anywhere; }
ul { padding-left: 20px; }
p { margin-top: 12px; white-space: pre-line; }
table { width: 100%; border-collapse: collapse; }
table + table, dl + table { margin-top: 24px; }
th, td { padding: 5px 0 5px 16px; border-bottom: 1px solid var(--line); text-align: right; white-space: nowrap; }
th { font-weight: 400; }
tr > :first-child { padding-left: 0; }
.text { min-width: 14ch; text-align: left; white-space: normal; }
svg { display: block; min-width: 720px; font-family: inherit; }
@media (max-width: 760px) {
  main { padding-inline: 20px; }
  .verdict h2 { font-size: 26px; }
  .tiles dd { font-size: 18px; }
}
`;

/** Returns the style sheet. It refers to no other file. */
export function formatStyle(): string {
  const font = readFileSync(bundledPath('console/text.woff2'), 'base64');
  const chartRules = Object.entries(CHART_VARIABLES).flatMap(([name, variable]) =>
    ['fill', 'stroke'].map(
      property => `[${property}="${Color[name as keyof typeof Color]}"] { ${property}: var(--${variable}); }`,
    ),
  );
  return [
    readFileSync(bundledPath('console/tokens.css'), 'utf8').trim(),
    RULES.trim(),
    ...chartRules,
    `@font-face { font-family: Atkinson; font-weight: 200 800; src: url(data:font/woff2;base64,${font}); }`,
  ].join('\n');
}
