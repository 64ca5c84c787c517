/**
 * Writes the files of `kvorum dashboards --out`: the package's dashboards/ folder, with the cluster's targets and the
 * paths of its certificates. Keys are never copied.
 *
 * A manifest records the SHA-256 of each file, so that a later run, also of another release, detects edits.
 */
import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { StartError } from '../../base/start-error.js';
import { makeDirectories } from '../../host/data/files.js';
import { type OutputFile, recognizeText, writeOutputFiles } from '../../host/output/files.js';
import { platform } from '../../runtime/platform.js';
import { instanceOf, type ScrapedCluster } from './discovery.js';
import {
  COMPOSE,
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

const MANIFEST = '.kvorum-dashboards.json';
/** The containers of Prometheus and Grafana run as other users. */
const FILE_MODE = 0o644;

/** The files of the releases that wrote no manifest. */
const DIGESTS_BEFORE_MANIFEST: Digests = {
  'compose.yml': '2e98fb4155d84f579fbbb1a62c4eac266b9f7e5965ee19eef6b2db4f16fd226e',
  'grafana/dashboards/client-api.json': 'd544c0a262df8a591679e8a5d4b4c067426f1565e9fadb2a57b5ebec6749b12d',
  'grafana/dashboards/cluster.json': '106308ba040e4e28fa32e00fe09b16cd3ceb1c5cff24aed28845d38bb657a6a2',
  'grafana/dashboards/member.json': '65918d211fa14afff09de0ff928ae79dbd13da0d987838ce9daae8d0a03e932d',
  'grafana/dashboards/rings-and-threads.json': 'e30235dce1b3f7ae0d8a4f6a7757c184c4366d6fe47dd149964c884639ecbeff',
  'grafana/provisioning/dashboards/kvorum.yml': '86681f5eff42b43976efde979061a021d1150b8b8ccdb664133ba8b987b5e44b',
  'grafana/provisioning/datasources/prometheus.yml': '8d6dbc5fef2328eae812ceacc53059725e4993d6df47c1198334e2b5044744a1',
  'prometheus/prometheus.yml': '6a0fd68248991b00e43f3f8e63acc379b198591f8bfb058f31683c73969f8fa7',
  'prometheus/rules/alerts.yml': 'f7a21a6e7a574a4491366e4618fee34ee73774b217c59486eed4c77f786e4685',
  'prometheus/rules/recording.yml': '306269f9b3682948511ff84e7eeeb017e076808428963cbc05db121e340bc5df',
};

/** Writes all files or, if one of them would replace a file of the user, none. Rejects with StartError. */
export async function writeDashboardFiles(
  directory: string,
  cluster: ScrapedCluster,
  tlsFiles: TlsFiles,
  overwrite: boolean,
): Promise<void> {
  const texts = readTemplates().set(TARGETS, formatTargets(cluster));
  if (cluster.targets.some(({ address }) => address.secure)) {
    configureTls(texts, tlsFiles, cluster.tls?.insecureSkipVerify === true);
  }
  try {
    makeDirectories(directory);
    const remedy = 'choose another --out, move the file away, or replace it with --overwrite';
    await writeOutputFiles(directory, toOutputFiles(directory, [...texts]), { remedy, overwrite });
  } catch (error) {
    if (error instanceof StartError) throw error;
    const cause = `cannot write ${directory}: ${(error as Error).message}`;
    throw new StartError('KVORUM_FILE_ACCESS', `${cause}; choose another with --out`);
  }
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
    const digests = [digestOf(text), (recorded ?? DIGESTS_BEFORE_MANIFEST)[name]];
    const isOwn = (found: string): boolean =>
      digests.includes(digestOf(found)) || (recorded === undefined && name === TARGETS && isReleasedTargets(found));
    return { name, text, mode: FILE_MODE, isOwn: recognizeText(isOwn) };
  });
  const sha256 = Object.fromEntries(texts.map(([name, text]) => [name, digestOf(text)]));
  const manifest = formatJson({ generator: 'kvorum', sha256 });
  return [...files, { name: MANIFEST, text: manifest, mode: FILE_MODE, isOwn: () => recorded !== undefined }];
}

function readManifest(path: string): Digests | undefined {
  try {
    if (!statSync(path).isFile()) return undefined;
    const { generator, sha256 } = JSON.parse(readFileSync(path, 'utf8')) as { generator?: string; sha256?: Digests };
    return generator === 'kvorum' ? (sha256 ?? undefined) : undefined;
  } catch {
    return undefined;
  }
}

/** Ignores line endings, which Git may convert. */
function digestOf(text: string): string {
  return createHash('sha256').update(text.replaceAll('\r\n', '\n')).digest('hex');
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

/** Recognizes the targets of the releases that wrote no manifest. */
function isReleasedTargets(text: string): boolean {
  try {
    const [{ targets }] = JSON.parse(text) as [{ targets: string[] }];
    return digestOf(text) === digestOf(formatJson([{ targets, labels: { cluster: 'dev' } }]));
  } catch {
    return false;
  }
}

function formatJson(value: object): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
