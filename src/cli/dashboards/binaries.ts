/** Runs the Prometheus and Grafana that are installed on this machine, without their own configuration and data. */
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { parse } from 'yaml';
import type { Command } from '../../host/data/watchdog.js';
import { platform } from '../../runtime/platform.js';
import { findProgram, findProgramIn } from '../../runtime/programs.js';
import type { Printer } from '../terminal/printer.js';
import { connectServers, type Program, RETENTION_FLAG, type RunSettings, type Runtime } from './runtime.js';
import { COMPOSE, DASHBOARD_PROVIDER, editYaml, escapeVariables, PROMETHEUS_CONFIG, type Texts } from './templates.js';

interface Grafana {
  readonly command: Command;
  /** The directory with Grafana's conf/ and public/. */
  readonly home: string;
}

/** The locations of Grafana's home, relative to the folder of the program once symbolic links are resolved. */
const HOME_LOCATIONS = [
  // The archives for every system, and the Windows installer.
  '..',
  // Debian, RPM and Homebrew.
  '../share/grafana',
  // Scoop.
  '../apps/grafana/current',
];
/** Where the Debian and RPM packages move the bundled plugins. */
const PACKAGED_PLUGINS = '/var/lib/grafana/plugins-bundled';
const GRAFANA_CONFIG = 'grafana/grafana.ini';
/** Grafana installs only the plugins in PREINSTALL_SYNC before it listens. */
const DOWNLOAD_SETTINGS = { GF_PLUGINS_PREINSTALL_DISABLED: 'false', GF_PLUGINS_PREINSTALL_SYNC: 'prometheus' };

/** Returns the runtime, which may lack Grafana, or the reason why there is none. */
export function findBinaries(print: Printer): Runtime | string {
  const prometheus = findProgram('prometheus');
  if (prometheus === undefined) return 'prometheus is not on the PATH';
  const grafana = findGrafana(print);
  return {
    description: grafana === undefined ? prometheus : `${prometheus} and ${grafana.command[0]}`,
    hasGrafana: grafana !== undefined,
    plan(texts, settings) {
      const { ports } = settings;
      connectServers(texts, `127.0.0.1:${ports.relay}`, `127.0.0.1:${ports.prometheus}`);
      // Relative paths, because Prometheus would read `[` and `*` in the directory's name as a pattern.
      const flags = [`--config.file=${PROMETHEUS_CONFIG}`, '--storage.tsdb.path=prometheus/data', RETENTION_FLAG];
      const address = `--web.listen-address=127.0.0.1:${ports.prometheus}`;
      const servers: Program[] = [{ name: 'Prometheus', command: [prometheus, ...flags, address] }];
      if (grafana !== undefined) servers.push(planGrafana(grafana, texts, settings, print));
      return { files: texts, relay: ports.relay, servers };
    },
  };
}

function findGrafana(print: Printer): Grafana | undefined {
  // Debian's /usr/sbin is only on root's PATH, and the Windows installer does not change the PATH.
  const { ProgramFiles = 'C:\\Program Files', GF_PATHS_HOME } = process.env;
  const installed = platform.hasProgramFiles ? join(ProgramFiles, 'GrafanaLabs', 'grafana', 'bin') : '/usr/sbin';
  const found = (['grafana', 'grafana-server'] as const).flatMap(name => {
    const program = findProgram(name) ?? findProgramIn(name, [installed]);
    if (program === undefined) return [];
    const command: Command = name === 'grafana' ? [program, 'server'] : [program];
    const homes = HOME_LOCATIONS.map(location => resolve(dirname(realpathSync(program)), location));
    if (GF_PATHS_HOME) homes.unshift(resolve(GF_PATHS_HOME));
    return [{ command, home: homes.find(home => existsSync(join(home, 'conf', 'defaults.ini'))) }];
  });
  const grafana = found.find((each): each is Grafana => each.home !== undefined);
  if (grafana === undefined && found[0] !== undefined) {
    const remedy = 'set GF_PATHS_HOME to the directory that has conf/defaults.ini';
    print.error(`cannot find the home directory of ${found[0].command[0]}; ${remedy}\n`);
  }
  return grafana;
}

function planGrafana({ command, home }: Grafana, texts: Texts, settings: RunSettings, print: Printer): Program {
  const at = (...names: string[]): string => join(settings.directory, 'grafana', ...names);
  editYaml(texts, DASHBOARD_PROVIDER, provisioning =>
    provisioning.setIn(['providers', 0, 'options', 'path'], escapeVariables(at('dashboards'))),
  );
  // Replaces the system's file, which only Grafana's own user may read.
  texts.set(GRAFANA_CONFIG, '; The settings are in environment variables.\n');
  const { environment } = parse(texts.get(COMPOSE) as string).services.grafana as { environment: NodeJS.ProcessEnv };
  const pluginSettings = findPrometheusPlugin(home);
  if (pluginSettings === undefined) {
    print.error(`${home} has no Prometheus plugin; Grafana will download its default plugins from grafana.com\n`);
  }
  const env = {
    // The user's variables belong to another Grafana, and could name its database.
    ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^GF_/i.test(name))),
    ...environment,
    ...(pluginSettings ?? DOWNLOAD_SETTINGS),
    GF_SERVER_HTTP_PORT: String(settings.ports.grafana),
    GF_SECURITY_ADMIN_PASSWORD: settings.password,
    GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: at('dashboards', 'cluster.json'),
    GF_PATHS_PROVISIONING: at('provisioning'),
    GF_PATHS_DATA: at('data'),
    GF_PATHS_LOGS: at('data', 'log'),
    GF_PATHS_PLUGINS: at('data', 'plugins'),
    GF_LOG_MODE: 'console',
  };
  const flags = [`--homepath=${home}`, `--config=${join(settings.directory, GRAFANA_CONFIG)}`];
  return { name: 'Grafana', command: [...command, ...flags], env, downloadsPlugin: pluginSettings === undefined };
}

/** Returns the settings for the Prometheus plugin, or undefined if Grafana lacks it, as some builds do since 13.2. */
function findPrometheusPlugin(home: string): NodeJS.ProcessEnv | undefined {
  const hasPlugin = (folder: string): boolean => existsSync(join(folder, 'prometheus', 'plugin.json'));
  const bundled = [join(home, 'data', 'plugins-bundled'), PACKAGED_PLUGINS].find(hasPlugin);
  if (bundled !== undefined) return { GF_PATHS_BUNDLED_PLUGINS: bundled };
  return hasPlugin(join(home, 'public', 'app', 'plugins', 'datasource')) ? {} : undefined;
}
