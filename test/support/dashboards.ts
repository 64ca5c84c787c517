/** Reads the shipped dashboards, and applies their variables, thresholds and value mappings as Grafana does. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type * as sdk from '@grafana/grafana-foundation-sdk/dashboard';
import type { Dataquery } from '@grafana/grafana-foundation-sdk/prometheus';
import { packageRoot } from './package-root.js';

export type Panel = Omit<sdk.Panel, 'targets'> & { title: string; gridPos: sdk.GridPos; targets?: Dataquery[] };
export type Dashboard = Omit<sdk.Dashboard, 'panels'> & { panels: Panel[] };

const FOLDER = join(packageRoot, 'dashboards', 'grafana', 'dashboards');

/** Returns the dashboards of the package by file name. */
export function readDashboards(): Map<string, Dashboard> {
  const names = readdirSync(FOLDER).sort();
  return new Map(names.map(name => [name, JSON.parse(readFileSync(join(FOLDER, name), 'utf8')) as Dashboard]));
}

/** Returns the tiles in the first line of a dashboard. Those of cluster.json and member.json are the health tiles. */
export function readHealthTiles(file = 'cluster.json'): Panel[] {
  return (
    readDashboards()
      .get(file)
      ?.panels.filter(({ gridPos }) => gridPos.y === 1) ?? []
  );
}

/** The rate interval is short, so that it fills soon after the start, but it tolerates a few failed scrapes. */
const DEFAULTS = {
  job: 'etcd',
  cluster: 'dev',
  instance: '.*',
  __rate_interval: '15s',
  __range: '5m',
  __interval: '1s',
};

export type Variables = Partial<typeof DEFAULTS>;

export function substituteVariables(expression: string, variables: Variables = {}): string {
  const values: Record<string, string> = { ...DEFAULTS, ...variables };
  return expression.replace(/\$(\w+)/g, (text, name: string) => values[name] ?? text);
}

/** What a tile shows. */
export interface Tile {
  readonly text: string;
  /** `green`, `blue`, `purple`, `orange`, `red`, or `gray` without a value. */
  readonly color: string;
}

/** Returns what a tile shows for a value, or for an empty result. */
export function displayValue({ fieldConfig }: Panel, value: number | undefined): Tile {
  const { mappings = [], thresholds } = fieldConfig?.defaults ?? {};
  const special = value === undefined ? 'null' : Number.isNaN(value) ? 'nan' : undefined;
  const [mapped] = mappings.flatMap(mapping => {
    if (mapping.type === 'value') return mapping.options[String(value)] ?? [];
    return mapping.type === 'special' && mapping.options.match === special ? mapping.options.result : [];
  });
  const step = thresholds?.steps.findLast(({ value: from }) => from === null || (value !== undefined && value >= from));
  const color = mapped?.color ?? step?.color ?? '';
  return { text: mapped?.text ?? String(value), color: color.startsWith('#') ? 'gray' : color };
}
