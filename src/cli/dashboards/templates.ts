/** Reads and adapts the configuration files in the package's dashboards/ folder. */
import { randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Document, parseDocument, type Tags } from 'yaml';

/** The texts of files, by their relative paths with forward slashes. */
export type Texts = Map<string, string>;

export const COMPOSE = 'compose.yml';
export const PROMETHEUS_CONFIG = 'prometheus/prometheus.yml';
export const TARGETS = 'prometheus/targets.json';
export const DATA_SOURCE = 'grafana/provisioning/datasources/prometheus.yml';
export const DASHBOARD_PROVIDER = 'grafana/provisioning/dashboards/kvorum.yml';
/** The path of the scrape job in {@link PROMETHEUS_CONFIG}. */
export const SCRAPE_JOB = ['scrape_configs', 0] as const;

/** Returns the package's files, without its screenshots. */
export function readTemplates(): Texts {
  const folder = findTemplates(fileURLToPath(new URL('.', import.meta.url)));
  const read = (name: string): [string, string] => [name, readFileSync(join(folder, name), 'utf8')];
  return new Map([COMPOSE, ...listFiles(folder, 'grafana'), ...listFiles(folder, 'prometheus')].map(read));
}

/** Returns the files below `directory`/`folder`, relative to `directory`. */
export function listFiles(directory: string, folder: string): string[] {
  return readdirSync(join(directory, folder), { recursive: true, encoding: 'utf8' })
    .map(name => `${folder}/${name.replaceAll(sep, '/')}`)
    .filter(name => statSync(join(directory, name), { throwIfNoEntry: false })?.isFile())
    .sort();
}

/** Changes one of the YAML files, and keeps its comments. */
export function editYaml(texts: Texts, name: string, edit: (document: Document) => void): void {
  const text = texts.get(name) as string;
  const document = name === PROMETHEUS_CONFIG ? parsePrometheusConfig(text) : parseDocument(text);
  edit(document);
  texts.set(name, document.toString({ lineWidth: 0 }));
}

/** Parses numbers as text, so that an edit does not turn a user's `password: 007` into `password: 7`. */
export function parsePrometheusConfig(text: string): Document {
  const customTags = (tags: Tags) => tags.filter(tag => typeof tag === 'string' || !/:(int|float)$/.test(tag.tag));
  return parseDocument(text, { customTags });
}

/** Returns a new password for Grafana's user `admin`. */
export function createPassword(): string {
  return randomBytes(8).toString('hex');
}

/** Escapes a value in a Compose file or in Grafana's provisioning, both of which expand `$NAME`. */
export function escapeVariables(text: string): string {
  return text.replaceAll('$', () => '$$');
}

/** Searches upward, because the depth of this module depends on the build. */
function findTemplates(directory: string): string {
  const folder = join(directory, 'dashboards');
  if (existsSync(join(folder, COMPOSE)) || dirname(directory) === directory) return folder;
  return findTemplates(dirname(directory));
}
