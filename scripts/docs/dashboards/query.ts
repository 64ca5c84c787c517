/** Evaluates a dashboard's variables, annotations and queries as Grafana's Prometheus data source does. */
import { type Dashboard, substituteVariables } from '../../../test/support/dashboards.js';
import type { Prometheus } from '../../../test/support/prometheus.js';
import type { Series, View } from './view.js';

/** Grafana's step and rate interval for a few minutes of data that is scraped every second. */
const STEP_SECONDS = 1;
const INTERVALS = { __interval: '1s', __rate_interval: '4s' };

/** `from` and `to` are Unix times in seconds. A variable with one value selects `member` if it has that option. */
export async function queryDashboard(
  prometheus: Prometheus,
  dashboard: Dashboard,
  { from, to, member }: { readonly from: number; readonly to: number; readonly member: string },
): Promise<View> {
  const values: Record<string, string> = { ...INTERVALS, __range: `${to - from}s` };
  const variables: [string, string][] = [];
  for (const { type, name, label = name, query, regex = '', allValue, hide } of dashboard.templating.list ?? []) {
    if (type !== 'query' || hide) continue;
    const expression = substituteVariables(String(query).replace(/^query_result/, ''), values);
    const options = (await prometheus.query(expression, to)).map(({ metric }) => extractOption(metric, regex));
    const selected = options.find(({ text }) => text === member) ?? options[0];
    if (selected === undefined) throw new Error(`the variable ${name} of ${dashboard.title} has no options`);
    values[name] = allValue ?? selected.value;
    variables.push([label, allValue === undefined ? selected.text : 'All']);
  }

  const run = async (template = '', legend = '', isInstant = false): Promise<Series[]> => {
    const expression = substituteVariables(template, values);
    const lines = isInstant
      ? (await prometheus.query(expression, to)).map(({ metric, value }) => ({
          metric,
          points: [[to, value] as const],
        }))
      : await prometheus.range(expression, from, to, STEP_SECONDS);
    return lines.map(({ metric, points }) => ({
      name: legend.replace(/\{\{(\w+)\}\}/g, (_, name: string) => metric[name] ?? ''),
      times: points.map(([seconds]) => seconds * 1_000),
      values: points.map(([, value]) => value),
    }));
  };
  const series = await Promise.all(
    dashboard.panels.map(async ({ targets = [] }) =>
      (await Promise.all(targets.map(({ expr, legendFormat, instant }) => run(expr, legendFormat, instant)))).flat(),
    ),
  );
  const [elections] = dashboard.annotations?.list ?? [];
  const annotations = await run(elections?.expr, elections?.titleFormat);
  return {
    dashboard,
    from: from * 1_000,
    to: to * 1_000,
    stepMs: STEP_SECONDS * 1_000,
    variables,
    series,
    annotations,
  };
}

/** Applies a variable's regular expression, written as `/pattern/flags`, to the labels of a series. */
function extractOption(labels: Readonly<Record<string, string>>, regex: string): { text: string; value: string } {
  const line = Object.entries(labels)
    .map(([name, value]) => `${name}="${value}"`)
    .join(', ');
  const matches = [...line.matchAll(new RegExp(regex.slice(1, regex.lastIndexOf('/')), 'g'))];
  const group = (name: string) => matches.find(({ groups }) => groups?.[name])?.groups?.[name] ?? matches[0]?.[1] ?? '';
  return { text: group('text'), value: group('value') };
}
