/**
 * Monitors clusters with a real Prometheus and the shipped rules, and reports what the tiles and alerts show.
 *
 *     const monitoring = await startMonitoring(t, { dev: cluster.members });
 *     await monitoring.waitFor(({ tiles, alerts }) => tiles.Status?.color === 'red' && alerts.KvorumNoQuorum === 'firing');
 */

import { appendFileSync, cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import {
  displayValue,
  type Panel,
  readHealthTiles,
  substituteVariables,
  type Tile,
  type Variables,
} from './dashboards.js';
import { temporaryDirectory } from './directory.js';
import { packageRoot } from './package-root.js';
import { type Alert, Prometheus } from './prometheus.js';
import { eventually } from './wait.js';

/** The interval is also the scrape timeout. On a busy test machine, the shipped second is too short for any scrape. */
const SCRAPE_SECONDS = 3;
const READ_PAUSE_MS = 300;

/** The alerts that report a slow machine. They may be active for a healthy cluster on a busy test machine. */
export const SPEED_ALERTS = ['KvorumSlowDisk', 'KvorumThreadBusy', 'KvorumLoopLag', 'KvorumManyLeaderChanges'];

export interface HealthView {
  /** The health tiles by title: Status, Leader, Failures it can take, Unavailable, Alarms and Full disks. */
  readonly tiles: Readonly<Record<string, Tile>>;
  /** The state of the cluster's active alerts by name; `firing` if the alert fires for any member. */
  readonly alerts: Readonly<Record<string, Alert['state']>>;
}

export class Monitoring {
  readonly prometheus: Prometheus;
  readonly #healthTiles = readHealthTiles();

  constructor(prometheus: Prometheus) {
    this.prometheus = prometheus;
  }

  /** Returns what each of the tiles shows now. */
  async readTiles(panels: readonly Panel[], variables: Variables = {}): Promise<Record<string, Tile>> {
    const entries = panels.map(async panel => {
      const samples = await this.prometheus.query(substituteVariables(panel.targets?.[0]?.expr ?? '', variables));
      const tile = displayValue(panel, samples[0]?.value);
      const showsName = panel.options.textMode === 'name' && samples.length > 0;
      return [panel.title, showsName ? { ...tile, text: samples.map(({ metric }) => metric.member).join(' ') } : tile];
    });
    return Object.fromEntries(await Promise.all(entries));
  }

  /** Returns the health tiles and the alerts of a cluster, by default `dev`. */
  async read(variables: Variables = {}): Promise<HealthView> {
    const { cluster = 'dev' } = variables;
    const alerts: Record<string, Alert['state']> = {};
    for (const { name, state, labels } of await this.prometheus.alerts()) {
      if ((labels.cluster ?? '') === cluster && alerts[name] !== 'firing') alerts[name] = state;
    }
    return { tiles: await this.readTiles(this.#healthTiles, variables), alerts };
  }

  /** Resolves with the first view that satisfies `condition`. After a hang, rejects with the last view. */
  waitFor(condition: (view: HealthView) => boolean, variables: Variables = {}): Promise<HealthView> {
    // The view changes only with a scrape, and each read is seven queries.
    return eventually(() => delay(READ_PAUSE_MS).then(() => this.read(variables)), condition);
  }
}

/** The members for each value of the label `cluster`. */
type Clusters = Readonly<Record<string, readonly { readonly name: string; readonly endpoint: string }[]>>;

/** YAML texts that extend the shipped configuration. */
interface Additions {
  readonly rules?: string;
  /** Further items of `scrape_configs`. */
  readonly scrapeJobs?: string;
}

/** Starts Prometheus in `directory` with the shipped rules. It scrapes and evaluates them every `seconds`. */
export async function startPrometheus(
  directory: string,
  clusters: Clusters,
  seconds: number,
  { rules, scrapeJobs = '' }: Additions = {},
): Promise<Prometheus> {
  const folder = join(directory, 'prometheus');
  cpSync(join(packageRoot, 'dashboards', 'prometheus'), folder, { recursive: true });
  const targets = Object.entries(clusters).flatMap(([cluster, members]) =>
    members.map(({ name, endpoint }) => ({
      targets: [endpoint.replace('http://', '')],
      labels: { cluster, member: name },
    })),
  );
  writeFileSync(join(folder, 'targets.json'), JSON.stringify(targets));
  if (rules !== undefined) writeFileSync(join(folder, 'rules', 'additional.yml'), rules);
  appendFileSync(join(folder, 'prometheus.yml'), scrapeJobs);
  return await Prometheus.start(directory, seconds);
}

/** Monitors the clusters until the test ends. The caller checks `requirePeer(t, 'prometheus')`. */
export async function startMonitoring(t: TestContext, clusters: Clusters, additions?: Additions): Promise<Monitoring> {
  const prometheus = await startPrometheus(temporaryDirectory(t), clusters, SCRAPE_SECONDS, additions);
  t.after(() => prometheus.end());
  return new Monitoring(prometheus);
}
