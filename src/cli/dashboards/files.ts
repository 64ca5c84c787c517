/**
 * Writes the files of `kvorum dashboards --out`: the package's dashboards/ folder, with the cluster's targets and the
 * paths of its certificates. Keys are never copied.
 *
 * A manifest records the SHA-256 of each file, so that a later run, also of another release, detects edits. The user's
 * jobs in prometheus.yml are no such edit: the digest leaves them out, and every run keeps them.
 */
import { createHash } from 'node:crypto';
import { chmodSync, lstatSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { YAMLMap } from 'yaml';
import { StartError } from '../../base/start-error.js';
import { decodeText } from '../../base/text-encoding.js';
import { makeDirectories } from '../../host/data/files.js';
import { type OutputFile, recognizeText, writeOutputFiles } from '../../host/output/files.js';
import { readBoundedFile } from '../../runtime/bounded-input.js';
import { attempt } from '../../runtime/file-errors.js';
import { CONFIG_FILE, TEXT_FILE } from '../../runtime/input-limits.js';
import { platform } from '../../runtime/platform.js';
import { instanceOf, type ScrapedCluster } from './discovery.js';
import { addUserJobs, listUserJobs, splitUserJobs, type UserJob } from './jobs.js';
import type { ServiceTarget } from './services.js';
import {
  COMPOSE,
  createPassword,
  editYaml,
  escapeVariables,
  PROMETHEUS_CONFIG,
  readTemplates,
  SCRAPE_JOB,
  TARGETS,
  type Texts,
} from './templates.js';

type Digests = Readonly<Record<string, string>>;

/** The absolute paths of the PEM files that Prometheus needs. */
export type TlsFiles = Partial<Record<'ca' | 'cert' | 'key', string>>;

interface WrittenFiles {
  /** The password of Grafana's user `admin`. */
  readonly password: string;
  readonly jobs: readonly UserJob[];
}

const MANIFEST = '.kvorum-dashboards.json';
/** The containers of Prometheus and Grafana run as other users. */
const FILE_MODE = 0o644;
/** Only the user's Compose reads this file, which has the password. */
const COMPOSE_MODE = 0o600;
const PASSWORD_VARIABLE = 'GF_SECURITY_ADMIN_PASSWORD';

/** Writes all files or, if one of them would replace a file of the user, none. Rejects with StartError. */
export async function writeDashboardFiles(
  directory: string,
  cluster: ScrapedCluster,
  services: readonly ServiceTarget[],
  tlsFiles: TlsFiles,
  overwrite: boolean,
): Promise<WrittenFiles> {
  const texts = readTemplates().set(TARGETS, formatTargets(cluster));
  // With another password, Compose would replace the container, and with it the user's edits in Grafana.
  const password = readPassword(join(directory, COMPOSE)) ?? createPassword();
  editYaml(texts, COMPOSE, compose =>
    compose.setIn(['services', 'grafana', 'environment', PASSWORD_VARIABLE], password),
  );
  if (cluster.targets.some(({ address }) => address.secure)) {
    configureTls(texts, tlsFiles, cluster.tls?.insecureSkipVerify === true);
  }
  try {
    addUserJobs(texts, readUserJobs(directory, overwrite), services);
    const jobs = listUserJobs(texts);
    makeDirectories(directory);
    const remedy = 'choose another --out, move the file away, or replace it with --overwrite';
    await writeOutputFiles(directory, toOutputFiles(directory, [...texts]), { remedy, overwrite });
    // A replaced file keeps its permissions, which may let others read the password.
    chmodSync(join(directory, COMPOSE), COMPOSE_MODE);
    return { password, jobs };
  } catch (error) {
    if (error instanceof StartError) throw error;
    const cause = `cannot write ${directory}: ${(error as Error).message}`;
    throw new StartError('KVORUM_FILE_ACCESS', `${cause}; choose another with --out`);
  }
}

/** Returns the user's jobs in `directory`. If they cannot be read, throws StartError, unless `overwrite` is set. */
export function readUserJobs(directory: string, overwrite = false): YAMLMap[] {
  const path = join(directory, PROMETHEUS_CONFIG);
  if (!attempt(() => lstatSync(path).isFile())) return [];
  try {
    return splitUserJobs(decodeText(readBoundedFile(path, CONFIG_FILE), path)).jobs;
  } catch (error) {
    if (overwrite) return [];
    if (error instanceof StartError) throw error;
    // The parser appends an excerpt of the file.
    const cause = `cannot read the jobs in ${path}: ${(error as Error).message.split(/:?\n/)[0]}`;
    throw new StartError('KVORUM_FILE_EXISTS', `${cause}; correct the file, or move it away`);
  }
}

/** Returns the generated password in the Compose file of an earlier run. */
function readPassword(path: string): string | undefined {
  const text = attempt(() => statSync(path).isFile() && readBoundedFile(path, TEXT_FILE).toString()) || '';
  return new RegExp(`${PASSWORD_VARIABLE}: "?([0-9a-f]{16})\\b`).exec(text)?.[1];
}

function configureTls(texts: Texts, files: TlsFiles, skipsVerification: boolean): void {
  editYaml(texts, PROMETHEUS_CONFIG, config => {
    const settings = Object.fromEntries(Object.entries(files).map(([name, path]) => [`${name}_file`, path]));
    config.setIn([...SCRAPE_JOB, 'tls_config'], { ...settings, insecure_skip_verify: skipsVerification });
  });
  // A Windows path is not valid in a container. There, these files serve a locally installed Prometheus.
  const paths = platform.hasPosixPaths ? [...new Set(Object.values(files))].map(escapeVariables) : [];
  if (paths.length === 0) return;
  editYaml(texts, COMPOSE, compose => {
    // The image's own user cannot read files that are private to their owner.
    compose.setIn(['services', 'prometheus', 'user'], '0');
    for (const path of paths) {
      const mount = { type: 'bind', source: path, target: path, read_only: true };
      compose.addIn(['services', 'prometheus', 'volumes'], mount);
    }
  });
}

function toOutputFiles(directory: string, texts: readonly (readonly [string, string])[]): OutputFile[] {
  const recorded = readManifest(join(directory, MANIFEST));
  const files = texts.map(([name, text]) => {
    const digests = [digestOf(name, text), recorded?.[name]];
    const isOwn = (found: string): boolean => digests.includes(digestOf(name, found));
    return { name, text, mode: name === COMPOSE ? COMPOSE_MODE : FILE_MODE, isOwn: recognizeText(isOwn) };
  });
  const sha256 = Object.fromEntries(texts.map(([name, text]) => [name, digestOf(name, text)]));
  const manifest = formatJson({ generator: 'kvorum', sha256 });
  return [...files, { name: MANIFEST, text: manifest, mode: FILE_MODE, isOwn: () => recorded !== undefined }];
}

function readManifest(path: string): Digests | undefined {
  try {
    if (!statSync(path).isFile()) return undefined;
    const { generator, sha256 } = JSON.parse(readBoundedFile(path, TEXT_FILE).toString()) as {
      generator?: string;
      sha256?: Digests;
    };
    return generator === 'kvorum' ? (sha256 ?? undefined) : undefined;
  } catch {
    return undefined;
  }
}

/** Ignores the user's jobs, and line endings, which Git may convert. */
function digestOf(name: string, text: string): string {
  const lines = text.replaceAll('\r\n', '\n');
  return createHash('sha256')
    .update(name === PROMETHEUS_CONFIG ? splitUserJobs(lines).rest : lines)
    .digest('hex');
}

/** Returns Prometheus' format for file-based service discovery, which has no unix sockets. */
function formatTargets({ name: cluster, targets }: ScrapedCluster): string {
  return formatJson(
    targets
      .filter(({ address }) => address.path === undefined)
      .map(target => ({
        targets: [instanceOf(target)],
        labels: { cluster, member: target.member, ...(target.address.secure && { __scheme__: 'https' }) },
      })),
  );
}

function formatJson(value: object): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
