/** What the two ways to run Prometheus and Grafana have in common. */
import { parse } from 'yaml';
import type { Command } from '../../host/data/watchdog.js';
import { listUserJobs } from './jobs.js';
import { DATA_SOURCE, editYaml, PROMETHEUS_CONFIG, SCRAPE_JOB, TARGETS, type Texts } from './templates.js';

export interface Program {
  /** The name in messages. */
  readonly name: string;
  readonly command: Command;
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string;
  /** For a Grafana that downloads its Prometheus plugin before it listens, and exits if that fails. */
  readonly downloadsPlugin?: boolean;
}

export interface RunSettings {
  /** The temporary directory, in which the programs run. */
  readonly directory: string;
  /** Free ports of 127.0.0.1. */
  readonly ports: Readonly<Record<'relay' | 'prometheus' | 'grafana', number>>;
  /** The password of Grafana's user `admin`. */
  readonly password: string;
}

export interface RunPlan {
  /** The files to write to the directory. */
  readonly files: Texts;
  /** The port or unix socket on which the relay must listen. */
  readonly relay: number | string;
  /** Runs to its end before the servers start. It may download images, so it has no timeout. */
  readonly preparation?: Program;
  readonly servers: readonly Program[];
  /** Removes the containers. */
  readonly removal?: Command;
}

/** A line of the output of `--up`. */
export type Row = readonly [label: string, text: string];

export interface Runtime {
  /** Completes "starting …". */
  readonly description: string;
  readonly hasGrafana: boolean;
  /** For a runtime without Grafana: the rows that say what to do instead. */
  readonly advice?: readonly Row[];
  /** May change `templates`. */
  plan(templates: Texts, settings: RunSettings): RunPlan;
}

/** Limits the size of the temporary directory or volume. */
export const RETENTION_FLAG = '--storage.tsdb.retention.time=12h';

/** Points Prometheus at the relay, and Grafana at Prometheus. Each `host:port` is as its client sees it. */
export function connectServers(texts: Texts, relay: string, prometheus: string): void {
  texts.delete(TARGETS);
  const jobs = listUserJobs(texts);
  editYaml(texts, PROMETHEUS_CONFIG, config => {
    config.deleteIn([...SCRAPE_JOB, 'file_sd_configs']);
    config.setIn([...SCRAPE_JOB, 'http_sd_configs'], [{ url: `http://${relay}/targets`, refresh_interval: '1s' }]);
    for (const [at, { canBeRelayed }] of jobs.entries()) {
      if (canBeRelayed) config.setIn(['scrape_configs', at + 1, 'proxy_url'], `http://${relay}`);
    }
  });
  const interval: string = parse(texts.get(PROMETHEUS_CONFIG) as string).global.scrape_interval;
  editYaml(texts, DATA_SOURCE, provisioning => {
    provisioning.setIn(['datasources', 0, 'url'], `http://${prometheus}`);
    // The shipped value allows for slower jobs.
    if (jobs.some(({ hasOwnInterval }) => hasOwnInterval)) return;
    provisioning.setIn(['datasources', 0, 'jsonData', 'timeInterval'], interval);
  });
}
